/** The graph's descriptor. Every application loads this file, so it imports the database lazily. */

import { once } from "../../base/index.ts";
import { isActiveActive } from "../../config/config.ts";
import type { Config } from "../../config/index.ts";
import { STORED_GRAPH } from "../../data-dir/stored-kinds.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { LevelProtection } from "../../replication/history/health.ts";
import type { StateMachine } from "../../replication/ports/index.ts";
import { threadProgram } from "../../runtime/node/threads.ts";
import type { ConflictReads } from "../../storage/index.ts";
import { NO_SNAPSHOT_FILES, type StateKind } from "../../wiring/kinds/state-kind.ts";

const PROTECTIONS: readonly LevelProtection[] = [
  {
    level: 15,
    modes: ["multi_region"],
    text: "manual resolution: under conflict_strategy manual, an assignment or another resolution can end a conflict",
  },
];

export const GRAPH_KIND = {
  ...STORED_GRAPH,
  unsupported: {
    skipEntry: "its entries run no application code",
    snapshotSettings: NO_SNAPSHOT_FILES,
  },
  runsUserCode: false,
  canBePreloaded: true,
  hasIncrementalDigest: true,
  bulkLogBytesMax: 16 * 1024 * 1024,
  protections: PROTECTIONS,
  commandRules: {
    url: () => threadProgram("graph-command-rules", import.meta.url),
    load: once(() => import("./graph-command-rules.ts")),
  },
  checkConfig,
  regionDeps: (machine) => ({
    conflictStore: listsConflicts(machine) ? machine : undefined,
    async encodeResolution(id, choice) {
      const { encodeResolution } = await import("../../storage/crdt/codec/region-commands.ts");
      return encodeResolution(id, choice, (await machine.format?.())?.level ?? 0);
    },
  }),
  openAdminService: async (deps) => (await import("./admin-service.ts")).openService(deps),
  offline: () => import("./stopped-graph.ts"),
} satisfies StateKind;

function listsConflicts(machine: StateMachine): machine is StateMachine & ConflictReads {
  return "conflicts" in machine && "endedConflicts" in machine;
}

function checkConfig({ mode, region, backup }: Config, storage: StateMachine): void {
  if (isActiveActive({ mode, region }) && storage.regions === undefined) {
    const hint = "use openReplicator, or open the storage with openRegionStorage";
    const message = "this storage does not support multi-region replication";
    throw new ReplicationError("INVALID", message, { field: "storage", hint });
  }
  if (backup.url !== null && !("path" in storage && "committed" in storage)) {
    throw new ReplicationError("INVALID", "continuous backup of a graph needs its SQLite store", {
      field: "NORNICDB_BACKUP_URL",
      hint: "use openSqliteStorage, or unset it",
    });
  }
  if (backup.restoreIfEmpty === true) {
    throw new ReplicationError("INVALID", "a store that is already open cannot be restored", {
      field: "NORNICDB_BACKUP_RESTORE_IF_EMPTY",
      hint: "use openReplicator or openGraph, or unset it",
    });
  }
}
