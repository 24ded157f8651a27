import { expect, it, onTestFinished, vi } from "vitest";
import { HaMode } from "../../../pkg/replication/ha-standby/mode.ts";
import { ReleaseCluster, set, store } from "../../support/release-cluster.ts";

const SETTINGS = {
  NORNICDB_CLUSTER_HA_SYNC_MODE: "async",
  NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "1",
  NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: "0",
};

it.each([
  ["has lost its writes", true],
  ["has all of its writes", false],
])(
  "HA-15 LW-4 a node rejoins a primary that %s, and both logs are compacted",
  async (_, isLost) => {
    // Without this, a log keeps 250,000 unreplicated entries.
    const holds = vi.spyOn(HaMode.prototype, "logHolds").mockReturnValue([]);
    onTestFinished(() => holds.mockRestore());
    const cluster = await ReleaseCluster.of("ha_standby", store, SETTINGS);
    const [former, successor] = [cluster.leader(), cluster.followers()[0]];
    const write = async (name: string, count: number): Promise<void> => {
      for (let at = 0; at < count; at += 1) {
        await cluster.run(cluster.node(name).apply(set(`${name}${at}`)));
        await cluster.time.advance(1_100);
      }
    };
    await write(former, 1);
    await cluster.time.advance(6_000);
    if (isLost) await cluster.stop(successor);
    await write(former, 4);
    await cluster.stop(former);
    if (isLost) await cluster.start(successor, store);
    await cluster.time.advance(15_000);
    if (isLost) {
      const { replicator } = cluster.node(successor);
      await cluster.run(replicator.order("promote", { force: true, others_stopped: true }));
    }
    await cluster.settle();
    await write(successor, 12);
    await cluster.start(former, store);
    await cluster.time.advance(10_000);

    expect(cluster.events("info").concat(cluster.events("warn"))).toContain("salvaged");
    const files = [...cluster.host(former).disk.snapshotFiles().keys()];
    expect(files.filter((path) => /salvage\/state-.*snapshot$/.test(path))).toHaveLength(+isLost);
  },
);
