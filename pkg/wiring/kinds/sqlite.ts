import { sqliteFile } from "../../data-dir/layout.ts";
import { STORED_SQLITE } from "../../data-dir/stored-kinds.ts";
import { threadProgram } from "../../runtime/node/threads.ts";
import { NO_CONFLICT_RESOLUTION, NO_SNAPSHOT_FILES, type StateKind } from "./state-kind.ts";

/** The SQLite file of `openSqlite`. */
export const SQLITE_KIND: StateKind = {
  ...STORED_SQLITE,
  unsupported: {
    multi_region: NO_CONFLICT_RESOLUTION,
    snapshotSettings: NO_SNAPSHOT_FILES,
    salvageReplay:
      "a statement may contain a rowid that the new primary has since assigned to another row, so the writes are offered as a script",
  },
  runsUserCode: true,
  replayLevel: 9,
  canBePreloaded: false,
  hasIncrementalDigest: false,
  servesHrana: true,
  commandRules: {
    url: () => threadProgram("sqlite-command-rules", import.meta.url),
    load: () => import("../../sqlite/replica/sqlite-command-rules.ts"),
  },
  async offline() {
    const { stoppedReplica } = await import("../../sqlite/replica/stopped-replica.ts");
    return {
      withState: (node, use) => use({ ...stoppedReplica(sqliteFile(node)), unit: "tables" }),
    };
  },
};
