import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { messageOf } from "../../../pkg/base/message-of.ts";
import type { LoadedConfig } from "../../../pkg/config/index.ts";
import { peekIdentity } from "../../../pkg/data-dir/identity.ts";
import { type DataDirectories, databaseFile } from "../../../pkg/data-dir/layout.ts";
import { findFiles } from "../../../pkg/data-dir/node-files.ts";
import { RestoreTarget } from "../../../pkg/data-dir/restore-target.ts";
import { storedKind } from "../../../pkg/data-dir/stored-kinds.ts";
import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.ts";
import { ReplicationError } from "../../../pkg/replication/errors.ts";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.ts";
import { DEFINED_KIND } from "../../../pkg/wiring/kinds/defined.ts";
import { OWN_KIND, ownKind } from "../../../pkg/wiring/kinds/own.ts";
import { SQLITE_KIND } from "../../../pkg/wiring/kinds/sqlite.ts";
import type {
  OfflineAccess,
  StateKind,
  StoppedNode,
} from "../../../pkg/wiring/kinds/state-kind.ts";
import { EXIT } from "../../exit-codes.ts";
import { Failure, usageError } from "../failure.ts";
import { directoriesOf } from "../settings.ts";

const BUILT_IN: readonly StateKind[] = [GRAPH_KIND, SQLITE_KIND, DEFINED_KIND];
const ONLINE =
  "start the application with NORNICDB_ADMIN_ADDR and use nornicctl snapshot save without --offline, or nornicctl verify";

export interface StateOptions {
  /** The path of a module that exports the application's `stateKind`. */
  readonly stateKind?: string | undefined;
}

export interface LockedNode extends StoppedNode {
  readonly nodeId: string;
  readonly kind: StateKind;
  readonly offline: OfflineAccess;
}

/** Locks the directories of a stopped node with any kind of state while `use` runs. */
export async function withStoppedNode<T>(
  loaded: LoadedConfig,
  { stateKind, access }: StateOptions & Pick<StoppedNode, "access">,
  use: (node: LockedNode) => Promise<T>,
): Promise<T> {
  const { config } = loaded;
  const directories = directoriesOf(loaded);
  const { stored, nodeId = config.nodeId ?? "unknown" } = peekIdentity(
    nodeFileSystem(),
    directories.replicationDir,
  );
  const clusterId = String(stored?.cluster_id ?? config.cluster.clusterId);
  const kind = kindIn(
    directories,
    stateKind === undefined ? undefined : await importKind(stateKind),
  );
  if (kind.offline === undefined) {
    const cause = `${config.dataDir} holds ${kind.description}: ${kind.unsupported.offline}`;
    throw new Failure(EXIT.failed, "NO_DATA", cause, `pass --state-kind MODULE; or ${ONLINE}`);
  }
  const offline = await kind.offline();
  const lock = await new RestoreTarget(directories, nodeFileSystem()).lock();
  try {
    return await use({ ...directories, nodeId, clusterId, access, kind, offline });
  } catch (error) {
    if (!(error instanceof ReplicationError && error.code === "NOT_FOUND")) throw error;
    throw new Failure(EXIT.failed, "NO_DATA", error.message, ONLINE);
  } finally {
    lock.release();
  }
}

/** @throws Failure `NO_DATA` unless the directories hold a graph's store */
export function requireGraph(directories: DataDirectories): string {
  const path = databaseFile(directories);
  if (existsSync(path)) return path;
  const cause = `nothing was changed: ${directories.dataDir} holds ${kindIn(directories).description}`;
  throw new Failure(EXIT.failed, "NO_DATA", cause, "omit this step, which only a graph needs");
}

/** Data that a restore has set aside has no identity beside it, so the files count too. */
function kindIn(directories: DataDirectories, declared?: StateKind): StateKind {
  const { dataDir, replicationDir } = directories;
  const { state } = peekIdentity(nodeFileSystem(), replicationDir);
  const hasFiles = ({ files }: StateKind) => findFiles(nodeFileSystem(), dataDir, files).length > 0;
  if (declared !== undefined) {
    if (state === undefined ? hasFiles(declared) : state === declared.name) return declared;
    const cause = `${dataDir} holds ${kindIn(directories).description}, not ${declared.description}`;
    throw usageError(cause, "correct --state-kind or --data-dir");
  }
  // An application's own state machine may wrap the graph's store.
  if (existsSync(databaseFile(directories))) return GRAPH_KIND;
  const kind =
    state === undefined
      ? BUILT_IN.find(hasFiles)
      : (BUILT_IN.find(({ name }) => name === state) ?? { ...OWN_KIND, ...storedKind(state) });
  if (kind !== undefined && kind !== GRAPH_KIND) return kind;
  const next = "pass the node's data directory with --data-dir";
  throw new Failure(EXIT.failed, "NO_DATA", `${databaseFile(directories)} does not exist`, next);
}

async function importKind(path: string): Promise<StateKind> {
  const unusable = (problem: string) =>
    usageError(`--state-kind: ${problem}`, "name a module that exports stateKind");
  const module = await import(pathToFileURL(resolve(path)).href).catch((error: unknown) => {
    throw unusable(messageOf(error));
  });
  const descriptor = module.stateKind ?? module.default?.stateKind;
  if (!descriptor) throw unusable(`${path} has no such export`);
  return ownKind(descriptor);
}
