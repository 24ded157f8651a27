/**
 * WI-21: the table of a node's files. Anything else in its directories belongs to the operator,
 * and no command moves or deletes it.
 */

import { join, sep } from "node:path";
import { HISTORY_FILE } from "../replication/history/history-file.ts";
import { OUTCOMES_DIRECTORY } from "../replication/outcomes/outcome-files.ts";
import {
  entriesOf,
  REJOIN_REQUEST,
  SET_ASIDE_DIRECTORY,
  SET_ASIDE_LOCATIONS,
} from "../replication/set-aside/inventory.ts";
import { APPLY_DIRECTORY } from "../replication/skip/skip-list.ts";
import type { FileSystem } from "../runtime/index.ts";
import { type DataDirectories, FILES, PENDING_RESTORE } from "./layout.ts";
import {
  type FilePattern,
  STORED_DEFINED,
  STORED_GRAPH,
  type StoredKind,
  storedKind,
} from "./stored-kinds.ts";

type Root = keyof DataDirectories;
type Replacement = "rejoin" | "restore";

export const ROOTS: readonly Root[] = ["dataDir", "replicationDir"];

interface FileGroup {
  /** The operations that move these files aside with the old data. */
  readonly movedBy: readonly Replacement[];
  readonly dataDir?: readonly FilePattern[];
  readonly replicationDir: readonly FilePattern[];
}

const table = (stateFiles: readonly FilePattern[]): readonly FileGroup[] => [
  // The state, its log, and every record that refers to a position in that log.
  {
    movedBy: ["rejoin", "restore"],
    dataDir: stateFiles,
    replicationDir: [
      FILES.wal,
      HISTORY_FILE,
      "members.json",
      FILES.modifiedAt,
      "backup-complete.json",
      "backup-takeover.json",
      FILES.restoredFrom,
      FILES.restoreDeferred,
      ...Object.values(PENDING_RESTORE),
      "incoming",
      "installing.json",
      OUTCOMES_DIRECTORY,
      APPLY_DIRECTORY,
    ],
  },
  // Salvaged writes can still be replayed into the data that replaces this node's.
  { movedBy: [], replicationDir: ["salvage"] },
  // A rejoin applies only to the data for which it was requested.
  { movedBy: ["restore"], replicationDir: [REJOIN_REQUEST, FILES.rejoining] },
  // Both operations copy the identity, and replace it last. The others describe the node.
  {
    movedBy: [],
    replicationDir: [
      FILES.identity,
      "failovers.jsonl",
      "failover-pause.json",
      "promise.json",
      FILES.backupVolume,
      "backup-encrypted.json",
      "verification",
    ],
  },
  // Set-aside data, which only an operator deletes.
  {
    movedBy: [],
    dataDir: [SET_ASIDE_DIRECTORY, ...SET_ASIDE_LOCATIONS, FILES.replicatedFiles],
    replicationDir: [SET_ASIDE_DIRECTORY, ...SET_ASIDE_LOCATIONS],
  },
  // Locks, and temporary files that their owner removes.
  {
    movedBy: [],
    dataDir: [
      { directory: ".", names: /^(LOCK|graph\.db\.(lock|probe|restoring|snapshot-\d+))\b/ },
      { directory: "sqlite", names: /^temporary-/ },
      "snapshots/snapshot.tmp",
      FILES.local,
      FILES.startFailure,
      FILES.restoreStage,
      FILES.revertStage,
      FILES.doctorSnapshot,
      FILES.restoringAtStart,
    ],
    replicationDir: [{ directory: ".", names: /\.tmp$/ }],
  },
];

/**
 * The state's files according to a directory's identity. The graph's are always among them,
 * because an application's own state machine may wrap its store.
 */
export function recordedFiles(identity: {
  readonly state?: string | undefined;
  readonly stateFiles?: readonly string[] | undefined;
}): readonly FilePattern[] {
  // The releases that recorded no kind had only one more with files.
  const { state = STORED_DEFINED.name, stateFiles = [] } = identity;
  return [...STORED_GRAPH.files, ...storedKind(state).files, ...stateFiles];
}

export function filesMovedBy(
  operation: Replacement,
  root: Root,
  stateFiles: readonly FilePattern[],
): readonly FilePattern[] {
  const groups = table(stateFiles).filter(({ movedBy }) => movedBy.includes(operation));
  return groups.flatMap((group) => group[root] ?? []);
}

/** The existing files and directories that match, relative to `parent`. */
export function findFiles(
  fileSystem: FileSystem,
  parent: string,
  patterns: readonly FilePattern[],
): string[] {
  const found = patterns.flatMap((pattern) => {
    if (typeof pattern === "string") return fileSystem.exists(join(parent, pattern)) ? pattern : [];
    const { directory, names } = pattern;
    const entries = entriesOf(fileSystem, join(parent, directory)) ?? [];
    return entries.filter((name) => names.test(name)).map((name) => join(directory, name));
  });
  return [...new Set(found)];
}

/** @param path - relative to the root */
export function isNodeFile(
  root: Root,
  path: string,
  { files }: Pick<StoredKind, "files">,
): boolean {
  const parts = path.split(sep);
  const matches = (pattern: FilePattern): boolean => {
    if (typeof pattern === "string") return (path + sep).startsWith(join(pattern, sep));
    const [directory, name = ""] = pattern.directory === "." ? [".", ...parts] : parts;
    return directory === pattern.directory && pattern.names.test(name);
  };
  return table(files).some((group) => group[root]?.some(matches));
}
