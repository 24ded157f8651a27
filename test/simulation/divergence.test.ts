import { describe, expect, it } from "vitest";
import type { RaftReplicator } from "../../pkg/api/index.ts";
import { MachineCluster } from "../support/machine-cluster.ts";

const ROUND_MS = 35_000;

/** Every replica stores another value for the command `draw`. */
async function diverged(mode: "raft" | "ha_standby") {
  let draws = 0;
  const definition = {
    initial: () => [] as string[],
    apply: (state: string[], command: string) =>
      state.push(command === "draw" ? `drawn ${++draws}` : command),
  };
  const cluster = await MachineCluster.start(definition, mode);
  await cluster.run(cluster.leader.node.apply("draw"));
  const admin = () => cluster.follower.node.replicator as RaftReplicator;
  await cluster.time.advance(ROUND_MS);
  const all = <T>(read: (node: typeof cluster.leader.node) => Promise<T>) =>
    cluster.run(Promise.all(cluster.members.map(({ node }) => read(node))));
  return {
    cluster,
    keep: (id: string) => cluster.run(admin().keepReplica(id)),
    healths: () => all((node) => node.replicator.health()),
    states: () => all((node) => node.read((state) => state.join(), { level: "QUORUM" })),
  };
}

describe.each(["raft", "ha_standby"] as const)("%s", (mode) => {
  it.each(["leader", "follower"] as const)(
    "VF-22 keeps the %s's state, and the writes that arrive meanwhile",
    async (role) => {
      const { cluster, keep, healths, states } = await diverged(mode);
      const before = await states();
      expect(new Set(before).size).toBe(cluster.members.length);
      for (const health of await healths())
        expect(health).toMatchObject({
          state: "ready",
          healthy: false,
          reason: expect.stringContaining("verify --keep"),
        });
      const kept = cluster[role];
      const pause = () => new Promise<void>((resolve) => kept.clock.after(100, resolve));
      const write = (): Promise<unknown> =>
        pause().then(() => kept.node.apply("later", { requestId: "r" }).catch(write));
      const writing = write();
      const { result, replaced } = await keep(kept.name);
      await cluster.run(writing);
      await cluster.time.advance(1_000);
      expect([result, ...[...replaced].sort()]).toEqual([
        "equal",
        ...cluster.members.filter((one) => one !== kept).map(({ name }) => name),
      ]);
      for (const { healthy, divergence, nodeId, setAside } of await healths())
        expect([healthy, divergence, setAside?.items]).toEqual([
          true,
          undefined,
          nodeId === kept.name ? 0 : 1,
        ]);
      const expected = new Set([`${before[cluster.members.indexOf(kept)]},later`]);
      expect(new Set(await states())).toEqual(expected);

      // A replay of the log would draw again.
      await cluster.open(...[...cluster.members].map((member) => cluster.kill(member)));
      await cluster.time.advance(2 * ROUND_MS);
      expect(new Set(await states())).toEqual(expected);
    },
  );
});

it("VF-21 reports a diverged replica until it is found equal", async () => {
  const { cluster, keep, healths } = await diverged("raft");
  const listed = async () => (await healths()).map(({ divergence }) => divergence?.nodes.join());
  expect(new Set(await listed())).toEqual(
    new Set([cluster.members.map(({ name }) => name).join()]),
  );
  const absent = cluster.kill(cluster.follower);
  await expect(keep("stranger")).rejects.toMatchObject({ code: "NOT_FOUND" });
  await expect(keep(absent)).rejects.toThrow("nothing was replaced");
  expect(await keep(cluster.leader.name)).toMatchObject({ result: "unknown" });
  await cluster.time.advance(2 * ROUND_MS);
  expect(await listed()).toEqual([absent, absent]);
  await cluster.open(absent);
  expect(await keep(cluster.leader.name)).toMatchObject({ result: "equal" });
  await cluster.time.advance(1_000);
  expect(await listed()).toEqual([undefined, undefined, undefined]);
});
