import { describe, expect, it } from "vitest";
import type { ReplicationError, WriteOptions } from "../../../pkg/replication/index.ts";
import { UNDER_ENTITY_LOCKS } from "../../../pkg/replication/write-routing.ts";
import { defineStateMachine } from "../../../pkg/state-machine/definition.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { preloadModes } from "../../../pkg/wiring/create-replicator.ts";
import { repeated } from "../../support/lane-sampling.ts";
import { ReleaseCluster, set, store } from "../../support/release-cluster.ts";
import {
  create,
  cutOff,
  elapsedMs,
  startPair,
  startRaft,
  startRegionNode,
  startReplicatedRegion,
  startStandalone,
  suspend,
} from "../failover/deployments.ts";
import { ConfiguredNodes } from "../raft/configured-nodes.ts";
import { SqliteCluster } from "../sqlite/sqlite-cluster.ts";

type Nodes = Awaited<ReturnType<typeof startRaft>>;

const LONG = { timeoutMs: 30_000 };
const NO_LEADER = expect.stringMatching(/^(NO_LEADER|NOT_LEADER|NO_QUORUM)$/);
const MODES = [
  { mode: "raft", start: startRaft, peers: "ac" },
  { mode: "ha_standby", start: startPair, peers: "aw" },
  { mode: "multi_region", start: startReplicatedRegion, peers: "ac" },
];

const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "ok",
    (error: ReplicationError) => error.code,
  );

const put = (nodes: Nodes, host: string, id: string, options?: WriteOptions | number) =>
  nodes.node(host).replicator.apply(encodeOperations([{ op: "put_node", id }]), options);

describe.each(repeated(MODES.slice(0, 2), MODES))("$mode", ({ start, peers }) => {
  it("DR-44 each call waits for a leader until its own deadline", async () => {
    const nodes = await start();
    const { replicator } = nodes.node("b");
    const heal = nodes.network.reject("b", [...peers]);
    await nodes.time.advance(4_000);
    const timed = async (call: Promise<unknown>) => {
      const startMs = nodes.time.monotonicMs();
      return [await codeOf(call), Math.floor((nodes.time.monotonicMs() - startMs) / 1_000)];
    };
    const patient = [put(nodes, "b", "long", 30_000), replicator.read("LEADER", LONG)].map(codeOf);
    const expiring = [undefined, 50, 6_000].flatMap((timeoutMs) => [
      timed(put(nodes, "b", "expired", { timeoutMs })),
      timed(replicator.read("QUORUM", { timeoutMs })),
    ]);
    expect(await nodes.run(Promise.all(expiring))).toEqual([
      [NO_LEADER, 4],
      [NO_LEADER, 4],
      [NO_LEADER, 0],
      ["LAGGING", 0],
      [NO_LEADER, 6],
      [NO_LEADER, 6],
    ]);
    expect(await nodes.run(codeOf(put(nodes, "b", "expired", 50)))).toEqual(NO_LEADER);
    heal();
    expect(await nodes.run(Promise.all(patient))).toEqual(["ok", "ok"]);
    expect(await nodes.run(create(nodes, "b", "expired"))).toBe("ok");
  });
});

describe.each(["leader", "follower"])("DR-51 a new cluster lacks a member: at the %s", (role) => {
  const SETTINGS = { RAFT_BOOTSTRAP: "true", RAFT_PEERS: "a:a:7688,b:b:7688,c:c:7688" };
  const REGION = { ...SETTINGS, REGION_ID: "us", REMOTE_REGIONS: "eu:e:7688" };

  async function startTwo(start: (nodes: Nodes, host: string) => Promise<void>) {
    const nodes = new ConfiguredNodes();
    nodes.network.setAll({ delayMsMin: 1, delayMsMax: 1 });
    for (const host of "cba") await start(nodes, host);
    await nodes.until("a cluster", () => nodes.events.includes("a founded"));
    nodes.kill("c");
    const leader = await nodes.leader();
    await nodes.time.advance(500);
    return { nodes, leader, host: (role === "leader") === (leader === "a") ? "a" : "b" };
  }
  const startMember = (nodes: Nodes, host: string) => nodes.start([host], SETTINGS);

  it.each([
    ["the format level", startMember],
    ["a region's bootstrap", (nodes: Nodes, host: string) => startRegionNode(nodes, host, REGION)],
  ])("a write that times out waiting for %s is never logged", async (_, start) => {
    const { nodes, leader, host } = await startTwo(start);
    const [first, short, last] = [LONG, 700, LONG].map((options, at) =>
      put(nodes, host, `k${at}`, options),
    );
    const refused = expect(short).rejects.toMatchObject({ code: "NO_LEADER" });
    expect(await elapsedMs(nodes, refused)).toBeCloseTo(725, -2);
    await start(nodes, "c");
    const receipts = await nodes.run(Promise.all([first, last]));
    expect(receipts[1].index).toBe(receipts[0].index + 1);
    await nodes.time.advance(5_000);
    expect(await nodes.has(leader, "k1")).toBe(false);
  });

  it("writes that keep timing out do not delay the others once the leader is ready", async () => {
    const { nodes, host } = await startTwo(startMember);
    const writes: Promise<string>[] = [];
    for (let at = 0; at < 60; at += 1) {
      writes.push(codeOf(put(nodes, host, `k${at}`, 700)));
      await nodes.time.advance(25);
    }
    const codes = await nodes.run(Promise.all(writes));
    // The leader disregards the silent member 1.25 s after the first write.
    expect(new Set(codes.slice(0, 20))).toEqual(new Set(["NO_LEADER"]));
    expect(new Set(codes.slice(40))).toEqual(new Set(["ok"]));
  });

  it("UP-4 a write that has timed out counts as having waited for the silent member", async () => {
    const { nodes, host } = await startTwo(startMember);
    expect(await nodes.run(codeOf(put(nodes, host, "k", 300)))).toBe("NO_LEADER");
    await nodes.time.advance(2_000);
    expect(await nodes.run(codeOf(put(nodes, host, "k", 300)))).toBe("ok");
  });
});

it("DR-44 a long election timeout does not leave the outcome of an unsent write unknown", async () => {
  const nodes = await startRaft({}, { RAFT_ELECTION_TIMEOUT: "2s" });
  cutOff(nodes, "b", "ac");
  await nodes.time.advance(5_000);
  expect(await nodes.run(create(nodes, "b", "k"))).toEqual(NO_LEADER);
});

it("DR-44 a write that expires in a blocked client is not applied", async () => {
  const nodes = await startStandalone();
  const write = codeOf(put(nodes, "a", "k", 50));
  await suspend(nodes, ["a"], 100);
  expect(await nodes.run(write)).toBe("OVERLOADED");
  expect(await nodes.run(create(nodes, "a", "k"))).toBe("ok");
});

it("CL-2 a write in flight ends at its deadline with an unknown outcome", async () => {
  const nodes = await startRaft();
  cutOff(nodes, "a", "bc");
  const write = codeOf(put(nodes, "a", "k", 100));
  expect(await elapsedMs(nodes, write)).toBeLessThanOrEqual(150);
  expect(await write).toBe("COMMIT_UNKNOWN");
});

it("RB-7 writes of one key wait in order while the last follower is suspended", async () => {
  const nodes = await startRaft();
  const { term } = await nodes.run(put(nodes, "a", "k"));
  const { clock } = nodes.machine("b").system!;
  nodes.kill("c");
  clock.pause();
  nodes.time.after(500, () => clock.resume());
  const writes: Promise<unknown>[] = [];
  for (let count = 0; count < 15; count += 1) {
    for (const options of [{}, { term }, { routing: UNDER_ENTITY_LOCKS }])
      writes.push(put(nodes, "a", "k", options).then(({ index }) => index, String));
    await nodes.time.advance(50);
  }
  const indexes = await nodes.run(Promise.all(writes));
  expect(indexes).toEqual(indexes.map((_, at) => Number(indexes[0]) + at));
});

it("RB-7 a blocked key is reported if the outage outlasts the call", async () => {
  const nodes = await startRaft();
  cutOff(nodes, "a", "bc");
  void create(nodes, "a", "k");
  await nodes.time.advance(300);
  const writes = [100, undefined].map((timeoutMs) => codeOf(put(nodes, "a", "k", timeoutMs)));
  expect(await nodes.run(Promise.all(writes))).toEqual(["KEY_BLOCKED", "KEY_BLOCKED"]);
});

it("DR-44 calls that share the negotiation of the first version keep their own deadlines", async () => {
  await preloadModes();
  const release = defineStateMachine({ ...store, version: 2, migrate: (state) => state });
  const cluster = new ReleaseCluster("raft");
  await cluster.start("a", release);
  const node = cluster.node("a");
  const usual = codeOf(node.apply(set("usual")));
  const patient = [node.apply(set("1"), LONG), node.read(() => 0, LONG)].map(codeOf);
  const startMs = cluster.time.monotonicMs();
  expect(await cluster.run(codeOf(node.apply(set("short"), { timeoutMs: 50 })))).toBe("NO_LEADER");
  expect(cluster.time.monotonicMs() - startMs).toBeLessThan(100);
  expect(await cluster.run(usual)).toBe("NO_LEADER");
  patient.push(codeOf(node.apply(set("2"), LONG)));
  for (const name of ["b", "c"]) await cluster.start(name, release);
  expect(await cluster.run(Promise.all(patient))).toEqual(["ok", "ok", "ok"]);
  expect(await cluster.read(({ values }) => [...values.keys()])).toEqual(cluster.each(["1", "2"]));
});

it("DR-44 a SQLite connection waits beyond the default only with a timeout of its own", async () => {
  const cluster = await SqliteCluster.start("raft", "CREATE TABLE t (a)");
  const { follower, members, world } = cluster;
  const others = members.filter((one) => one !== follower).map(({ name }) => name);
  const heal = world.network.reject(follower.name, others);
  await cluster.time.advance(3_000);
  const insert = (write: WriteOptions) =>
    codeOf(follower.connect({ write }).execute("INSERT INTO t VALUES (1)"));
  const patient = insert(LONG);
  expect(await cluster.run(insert({}))).toEqual(NO_LEADER);
  await cluster.time.advance(2_000);
  heal();
  expect(await cluster.run(patient)).toBe("ok");
});
