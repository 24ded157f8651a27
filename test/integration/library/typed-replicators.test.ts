import { describe, expect, it } from "vitest";
import type * as api from "../../../pkg/api/index.ts";
import { NO_POSITION } from "../../../pkg/base/index.ts";
import { bundleUrl } from "../../harness/nornicd.ts";
import { untilPeersFollow, untilReplicating, untilServing } from "../../harness/readiness.ts";
import { put, replicators, type TestNode, WAIT } from "../../harness/replicators.ts";

const library: typeof api = await import(bundleUrl("index"));

const nameOf = async ({ store }: Pick<TestNode<api.Mode>, "store">, id: string) =>
  (await store.getNode(id, NO_POSITION))?.properties.name;

describe("StandaloneReplicator", () => {
  it("is an instance of its class, and keeps order()", async () => {
    const [{ replicator }] = await (await replicators("standalone", ["a"])).startAll(["a"]);
    expect(replicator).toBeInstanceOf(library.StandaloneReplicator);
    expect(replicator.mode()).toBe("standalone");
    expect(await replicator.order("compact", {})).toMatchObject({ first_index: 1 });
  });

  it("takes a snapshot that restores, compacts, and reports the format level", async () => {
    const cluster = await replicators("standalone", ["a"]);
    const [{ replicator }] = await cluster.startAll(["a"]);
    const { index, term } = await replicator.apply(put("n", { name: "Ada" }));
    const snapshot = await replicator.snapshot();
    const restored = await cluster.openStore("restored");
    await restored.restore(snapshot.chunks(), snapshot.position);
    await snapshot.close();
    expect((await restored.getNode("n", NO_POSITION))?.properties).toEqual({ name: "Ada" });
    await restored.close();
    expect(await replicator.compact()).toEqual({ index, term, firstIndex: 1 });
    const { level, members } = await replicator.upgradeStatus();
    expect(members).toMatchObject([{ node: "a", state: "ready", level }]);
    expect(await replicator.finishUpgrade()).toMatchObject({ level, raised: false });
  });
});

describe("RaftReplicator", () => {
  it("changes the membership, transfers leadership, verifies and reseeds", async () => {
    const cluster = await replicators("raft", ["a", "b", "c", "d"]);
    const nodes = await cluster.startAll(["a", "b", "c"]);
    const [{ replicator }] = nodes;
    expect(replicator).toBeInstanceOf(library.RaftReplicator);
    const d = await cluster.start("d", { NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false" });
    const roleOfD = async () => (await replicator.members()).find(({ id }) => id === "d")?.role;

    await replicator.addLearner("d", cluster.address("d"));
    expect(await roleOfD()).toBe("learner");
    await replicator.promoteLearner("d");
    await expect.poll(roleOfD, WAIT).toBe("follower");
    await expect.poll(() => replicator.demoteVoter("d"), WAIT).toHaveProperty("index");
    expect(await roleOfD()).toBe("learner");
    await replicator.removeMember("d");
    expect(await roleOfD()).toBeUndefined();
    await replicator.addVoter("d", cluster.address("d"));
    await expect.poll(roleOfD, WAIT).toBe("follower");

    await untilReplicating(replicator);
    expect(await replicator.transferLeadership({ target: "d" })).toMatchObject({ successor: "d" });
    await expect.poll(() => d.replicator.isLeader(), WAIT).toBe(true);
    await expect.poll(roleOfD, WAIT).toBe("leader");
    expect((await replicator.members()).map(({ id, address }) => [id, address])).toEqual(
      ["a", "b", "c", "d"].map((id) => [id, cluster.address(id)]),
    );
    expect(await d.replicator.failovers()).toContainEqual(
      expect.objectContaining({ event: "became_leader" }),
    );

    const { index } = await d.replicator.apply(put("n"));
    const snapshot = await replicator.snapshot();
    await snapshot.close();
    expect(snapshot.position.index).toBeGreaterThanOrEqual(index);
    expect(await replicator.verify()).toMatchObject({ result: "equal", rounds: [{}] });
    expect((await replicator.reseed("b")).index).toBeGreaterThan(index);
    await replicator.stepDown();
    await expect.poll(() => d.replicator.isLeader(), WAIT).toBe(false);
  });

  it("rejects bad arguments by name", async () => {
    const [{ replicator }] = await (await replicators("raft", ["a"])).startAll(["a"]);
    await expect(replicator.addVoter("b", "nowhere")).rejects.toMatchObject({
      code: "INVALID",
      details: { field: "address" },
    });
    await expect(replicator.removeMember("zz")).rejects.toMatchObject({ code: "NOT_FOUND" });
    await expect(replicator.demoteVoter("a")).rejects.toThrow("a is the last voter");
  });
});

describe("HaStandbyReplicator", () => {
  it("switches over and pauses failover", async () => {
    const [a, b] = await (await replicators("ha_standby", ["a", "b"])).startAll(["a", "b"]);
    expect(a.replicator).toBeInstanceOf(library.HaStandbyReplicator);
    expect(await a.replicator.promote()).toMatchObject({ already: true });
    const { until, failed } = await a.replicator.pauseFailover(60_000);
    expect([(await b.replicator.health()).failoverPausedUntilMs, failed]).toEqual([until, []]);
    expect(await b.replicator.resumeFailover()).toEqual({ until: null, failed: [] });
    await untilPeersFollow(() => a.replicator.health());
    expect(await a.replicator.transferLeadership()).toMatchObject({ successor: "b" });
    await expect.poll(() => b.replicator.isLeader(), WAIT).toBe(true);
  });

  it("promotes a standby by force, and salvages the old primary's writes", async () => {
    const pair = await replicators("ha_standby", ["a", "b"]);
    const manual = {
      NORNICDB_CLUSTER_HA_AUTO_FAILOVER: "false",
      NORNICDB_CLUSTER_HA_PARTITION_POLICY: "availability",
    };
    let [a, b] = await pair.startAll(["a", "b"], manual);
    await b.replicator.shutdown();
    const write = { ...put("n", { name: "Ada" }), requestId: "lost" as never };
    await a.replicator.apply(write);
    await a.replicator.shutdown();

    b = await pair.start("b", manual);
    await expect(b.replicator.promote()).rejects.toMatchObject({ outcome: "not_applied" });
    const promote = () => b.replicator.promote({ force: true, othersStopped: true });
    await expect.poll(promote, WAIT).toMatchObject({ already: false });
    a = await pair.start("a", manual);
    await expect.poll(() => a.replicator.listSalvage(), WAIT).toHaveLength(1);
    const [{ id, commands }] = (await a.replicator.listSalvage()) as [api.SalvageFile];
    const { writes, next } = await a.replicator.readSalvage(id);
    expect([writes.length, next]).toEqual([commands, null]);
    expect(writes.at(-1)).toMatchObject({ requestId: "lost", type: write.type });

    expect(await nameOf(b, "n")).toBeUndefined();
    const replay = () => a.replicator.replaySalvage(id);
    await expect.poll(replay, WAIT).toMatchObject({ applied: 1, refusedCount: 0 });
    expect(await nameOf(b, "n")).toBe("Ada");
    await a.replicator.discardSalvage(id);
    expect(await a.replicator.listSalvage()).toEqual([]);
  });
});

describe("MultiRegionReplicator", () => {
  it("lists and resolves a conflict, and gives up and readmits a region", async () => {
    const world = await replicators("multi_region", ["eu", "us"]);
    const manual = { NORNICDB_CLUSTER_CONFLICT_STRATEGY: "manual" };
    let [eu, us] = await world.startAll(["eu", "us"], manual);
    expect(eu.replicator).toBeInstanceOf(library.MultiRegionReplicator);
    expect(await eu.replicator.members()).toMatchObject([{ id: "eu", role: "leader" }]);
    await us.replicator.shutdown();
    await eu.replicator.apply(put("n", { name: "eu" }));
    await eu.replicator.shutdown();
    us = await world.start("us", manual);
    await untilServing([us]);
    await us.replicator.apply(put("n", { name: "us" }));
    eu = await world.start("eu", manual);

    const open = async (node: typeof eu) => (await node.replicator.listConflicts()).conflicts;
    for (const node of [eu, us]) await expect.poll(() => open(node), WAIT).toHaveLength(1);
    const [{ id, losers }] = (await open(eu)) as [api.RegionConflict];
    const [loser] = losers as [api.ConflictSide];
    await expect(eu.replicator.resolveConflict(id, {} as never)).rejects.toMatchObject({
      code: "INVALID",
      details: { field: "choice" },
    });
    const events: api.ConflictEvent[] = [];
    us.replicator.onConflict((event) => events.push(event));
    const once = { requestId: "resolution" };
    await eu.replicator.resolveConflict(id, { keep: "loser" }, once);
    const retry = await eu.replicator.resolveConflict(id, { keep: "loser", ...loser }, once);
    expect(retry.replayed).toBe(true);
    await expect
      .poll(() => events.filter(({ kind }) => kind === "conflict_ended"), WAIT)
      .toMatchObject([{ id, how: "resolved" }]);
    await expect.poll(() => nameOf(us, "n"), WAIT).toBe(loser.origin);
    await expect.poll(() => open(us), WAIT).toEqual([]);
    expect(await eu.replicator.listConflicts({ state: "ended" })).toMatchObject({
      conflicts: [{ id, how: "resolved" }],
      next: null,
    });

    const stateOfUs = async () => (await eu.replicator.regions())[0]?.state;
    await expect.poll(() => eu.replicator.regions(), WAIT).toMatchObject([{ lagEntries: 0 }]);
    await eu.replicator.giveUpRegion("us");
    await expect.poll(stateOfUs, WAIT).toBe("given_up");
    await eu.replicator.readmitRegion("us");
    await expect.poll(stateOfUs, WAIT).toBe("streaming");
    expect(await eu.replicator.promoteRegion()).toMatchObject({ promoted: "eu", was: null });
    await expect(eu.replicator.adoptRegion()).rejects.toMatchObject({ code: "CONFLICT" });
  });
});
