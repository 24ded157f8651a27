import { expect } from "vitest";
import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.ts";
import type { FormatInfo } from "../../../pkg/replication/ports/index.ts";
import { DEFINED_KIND } from "../../../pkg/wiring/kinds/defined.ts";
import { SQLITE_KIND } from "../../../pkg/wiring/kinds/sqlite.ts";
import type { Guarantee } from "../harness/guarantee.ts";

export const formatLevel: readonly Guarantee[] = [
  {
    title:
      "the first write has the newest format level, after a restart and with another region missing",
    setup: { isUnstarted: true },
    async run(cluster) {
      const { members } = cluster;
      for (const _start of [1, 2]) {
        await Promise.all(members.map((node) => node.stop()));
        await Promise.all(members.map((node) => node.start()));
        await Promise.all(members.map(({ handle }) => handle.ready({ timeoutMs: 60_000 })));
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
