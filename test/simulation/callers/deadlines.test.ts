import { describe, expect, it } from "vitest";
import type { ReplicationError, WriteOptions } from "../../../pkg/replication/index.js";
import { UNDER_ENTITY_LOCKS } from "../../../pkg/replication/write-routing.js";
import { defineStateMachine } from "../../../pkg/state-machine/definition.js";
import { encodeOperations } from "../../../pkg/storage/index.js";
import { preloadModes } from "../../../pkg/wiring/create-replicator.js";
import { repeated } from "../../support/lane-sampling.js";
import { ReleaseCluster, set, store } from "../../support/release-cluster.js";
import {
  create,
  cutOff,
  elapsedMs,
  startPair,
  startRaft,
  startReplicatedRegion,
  startStandalone,
  suspend,
} from "../failover/deployments.js";
import { SqliteCluster } from "../sqlite/sqlite-cluster.js";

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
