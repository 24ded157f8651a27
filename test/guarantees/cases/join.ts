import { expect } from "vitest";
import { storedKind } from "../../../pkg/data-dir/stored-kinds.ts";
import type { Driver } from "../drivers/driver.ts";
import { otherKinds } from "../drivers/index.ts";
import type { Cluster } from "../harness/cluster.ts";
import {
  type Guarantee,
  RAFT_MODES,
  REPLICATED_MODES,
  SINGLE_THREAD,
} from "../harness/guarantee.ts";
import type { TestNode } from "../harness/node.ts";
import { compactLogs, raftSettings, writeOnce } from "../harness/steps.ts";

/** An empty node that asks to join a Raft group, or replaces a pair's standby. */
async function applicant(cluster: Cluster, driver: Driver, member: TestNode): Promise<TestNode> {
  const { NORNICDB_DATA_DIR: _data, NORNICDB_CLUSTER_DATA_DIR: _log, ...env } = member.env;
  if (cluster.mode === "ha_standby")
    return cluster.newNode({ ...env, NORNICDB_CLUSTER_HA_ROLE: "standby" }, driver);
  const hasPrimary = cluster.layout === "primary_region";
  const mode = driver.kind.unsupported.multi_region && !hasPrimary ? "raft" : cluster.mode;
  const { NORNICDB_CLUSTER_REMOTE_REGIONS = "", NORNICDB_CLUSTER_BIND_ADDR = "" } = env;
  const settings = {
    ...(await raftSettings({ mode })),
    ...(mode === "multi_region" && { NORNICDB_CLUSTER_REMOTE_REGIONS }),
    ...(hasPrimary && { NORNICDB_CLUSTER_PRIMARY_REGION: "eu" }),
    NORNICDB_CLUSTER_RAFT_JOIN: NORNICDB_CLUSTER_BIND_ADDR,
  };
  return cluster.newNode(settings, driver);
}

export const join: readonly Guarantee[] = [
  {
    title: "an empty node joins from a snapshot, can lead, and can be removed",
    setup: SINGLE_THREAD,
    modes: RAFT_MODES,
    async run(cluster) {
      const { driver, leader, follower, members } = cluster;
      const retry = await writeOnce(cluster, leader);
      await compactLogs(cluster);
      const node = await applicant(cluster, driver, follower);
      members.push(node);
      await cluster.converge();
      await leader.replicator.transferLeadership({ target: node.id });
      await retry(node);
      await cluster.put(follower);
      expect(cluster.leader.id).toBe(node.id);
      await node.replicator.removeMember(node.id);
      members.pop();
    },
  },
  {
    title: "a node of another kind of state is refused, and receives nothing",
    setup: SINGLE_THREAD,
    modes: REPLICATED_MODES,
    async run(cluster) {
      const { driver, leader, follower, members } = cluster;
      await cluster.put(leader);
      if (cluster.mode === "ha_standby") await follower.stop();
      for (const other of otherKinds(driver)) {
        const node = await applicant(cluster, other, follower);
        await node.start();
        const reason = async () => (await node.handle.health()).reason;
        await expect.poll(reason).toContain(`holds ${storedKind(other.kind.name).description}`);
        expect(await node.handle.health()).toMatchObject({ healthy: false, lastIndex: 0 });
        expect((await leader.handle.health()).peers).toHaveLength(members.length - 1);
        await node.stop();
      }
    },
  },
];
