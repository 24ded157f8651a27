import type { Config } from "../config/index.js";
import { IDENTITY_FILE, readIdentity, type StateKind } from "../data-dir/identity.js";
import { databaseFile, walDirectory } from "../data-dir/layout.js";
import { REGION_COMMAND } from "../replication/command.js";
import { decodeEnvelope } from "../replication/command-envelope.js";
import { ReplicationError } from "../replication/errors.js";
import type { FileSystem } from "../runtime/index.js";
import { JSON_COMMAND } from "../state-machine/machine-state.js";
import { SNAPSHOT_NAME } from "../state-machine/snapshot-store.js";
import { readLog } from "../wal/read-log.js";

export const STATE_NAMES: Readonly<Record<StateKind, string>> = {
  graph: "a graph",
  defined: "a state machine of defineStateMachine",
  custom: "an application's own state machine",
  sqlite: "a database of openSqlite",
};

const COMMANDS_SAMPLED = 100;

/**
 * Refuses a data directory that belongs to another kind of state machine, which would misread the
 * log and add its own entries. Call before the state machine creates any file.
 * @throws ReplicationError `INVALID`
 */
export function checkStateKind(config: Config, wanted: StateKind, fileSystem: FileSystem): void {
  const path = `${config.cluster.dataDir}/${IDENTITY_FILE}`;
  if (!fileSystem.exists(path)) return;
  const found = readIdentity(fileSystem, path).state ?? inferKind(config, wanted, fileSystem);
  if (found === wanted || isWrappedGraph(config, wanted, found, fileSystem)) return;
  throw new ReplicationError(
    "INVALID",
    `${config.dataDir} holds ${STATE_NAMES[found]}, not ${STATE_NAMES[wanted]}; its data is unchanged`,
    { field: "NORNICDB_DATA_DIR", hint: "choose another directory" },
  );
}

/** Releases before 0.4.0 did not record the kind. Without evidence of another, it is `wanted`. */
function inferKind(config: Config, wanted: StateKind, fileSystem: FileSystem): StateKind {
  const hasGraph = fileSystem.exists(databaseFile(config));
  if (hasGraph && wanted === "graph") return wanted;
  const snapshots = `${config.dataDir}/snapshots`;
  const names = fileSystem.exists(snapshots) ? fileSystem.list(snapshots) : undefined;
  if (names?.some((name) => SNAPSHOT_NAME.test(name))) return "defined";
  if (wanted === "custom" && !hasGraph) return wanted;
  const types = commandTypes(config, fileSystem);
  if (types.length === 0) return hasGraph ? "graph" : wanted;
  if (types.some(isGraphCommand)) return "graph";
  const mayBeDefined = wanted === "defined" || (wanted === "graph" && names !== undefined);
  return mayBeDefined && types.every((type) => type === JSON_COMMAND) ? "defined" : "custom";
}

/** An application may add its own `StateMachine` around the graph's storage, or remove it again. */
function isWrappedGraph(
  config: Config,
  wanted: StateKind,
  found: StateKind,
  fileSystem: FileSystem,
): boolean {
  const file = databaseFile(config);
  if ([wanted, found].some((kind) => kind === "defined" || kind === "sqlite")) return false;
  if (!fileSystem.exists(file)) return false;
  if (wanted === "graph") return commandTypes(config, fileSystem).some(isGraphCommand);
  // A wrapper has opened the storage by now, which holds this lock.
  try {
    fileSystem.lock(`${file}.lock`).release();
    return false;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ELOCKED") return true;
    throw error;
  }
}

const isGraphCommand = (type: number): boolean => type < JSON_COMMAND || type === REGION_COMMAND;

/** The types of the first commands in the log. */
function commandTypes(config: Config, fileSystem: FileSystem): readonly number[] {
  const directory = walDirectory({ replicationDir: config.cluster.dataDir });
  try {
    for (const batch of readLog({ directory, fileSystem }).batchesAfter(0)) {
      const commands = batch.filter(({ kind }) => kind === "command").slice(0, COMMANDS_SAMPLED);
      if (commands.length > 0)
        return commands.map(({ payload }) => Number(decodeEnvelope(payload).type));
    }
  } catch {
    // Startup reports an unreadable log, with its remedy.
  }
  return [];
}
