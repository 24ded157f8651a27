import { expect, it, onTestFinished, vi } from "vitest";
import type { ReplicationError } from "../../../pkg/replication/index.ts";
import { MODES } from "../../../pkg/replication/replicator.ts";
import { Deduplicator } from "../../../pkg/state-machine/deduplicate.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { requires } from "../../harness/prerequisites.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { startPair, startRaft, startStandalone } from "../failover/deployments.ts";
import type { ConfiguredNodes } from "../raft/configured-nodes.ts";
import { Member } from "../slowness/deployment.ts";
import { runSeed } from "./run.ts";
import { importPrevious } from "./upgrade.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const BUYERS = 50;

it.each(MODES)("CL-8 %s: duplicated and delayed attempts apply a request once", async (mode) => {
  for (let seed = FIRST; seed < FIRST + runsOf(8); seed += 1)
    expect((await runSeed(mode, seed, { retries: true })).violations, `seed ${seed}`).toEqual([]);
});

it.for(MODES)(
  "CL-8 %s: requests span an upgrade from the previous release",
  requires("history"),
  async (mode) => {
    const options = { retries: true, previous: await importPrevious() };
    for (let seed = FIRST; seed < FIRST + runsOf(8); seed += 1)
      expect((await runSeed(mode, seed, options)).violations, `seed ${seed}`).toEqual([]);
  },
);

it.for([
  ["DR-40 a primary keeps the order of writes that outwait its standby", "ha_standby", 146],
  ["a round outlives the refusal that an async failover loses", "ha_standby", 314],
  ["a standby restarts right after a full sync", "ha_standby", 72],
  ["a write of the previous release outwaits a read", "raft", 368],
  ["the previous release succeeds a demoted leader", "raft", 332],
] as const)("%s", requires("history"), async ([, mode, seed]) => {
  const options = { retries: true, previous: await importPrevious() };
  expect((await runSeed(mode, seed, options)).violations).toEqual([]);
});

it("a write times out in a stall before it is sent", async () => {
  expect((await runSeed("standalone", 209, { retries: true })).violations).toEqual([]);
});

it.for([
  ["waits at its marker", 258],
  ["has yet to request one", 572],
] as const)(
  "VF-14 the snapshot of an interrupted full sync delays no replacement of a standby that %s",
  requires("history"),
  async ([, seed]) => {
    const { start } = Member.prototype;
    const spy = vi.spyOn(Member.prototype, "start");
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(function (this: Member) {
      this.snapshot = undefined;
      return start.call(this);
    });
    const options = { retries: true, previous: await importPrevious() };
    expect((await runSeed("ha_standby", seed, options)).violations).toEqual([
      { invariant: "error", detail: expect.stringContaining("A replica differs") },
    ]);
  },
);

it("the upgrade exposes attempts that ignore the rounds", requires("history"), async () => {
  const spy = vi.spyOn(Deduplicator.prototype, "findApplied");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation((key) => ({ key, first: undefined }));
  const { violations } = await runSeed("raft", 1, {
    retries: true,
    previous: await importPrevious(),
  });
  expect(JSON.stringify(violations)).toContain("has applied its request again");
});

it("the retries expose a refusal that is not stored", async () => {
  const { check } = Deduplicator.prototype;
  const spy = vi.spyOn(Deduplicator.prototype, "check");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(function (this: unknown, ...args) {
    const verdict = check.apply(this, args);
    return verdict && "refusedKey" in verdict ? { ...verdict, refusedKey: "" } : verdict;
  });
  const { violations } = await runSeed("raft", 1, { retries: true, fault: "stalls" });
  expect(JSON.stringify(violations)).toContain("is refused with NOT_FOUND, but applied");
});

/** Each buyer reads the item, and retries its conditional write until it succeeds. */
async function contend(nodes: ConfiguredNodes, host: string, id: string, hasIds: boolean) {
  const { replicator, storage } = nodes.node(host);
  const read = async () => (await storage.getNode(id, await replicator.read("LEADER")))!;
  const created = encodeOperations([{ op: "put_node", id, properties: { n: BUYERS } }]);
  const { index } = await nodes.run(replicator.apply(created));
  const startMs = nodes.time.monotonicMs();
  let attempts = 0;
  const buy = async (requestId: string | undefined): Promise<void> => {
    const { version } = await read();
    attempts += 1;
    const sale = encodeOperations([
      { op: "increment_node", id, property: "n", by: -1, if: { version } },
    ]);
    await replicator.apply(sale, { requestId }).catch((error: ReplicationError) => {
      if (error.code !== "VERSION_MISMATCH") throw error;
      return buy(requestId);
    });
  };
  const ids = Array.from({ length: BUYERS }, (_, at) => (hasIds ? `buyer-${at}` : undefined));
  await nodes.run(Promise.all(ids.map(buy)));
  const elapsedMs = nodes.time.monotonicMs() - startMs;
  const { version, properties } = await nodes.run(read());
  expect(properties.n).toBe(0);
  return { attempts, entries: version - index, elapsedMs };
}

it.each([
  ["a standalone node", startStandalone, "a"],
  ["a Raft follower", startRaft, "b"],
  ["a standby", startPair, "b"],
])("CL-8 fifty contenders through %s write one entry for each attempt", async (_, start, host) => {
  const nodes = await start();
  const control = await contend(nodes, host, "control", false);
  const { attempts, entries, elapsedMs } = await contend(nodes, host, "item", true);
  expect(attempts).toBeGreaterThan(10 * BUYERS);
  expect(entries).toBe(attempts);
  expect(entries).toBeLessThanOrEqual(1.5 * control.entries);
  expect(elapsedMs).toBeLessThanOrEqual(1.5 * control.elapsedMs);
});
