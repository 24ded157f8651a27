import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { loopbackAddresses, nodeEnvironment } from "../../../cmd/testing/launcher/index.ts";
import { createReplicator, loadConfig, type RaftReplicator } from "../../../pkg/api/index.ts";
import {
  encodeObjectOperation,
  ObjectLeases,
  type ObjectOperation,
  openObjectCatalogue,
} from "../../../pkg/api/storage.ts";
import { ReplicationError } from "../../../pkg/replication/errors.ts";
import { silentLogger } from "../../../pkg/runtime/index.ts";
import { untilServing } from "../../harness/readiness.ts";

const LEASE_MS = 5_000;
const WAIT = { timeout: 30_000 };

const home = mkdtempSync(path.join(tmpdir(), "object-leases-"));
const clock = { nowMs: 0, monotonicMs: () => clock.nowMs, wallMs: () => 0 };

async function start(env: Record<string, string>, at: number) {
  const catalogue = await openObjectCatalogue({ path: path.join(home, `${at}.db`) });
  const { config } = loadConfig({ env });
  const replicator = createReplicator(config, catalogue, { logger: silentLogger });
  const leases = new ObjectLeases({ replicator, catalogue, clock, leaseMsMax: LEASE_MS });
  await replicator.start();
  return { replicator: replicator as RaftReplicator, catalogue, leases };
}

let nodes: Awaited<ReturnType<typeof start>>[];
const leader = () => nodes.find(({ replicator }) => replicator.isLeader())!;
const follower = () => nodes.find(({ replicator }) => !replicator.isLeader())!;
const write = (operation: ObjectOperation) =>
  leader().replicator.apply(encodeObjectOperation(operation));

/** Puts objects of 100 bytes in this order. */
async function put(keys: readonly string[], segment = "s"): Promise<void> {
  await write({ op: "mount_segment", segment, bytes: 10_000, address: "here" });
  for (const key of keys) {
    const replicas = [{ segment, offset: 0, bytes: 100 }];
    const { index } = await write({ op: "put_start", key, replicas });
    await write({ op: "put_end", key, put: index });
  }
}

const evict = async (bytes: number) => (await leader().leases.evict(bytes)).evicted;

beforeAll(async () => {
  const ids = ["a", "b", "c"];
  const addresses = await loopbackAddresses(ids);
  const topology = { mode: "raft", voters: ids, members: ids } as const;
  const environments = ids.map((id) => ({
    ...nodeEnvironment(topology, id, path.join(home, id), (one) => addresses.get(one) as string),
    NORNICDB_CLUSTER_THREADS: "single",
  }));
  nodes = await Promise.all(environments.map(start));
  await untilServing(nodes);
});
beforeEach(async () => {
  clock.nowMs += LEASE_MS;
  await evict(10_000);
});
afterAll(async () => {
  await Promise.all(nodes.map(({ replicator }) => replicator.shutdown()));
  rmSync(home, { recursive: true });
});

it("OC-10 leases and pins change neither the log nor the digest", async () => {
  await put(["a"]);
  const { leases, catalogue } = leader();
  const before = await catalogue.digest();
  expect(await leases.get("a", LEASE_MS)).toMatchObject({ key: "a" });
  leases.pin("a", LEASE_MS);
  expect(await catalogue.digest()).toEqual(before);
});

it("OC-11 a lease is never shortened, and forbids eviction and removal until it expires", async () => {
  await put(["a"]);
  const { leases } = leader();
  await leases.get("a", 3_000);
  await leases.get("a", 10);
  clock.nowMs += 2_999;
  expect(await evict(100)).toEqual([]);
  await expect(leases.remove("a")).rejects.toMatchObject({ code: "CONFLICT" });
  clock.nowMs += 1;
  await leases.remove("a");
  expect(await leases.get("a", 10)).toBeUndefined();
  await expect(leases.remove("a")).rejects.toMatchObject({ code: "NOT_FOUND" });
  for (const forMs of [0, -1, Number.NaN, LEASE_MS + 1])
    await expect(leases.get("a", forMs)).rejects.toMatchObject({ code: "INVALID" });
});

it("OC-11 only the leader grants and evicts, and its successor waits for its leases", async () => {
  await put(["a"]);
  const former = leader();
  const { leases, replicator } = follower();
  for (const call of [() => leases.get("a", 10), () => leases.evict(100), () => leases.remove("a")])
    await expect(call()).rejects.toMatchObject({ code: "NOT_LEADER" });
  await former.leases.get("a", LEASE_MS);
  await former.replicator.transferLeadership({ target: replicator.nodeId() });
  await expect.poll(() => replicator.isLeader(), WAIT).toBe(true);
  clock.nowMs += LEASE_MS - 1;
  expect(await evict(100)).toEqual([]);
  clock.nowMs += 1;
  expect(await evict(100)).toEqual(["a"]);
});

it("OC-12 evicts unreadable objects, then the least recently used, then pinned ones", async () => {
  await put(["gone"], "other");
  await write({ op: "unmount_segment", segment: "other" });
  await put(["pinned", "read last", "read first", "leased", "unread"]);
  const { leases } = leader();
  for (const key of ["read first", "read last"]) await leases.get(key, 1);
  await put(["newest"]);
  clock.nowMs += 1;
  leases.pin("pinned", 1_000);
  await leases.get("leased", 1_000);
  expect(await leases.evict(0)).toEqual({ evicted: ["gone"], bytes: 0 });
  expect(await leases.evict(150)).toEqual({ evicted: ["unread", "read first"], bytes: 200 });
  expect(await evict(10_000)).toEqual(["read last", "newest", "pinned"]);
});

it("OC-13 a get at any moment of an eviction either misses, or keeps the object", async () => {
  const { leases } = leader();
  const outcomes = new Set<boolean>();
  for (let turns = 0, hasEnded = false; !hasEnded; turns = 2 * turns + 1) {
    await put(["a"]);
    let isEvicting = true;
    const evicting = evict(100).finally(() => {
      isEvicting = false;
    });
    for (let turn = 0; turn < turns && isEvicting; turn += 1) await new Promise(setImmediate);
    hasEnded = !isEvicting;
    const isLeased = (await leases.get("a", LEASE_MS)) !== undefined;
    expect(await evicting).toEqual(isLeased ? [] : ["a"]);
    outcomes.add(isLeased);
    clock.nowMs += LEASE_MS;
    await evict(100);
  }
  expect(outcomes.size).toBe(2);
});

it("OC-13 no lease is granted on an object whose eviction timed out, and may still commit", async () => {
  await put(["a"]);
  const { leases, replicator } = leader();
  const apply = vi.spyOn(replicator, "apply");
  onTestFinished(() => apply.mockRestore());
  apply.mockRejectedValueOnce(new ReplicationError("COMMIT_UNKNOWN", "timed out"));
  apply.mockRejectedValueOnce(new ReplicationError("NO_QUORUM", "refused"));
  await expect(leases.evict(100)).rejects.toMatchObject({ code: "COMMIT_UNKNOWN" });
  await expect(leases.get("a", 10)).rejects.toMatchObject({ code: "LAGGING" });
  expect(await leases.get("a", 10)).toBeUndefined();
  await put(["a"]);
  expect(await leases.get("a", 10)).toMatchObject({ key: "a" });
});
