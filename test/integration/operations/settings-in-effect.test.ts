import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { describe, expect, it, onTestFinished } from "vitest";
import type { Mode, ReplicationError, Replicator } from "../../../pkg/api/index.ts";
import { NO_POSITION } from "../../../pkg/base/index.ts";
import { clusterEnvironments, type Environment } from "../../harness/embedded-cluster.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { startNornicd } from "../../harness/nornicd.ts";
import { untilReplicating } from "../../harness/readiness.ts";
import { put, replicators, type TestNode, WAIT } from "../../harness/replicators.ts";

const ALL = { NORNICDB_CLUSTER_WRITE_CONSISTENCY: "ALL" };
const JOINING = { NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false" };

const has = async ({ store }: Pick<TestNode<Mode>, "store">, id: string) =>
  (await store.getNode(id, NO_POSITION)) !== undefined;

/** Writes until a write is refused before it is logged. No attempt may be acknowledged. */
async function firstRefusal(replicator: Replicator) {
  for (let attempt = 0; attempt < 100; attempt += 1) {
    const id = `attempt-${attempt}`;
    const outcome = await replicator.apply(put(id), { timeoutMs: 500 }).catch((error) => error);
    expect(outcome).toBeInstanceOf(Error);
    if (outcome.outcome === "not_applied") return { id, error: outcome as ReplicationError };
  }
  throw new Error("no write was refused");
}

/** A loopback relay that records what is sent to `address`, and can hold it back. */
async function relayTo(address: string) {
  const sockets: ReturnType<typeof connect>[] = [];
  const relay = { address: "", text: "", pause: () => {}, resume: () => {} };
  const server = createServer((near) => {
    const far = connect(Number(address.split(":")[1]), "127.0.0.1");
    sockets.push(near);
    near.on("data", (bytes) => {
      relay.text += bytes.toString("latin1");
      far.write(bytes);
    });
    far.pipe(near);
    for (const [one, other] of [
      [near, far],
      [far, near],
    ] as const) {
      one.on("error", () => {}).on("close", () => other.destroy());
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  relay.address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  relay.pause = () => void sockets.map((socket) => socket.pause());
  relay.resume = () => void sockets.map((socket) => socket.resume());
  return relay;
}

/** Starts the single-node Raft cluster `a`, and the non-member `d` behind a relay. */
async function leaderAndNewcomer(settings: Environment) {
  const cluster = await replicators("raft", ["a", "b", "c", "d"]);
  const alone = { NORNICDB_CLUSTER_RAFT_PEERS: `a:${cluster.address("a")}` };
  // RA-63: a founder without peers adds members only after a restart without `bootstrap`.
  const [founder] = await cluster.startAll(["a"], { ...alone, ...settings });
  await founder.replicator.shutdown();
  const [a] = await cluster.startAll(["a"], { ...alone, ...settings, ...JOINING });
  const relay = await relayTo(cluster.address("d"));
  const advertised = { NORNICDB_CLUSTER_ADVERTISE_ADDR: relay.address };
  const d = await cluster.start("d", { ...alone, ...JOINING, ...advertised });
  return { cluster, alone, a, d, relay };
}

describe("NORNICDB_CLUSTER_WRITE_CONSISTENCY", () => {
  it("raft, ALL: holds on the one node that sets it, refuses without a voter, and recovers", async () => {
    const cluster = await replicators("raft", ["a", "b", "c"]);
    const [a, [b, c]] = await Promise.all([cluster.start("a", ALL), cluster.startAll(["b", "c"])]);
    await untilReplicating(b.replicator);
    if (b.replicator.leaderId() !== "b") await b.replicator.transferLeadership({ target: "b" });
    await expect.poll(() => b.replicator.isLeader(), WAIT).toBe(true);
    await untilReplicating(a.replicator);
    await a.replicator.apply(put("first"));

    const commands = Array.from({ length: 200 }, (_, at) => put(`n${at}`));
    const receipts = await Promise.all(commands.map((command) => a.replicator.apply(command)));
    const indexes = receipts.map(({ index }) => index);
    expect(indexes).toEqual(indexes.toSorted((x, y) => x - y));
    expect((await c.replicator.health()).durableIndex).toBeGreaterThanOrEqual(Math.max(...indexes));

    await c.replicator.shutdown();
    const { id, error } = await firstRefusal(a.replicator);
    expect(error).toMatchObject({ code: "NO_QUORUM", message: expect.stringMatching(/reach c$/) });
    await b.replicator.apply(put("by-majority"));
    expect(await has(b, id)).toBe(false);
    await cluster.start("c");
    await untilReplicating(a.replicator);
    await a.replicator.apply(put("again"));
  });

  it("raft, ALL: reports a committed write that a voter lacks, and ignores learners", async () => {
    const { cluster, alone, a, d, relay } = await leaderAndNewcomer(ALL);
    const roles = async () => (await a.replicator.members()).map(({ role }) => role);
    await a.replicator.addLearner("c", cluster.address("c"));
    await cluster.start("b", { ...alone, ...JOINING });
    await a.replicator.addVoter("b", cluster.address("b"));
    await expect.poll(() => a.replicator.addVoter("d", relay.address), WAIT).toBeDefined();
    await expect.poll(roles, WAIT).toEqual(["leader", "follower", "learner", "follower"]);
    await untilReplicating(a.replicator);
    await a.replicator.apply(put("first"));

    relay.pause();
    const write = { ...put("n"), requestId: "once" as never };
    await expect(a.replicator.apply(write, { timeoutMs: 1_500 })).rejects.toMatchObject({
      code: "COMMIT_UNKNOWN",
      message: expect.stringMatching(/is committed as entry \d+.*: d did not confirm it$/),
      details: { committed: { index: expect.any(Number) } },
    });
    expect([await has(a, "n"), await has(d, "n")]).toEqual([true, false]);
    relay.resume();
    await untilReplicating(a.replicator);
    expect(await a.replicator.apply(write)).toMatchObject({ replayed: true });
  });

  it.each([
    ["QUORUM", ["a", "b"]],
    ["ALL", ["a", "b"]],
    ["ALL", ["a", "b", "c"]],
    ["QUORUM", ["a", "b", "c", "d"]],
  ] as const)("async pair, %s of %j: waits for the standbys' disks", async (level, ids) => {
    const [primary, ...standbys] = await (await replicators("ha_standby", ids)).startAll(ids, {
      NORNICDB_CLUSTER_HA_PARTITION_POLICY: "availability",
      NORNICDB_CLUSTER_HA_AUTO_FAILOVER: "false",
      NORNICDB_CLUSTER_WRITE_CONSISTENCY: level,
    });
    // Three of four nodes are a majority.
    if (ids.length === 4) await standbys.pop()?.replicator.shutdown();
    const { index, durability } = await primary.replicator.apply(put("n"), { durability: "local" });
    expect(durability).toBe("persisted");
    for (const { replicator } of standbys) {
      expect((await replicator.health()).durableIndex).toBeGreaterThanOrEqual(index);
    }
    await standbys.at(-1)?.replicator.shutdown();
    const { id, error } = await firstRefusal(primary.replicator);
    expect([error.code, await has(primary, id)]).toEqual(["NO_STANDBY", false]);
  });

  it("multi_region, ALL: waits for every region that is not given up", async () => {
    const ids = ["eu", "us", "ap"] as const;
    const [eu, us, ap] = await (await replicators("multi_region", ids)).startAll(ids, ALL);
    for (const id of ["x", "y", "z"]) {
      await eu.replicator.apply(put(id));
      expect([await has(us, id), await has(ap, id)]).toEqual([true, true]);
    }
    await ap.replicator.shutdown();
    const { id, error } = await firstRefusal(eu.replicator);
    expect(error.message).toMatch(/cannot reach region ap$/);
    expect(await has(eu, id)).toBe(false);
    await eu.replicator.giveUpRegion("ap");
    await eu.replicator.apply(put("two"));
    await us.replicator.shutdown();
    await eu.replicator.giveUpRegion("us");
    await eu.replicator.apply(put("one"));
  });

  it("finishes admitted writes at shutdown", async () => {
    const cluster = await replicators("raft", ["a", "b", "c"]);
    const [{ replicator }] = await cluster.startAll(["a", "b", "c"], ALL);
    await replicator.apply(put("first"));
    const [receipt] = await Promise.all([replicator.apply(put("last")), replicator.shutdown()]);
    expect(receipt.durability).toBe("quorum");
  });
});

it("RB-16 NORNICDB_CLUSTER_RAFT_LEARNER: a node added as a voter stays a learner", async () => {
  const cluster = await replicators("raft", ["a", "b", "c", "d"]);
  const [a] = await cluster.startAll(["a", "b", "c"]);
  const d = await cluster.start("d", { ...JOINING, NORNICDB_CLUSTER_RAFT_LEARNER: "true" });
  expect(await a.replicator.addVoter("d", cluster.address("d"))).toMatchObject({
    stays_learner: expect.stringContaining("NORNICDB_CLUSTER_RAFT_LEARNER"),
  });
  expect((await a.replicator.members()).at(-1)).toMatchObject({ id: "d", role: "learner" });
  await a.replicator.apply(put("n"));
  await expect.poll(() => has(d, "n"), WAIT).toBe(true);
});

it("NORNICDB_CLUSTER_RAFT_MAX_APPEND_ENTRIES bounds each append request", async () => {
  const { a, d, relay } = await leaderAndNewcomer({
    NORNICDB_CLUSTER_RAFT_MAX_APPEND_ENTRIES: "5",
  });
  await Promise.all(Array.from({ length: 100 }, (_, at) => a.replicator.apply(put(`n${at}`))));
  await a.replicator.addLearner("d", relay.address);
  await expect.poll(() => has(d, "n99"), WAIT).toBe(true);
  const requests = relay.text.split('"prev_log_index"');
  const sizes = requests.map((request) => request.split('{"index":').length - 1);
  expect(Math.max(...sizes)).toBe(5);
});

it("NORNICDB_CLUSTER_VERIFY_SAMPLE_RATIO sets how many shards a round samples", async () => {
  const { a, relay } = await leaderAndNewcomer({
    NORNICDB_CLUSTER_VERIFY_INTERVAL: "1s",
    NORNICDB_CLUSTER_VERIFY_SAMPLE_RATIO: "0.5",
  });
  await a.replicator.addLearner("d", relay.address);
  const sampled = () => /"shards":\[([\d,]+)\]/.exec(relay.text)?.[1]?.split(",").length;
  await expect.poll(sampled, WAIT).toBe(512);
});

it("GET / reports the advertised SQL and Bolt addresses", async () => {
  const [environment] = await clusterEnvironments("standalone", {
    NORNICDB_SQL_ENABLED: "true",
    NORNICDB_SQL_ADDR: "127.0.0.1:0",
    NORNICDB_SQL_ADVERTISE_ADDR: "localhost:15432",
    NORNICDB_BOLT_ENABLED: "true",
    NORNICDB_BOLT_ADDR: "127.0.0.1:0",
    NORNICDB_BOLT_ADVERTISE_ADDR: "localhost:17687",
  });
  const dataDir = environment?.NORNICDB_DATA_DIR as string;
  const node = await startNornicd({ dataDir, environment: { ...environment } });
  onTestFinished(async () => void (await node.kill("SIGKILL")));
  expect((await httpRequest(`${node.url}/`)).body).toMatchObject({
    sql: "postgresql://localhost:15432",
    bolt: "bolt://localhost:17687",
  });
});
