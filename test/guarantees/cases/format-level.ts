import { expect } from "vitest";
import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.js";
import type { FormatInfo } from "../../../pkg/replication/ports/index.js";
import { DEFINED_KIND } from "../../../pkg/wiring/kinds/defined.js";
import { SQLITE_KIND } from "../../../pkg/wiring/kinds/sqlite.js";
import type { Guarantee } from "../harness/guarantee.js";

export const formatLevel: readonly Guarantee[] = [
  {
    title: "the first write has the newest format level, after a restart and with a node missing",
    setup: { isUnstarted: true },
    async run(cluster) {
      const { mode, members } = cluster;
      // A region needs all its members, and lacks the other region instead.
      const early = mode === "raft" ? members.slice(0, 2) : members;
      const settings = mode === "raft" ? { NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true" } : undefined;
      for (const _start of [1, 2]) {
        await Promise.all(early.map((node) => node.stop()));
        await Promise.all(early.map((node) => node.start(settings)));
        await Promise.all(early.map(({ handle }) => handle.ready({ timeoutMs: 60_000 })));
      }
      await expect.poll(() => cluster.leaders.length).toBe(1);
      const { leader, follower } = cluster;
      expect((await leader.handle.health()).history?.inactive).toEqual([]);
      await cluster.put(follower);
      const status = leader.replicator.order("upgrade status", { brief: true });
      if (
        ![GRAPH_KIND, DEFINED_KIND, SQLITE_KIND].some(
          ({ name }) => name === cluster.driver.kind.name,
        )
      ) {
        await expect(status).rejects.toThrow("has no format levels");
        return;
      }
      const { level, newest } = (await status) as unknown as FormatInfo;
      expect(level).toBe(newest);
    },
  },
];
