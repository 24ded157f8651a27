import { afterEach, describe, expect, it, vi } from "vitest";
import { ReplicationNode } from "../../../pkg/replication/driver/node.ts";
import { HaMode } from "../../../pkg/replication/ha-standby/mode.ts";
import { RaftPeers } from "../../../pkg/replication/raft/peers.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { seededRandom } from "../../support/index.ts";
import { Deployment, type Member } from "../slowness/deployment.ts";
import type { Layout } from "../slowness/layout.ts";
import { simulate } from "../slowness/run.ts";

const PAIR: Layout = {
  mode: "ha_standby",
  groups: [["a", "b"]],
  arbiter: "witness",
  syncMode: "semi_sync",
};
const RAFT: Layout = { mode: "raft", groups: [["a", "b", "c"]] };
const REGIONS: Layout = { mode: "multi_region", groups: [["eu1", "eu2"], ["us1"]] };

const write = ({ replicator }: Member) =>
  replicator.apply(encodeOperations([{ op: "put_node", id: "a" }]));

afterEach(() => void vi.restoreAllMocks());

/** Runs `play` on an idle cluster whose links have no delay. */
async function withCluster(
  layout: Layout,
  play: (leader: Member, follower: Member, deployment: Deployment) => Promise<void>,
): Promise<void> {
  const deployment = new Deployment(layout, seededRandom("read-barriers"));
  deployment.network.setAll({ delayMsMin: 0, delayMsMax: 0 });
  const { violations } = await simulate(deployment, async () => {
    for (const host of deployment.hosts) await host.start();
    await deployment.sleep(4_000);
    const leader = deployment.members.find(({ isLeader }) => isLeader)!;
    await write(leader);
    await deployment.sleep(300);
    await play(leader, deployment.members.find(({ isLeader }) => !isLeader)!, deployment);
  });
  expect(violations).toEqual([]);
}

describe.each([RAFT, PAIR, REGIONS])("read barriers in $mode", (layout) => {
  it("DR-18 the leader reads beside a write, and any node at ONE, without a message to the node", () =>
    withCluster(layout, async (leader, follower, deployment) => {
      const before = await leader.replicator.read("LEADER");
      const local = await follower.replicator.read("ONE");
      const barriers = vi.spyOn(ReplicationNode.prototype, "read");
      expect(await follower.replicator.read("ONE")).toEqual(local);
      for (const { disk } of deployment.members) disk.syncDelayMs = 3;
      const written = write(leader);
      await deployment.sleep(1);
      for (const level of [undefined, "ONE", "LEADER"] as const)
        expect(await leader.replicator.read(level)).toEqual(before);
      const { index } = await written;
      expect((await leader.replicator.read("LEADER")).index).toBe(index);
      expect(barriers.mock.calls.map(([, { level }]) => level).join()).toBe("");
      const own = await write(follower);
      expect((await follower.replicator.read()).index).toBeGreaterThanOrEqual(own.index);
    }));

  it("DR-18 a follower's reads share one round trip, but none that has begun", () =>
    withCluster(layout, async (leader, { replicator, name }, deployment) => {
      const barriers = vi.spyOn(ReplicationNode.prototype, "read");
      const messages = vi.spyOn(RaftPeers.prototype, "send");
      const aborted = replicator.read("LEADER", { signal: AbortSignal.abort() });
      const reads = Array.from({ length: 64 }, (_, n) =>
        replicator.read("LEADER", { key: `n:${n}` }),
      );
      await Promise.all([...reads, expect(aborted).rejects.toThrow("stopped waiting")]);
      expect(barriers).toHaveBeenCalledTimes(1);
      if (layout !== PAIR)
        expect(messages.mock.calls.map(([, { kind }]) => kind)).toEqual([
          "read_index",
          "read_index_response",
        ]);
      deployment.network.setLink(leader.name, name, { delayMsMin: 10, delayMsMax: 10 });
      const early = replicator.read("LEADER");
      await deployment.sleep(1);
      await Promise.all([early, replicator.read("LEADER")]);
      expect(barriers).toHaveBeenCalledTimes(3);
    }));
});

it("DR-18 a primary that is cut off lends no lease beyond its authority", () =>
  withCluster(PAIR, async ({ name, replicator }, _standby, deployment) => {
    const isReadable = vi.spyOn(HaMode.prototype, "isReadable");
    await replicator.read("LEADER");
    const mode = isReadable.mock.contexts[0] as HaMode;
    deployment.network.reject(
      name,
      deployment.hosts.map((host) => host.name),
    );
    const outcomes = new Set<string>();
    for (let step = 0; step < 100; step += 1) {
      // A read advances the node's clock.
      replicator.read("QUORUM").catch(() => {});
      await deployment.sleep(0);
      const lends = mode.isReadable(20);
      await deployment.sleep(19);
      const confirmed = replicator.read("QUORUM", { timeoutMs: 1 });
      outcomes.add(
        `${lends} ${await confirmed.then(
          () => "served",
          () => "refused",
        )}`,
      );
    }
    expect(outcomes).toContain("true served");
    expect(outcomes).toContain("false refused");
    expect(outcomes).not.toContain("true refused");
  }));
