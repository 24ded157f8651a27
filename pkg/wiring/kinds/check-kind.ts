import { isActiveActive, withPrimaryRegion } from "../../config/config.ts";
import type { Config } from "../../config/index.ts";
import { IDENTITY_FILE, readIdentity } from "../../data-dir/identity.ts";
import { databaseFile, snapshotDirectory, walDirectory } from "../../data-dir/layout.ts";
import { storedKind } from "../../data-dir/stored-kinds.ts";
import { REGION_COMMAND } from "../../replication/command.ts";
import { decodeEnvelope } from "../../replication/command-envelope.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { FileSystem } from "../../runtime/index.ts";
import { JSON_COMMAND } from "../../state-machine/machine-state.ts";
import { SNAPSHOT_NAME } from "../../state-machine/snapshot-store.ts";
import { readLog } from "../../wal/read-log.ts";
import type { StateKind } from "./state-kind.ts";

const COMMANDS_SAMPLED = 100;

/**
 * Returns the configuration with which a kind runs. The launcher cannot know the kind of a program,
 * so it names a primary region in a variable that applies only to the kinds that need one.
 * @throws ReplicationError `INVALID` if the kind needs a primary region and has none
 */
export function configForKind({ description, unsupported }: StateKind, config: Config): Config {
  if (!isActiveActive(config) || unsupported.multi_region === undefined) return config;
  const primary = process.env.NORNIC_LAUNCHER_PRIMARY_REGION;
  if (primary && config.region.mode === "async") return withPrimaryRegion(config, primary);
  const field = "NORNICDB_CLUSTER_PRIMARY_REGION";
  const message = `${description} does not support multi_region without cluster.primary_region: ${unsupported.multi_region}`;
  const hint = `set ${field} on every node to the region that commits the writes`;
  throw new ReplicationError("INVALID", message, { field, hint });
}

/**
 * Refuses a data directory that belongs to another kind of state machine, which would misread the
 * log and add its own entries. Call before the state machine creates any file.
 * @throws ReplicationError `INVALID`
 */
export function checkStateKind(config: Config, kind: StateKind, fileSystem: FileSystem): void {
  const found = foreignKind(config, kind, fileSystem);
  if (found === undefined) return;
  throw new ReplicationError(
    "INVALID",
    `${config.dataDir} holds ${storedKind(found).description}, not ${kind.description}; its data is unchanged`,
    { field: "NORNICDB_DATA_DIR", hint: "choose another directory" },
  );
}

/** The name of the kind that a node announces to its peers. */
export function peerNameOf(config: Config, kind: StateKind, fileSystem: FileSystem): string {
  const isWrapper = kind.name === "custom" && isGraphOpen(config, fileSystem);
  return kind.peerName ?? (isWrapper ? "graph" : kind.name);
}

function foreignKind(config: Config, kind: StateKind, fileSystem: FileSystem): string | undefined {
  const path = `${config.cluster.dataDir}/${IDENTITY_FILE}`;
  const hasGraph = fileSystem.exists(databaseFile(config));
  if (!fileSystem.exists(path)) return hasGraph && !kind.canBePreloaded ? "graph" : undefined;
  const found = readIdentity(fileSystem, path).state ?? inferKind(config, kind.name, fileSystem);
  if (found === kind.name) return undefined;
  if (!hasGraph) return kind.formerNames?.includes(found) ? undefined : found;
  // An application may add its own `StateMachine` around the graph's storage, or remove it again.
  const isUnwrapped = found === "custom" && kind.name === "graph";
  if (isUnwrapped && commandTypes(config, fileSystem).some(isGraphCommand)) return undefined;
  return found === peerNameOf(config, kind, fileSystem) ? undefined : found;
}

/** Releases before 0.4.0 did not record the kind. Without evidence of another, it is `wanted`. */
function inferKind(config: Config, wanted: string, fileSystem: FileSystem): string {
  const hasGraph = fileSystem.exists(databaseFile(config));
  if (hasGraph && wanted === "graph") return wanted;
  const snapshots = snapshotDirectory(config);
  const names = fileSystem.exists(snapshots) ? fileSystem.list(snapshots) : undefined;
  if (names?.some((name) => SNAPSHOT_NAME.test(name))) return "defined";
  if (wanted === "custom" && !hasGraph) return wanted;
  const types = commandTypes(config, fileSystem);
  if (types.length === 0) return hasGraph ? "graph" : wanted;
  if (types.some(isGraphCommand)) return "graph";
  const mayBeDefined = wanted === "defined" || (wanted === "graph" && names !== undefined);
  return mayBeDefined && types.every((type) => type === JSON_COMMAND) ? "defined" : "custom";
}

/** A wrapper has opened the graph's storage by now, which holds its lock. */
function isGraphOpen(config: Config, fileSystem: FileSystem): boolean {
  const file = databaseFile(config);
  if (!fileSystem.exists(file)) return false;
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
