import { describe, expect, it } from "vitest";
import { needsAttention } from "../../pkg/replication/health/verdict.ts";
import {
  type Release,
  ReleaseCluster,
  type Store,
  set,
  store,
} from "../support/release-cluster.ts";

const SETTINGS = { NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: "0" };
const keys = ({ values }: Readonly<Store>): string => [...values.keys()].sort().join("");

const inserting: Release = {
  ...store,
  apply(state, command, context) {
    if (command.op === "throw") throw new Error("a bug");
    if (state.values.has(command.key)) context.reject("CONFLICT", "the key exists");
    return store.apply(state, command, context);
  },
};

describe.each(["raft", "ha_standby"] as const)("%s", (mode) => {
  /** The replicas hold `k`, which is verified, and `l`, which is not. */
  async function start(release: Release = inserting) {
    const cluster = await ReleaseCluster.of(mode, release, SETTINGS);
    await cluster.apply(set("k"));
    await cluster.verify();
    await cluster.apply(set("l"));
    await cluster.settle();
    const each = <T>(call: (name: string) => Promise<T>) =>
      cluster.run(Promise.all(cluster.names.map(call)));
    return {
      cluster,
      leader: cluster.leader(),
      corrupt: (name: string) =>
        cluster.run(cluster.node(name).read(({ values }) => values.delete("k"))),
      snapshot: () => each((name) => cluster.node(name).replicator.compact()),
      healths: async () => {
        await cluster.settle();
        return each((name) => cluster.node(name).replicator.health());
      },
    };
  }

  it.each(["leader", "follower"])(
    "VF-25 an older snapshot exposes a corrupt %s, although the newest one has the corruption",
    async (role) => {
      const { cluster, leader, corrupt, snapshot, healths } = await start();
      await snapshot();
      await cluster.verify();
      await expect(cluster.apply({ ...set("x"), op: "throw" })).rejects.toThrow("a bug");
      await cluster.settle();
      await corrupt(role === "leader" ? leader : cluster.followers()[0]);
      await cluster.apply(set("m"));
      await snapshot();
      await cluster.verify();
      expect(await cluster.read(keys)).toEqual(cluster.each("klm"));
      for (const { problems } of await healths())
        expect(problems.filter(needsAttention)).toEqual([]);
    },
  );

  it("DR-52 the leader reports a member that has diverged twice, and prefers another", async () => {
    const { cluster, leader, corrupt } = await start();
    const [victim] = cluster.followers();
    for (const _time of [1, 2]) {
      await corrupt(victim);
      await cluster.verify();
    }
    await cluster.settle();
    const cause = expect.stringMatching(`^${victim} is not ready: .*changed outside apply`);
    const { faultTolerance, problems } = await cluster.health(leader);
    expect(faultTolerance?.now).toBe("no loss of a node");
    expect(problems.filter(needsAttention)).toMatchObject([
      { code: "member_unready", severity: "error", subject: victim, cause },
    ]);
    if (mode === "raft") {
      await cluster.deploy([leader], inserting, "close");
      expect(cluster.leader()).not.toBe(victim);
    }
    await cluster.deploy([victim], inserting, "close");
    await cluster.settle();
    expect((await cluster.health(cluster.leader())).problems.filter(needsAttention)).toEqual([]);
  });

  it("VF-25 a snapshot at the index of the last comparison proves nothing", async () => {
    const { cluster, leader, corrupt, snapshot } = await start();
    await cluster.verify();
    await cluster.settle();
    await corrupt(leader);
    await snapshot();
    await cluster.verify();
    const contents = await cluster.read(keys);
    expect(contents.filter((_, at) => cluster.names[at] !== leader)).not.toContain("l");
  });

  it("VF-25 a write that only the corrupt leader accepted is left to an operator", async () => {
    const { cluster, leader, corrupt, healths } = await start();
    await corrupt(leader);
    await cluster.apply(set("k", "second"));
    expect(await cluster.verify()).toMatchObject({ result: "different" });
    expect(await cluster.read(({ values }) => values.get("k"))).toEqual(
      cluster.names.map((name) => (name === leader ? "second" : "v")),
    );
    for (const health of await healths())
      expect(health).toMatchObject({ state: "ready", divergence: { nodes: [leader] } });
  });

  it("VF-25 a corrupt follower that rejects a write is repaired, and its release is not blamed", async () => {
    const { cluster, healths } = await start();
    const follower = cluster.node(cluster.followers()[0]);
    await cluster.run(follower.read(({ values }) => values.set("m", "stray")));
    await cluster.apply(set("m"));
    await cluster.verify();
    expect(await cluster.read(({ values }) => values.get("m"))).toEqual(cluster.each("v"));
    for (const { problems } of await healths()) expect(problems.filter(needsAttention)).toEqual([]);
  });
});
