/** The copies on this machine: the node's directories, and those that were set aside whole. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { NO_POSITION } from "../../../../pkg/base/index.ts";
import { messageOf } from "../../../../pkg/base/message-of.ts";
import type { LoadedConfig } from "../../../../pkg/config/index.ts";
import { peekIdentity } from "../../../../pkg/data-dir/identity.ts";
import { type DataDirectories, FILES, PENDING_RESTORE } from "../../../../pkg/data-dir/layout.ts";
import { holdsState } from "../../../../pkg/data-dir/rejoin.ts";
import { BUILT_IN_KINDS } from "../../../../pkg/data-dir/stored-kinds.ts";
import { isValidContent } from "../../../../pkg/replication/ports/index.ts";
import {
  listSetAside,
  SET_ASIDE_DIRECTORY,
} from "../../../../pkg/replication/set-aside/inventory.ts";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.ts";
import type { Copies, Copy } from "../../../../pkg/wiring/copies/copy.ts";
import {
  type DirectoryCopies,
  directoryCopies,
  type StoreCheck,
} from "../../../../pkg/wiring/copies/directory-copies.ts";
import { directoriesOf } from "../../settings.ts";
import { checkState } from "../damage.ts";
import { type StateOptions, withStoppedNode } from "../stopped-state.ts";

const MISSING: StoreCheck = { state: "valid", position: NO_POSITION };

export async function localCopies(
  loaded: LoadedConfig,
  options: StateOptions,
  owner: Pick<Copy, "place" | "holder">,
): Promise<DirectoryCopies> {
  const location = {
    fileSystem: nodeFileSystem(),
    directory: directoriesOf(loaded).replicationDir,
  };
  return directoryCopies(location, owner, await checkStore(loaded, options));
}

/** The settings with which each directory that a rejoin or a restore has set aside is opened. */
export function setAsideDirectories(loaded: LoadedConfig): Map<string, LoadedConfig> {
  const { config } = loaded;
  const found = new Map<string, LoadedConfig>();
  for (const { name, kind } of listSetAside(nodeFileSystem(), directoriesOf(loaded))) {
    const dataDir = join(config.dataDir, kind === "rejoin" ? SET_ASIDE_DIRECTORY : "", name);
    const replicationDir =
      kind === "rejoin" ? join(dataDir, "replication") : join(config.cluster.dataDir, name);
    if (![dataDir, join(replicationDir, FILES.identity)].every(existsSync)) continue;
    const cluster = { ...config.cluster, dataDir: replicationDir };
    found.set(name, { ...loaded, config: { ...config, dataDir, cluster } });
  }
  return found;
}

export async function setAsideCopies(
  loaded: LoadedConfig,
  options: StateOptions,
): Promise<Copies[]> {
  const place = "set-aside";
  const found: Copies[] = [];
  for (const [holder, settings] of setAsideDirectories(loaded)) {
    const unreadable = (error: unknown): Copies => ({
      copies: [],
      unknown: [{ name: holder, place, reason: messageOf(error) }],
    });
    found.push(await localCopies(settings, options, { place, holder }).catch(unreadable));
  }
  return found;
}

async function checkStore(loaded: LoadedConfig, { stateKind }: StateOptions): Promise<StoreCheck> {
  const directories = directoriesOf(loaded);
  // The next start builds the store from the staged files.
  if (existsSync(join(directories.replicationDir, PENDING_RESTORE.log))) return { state: "opaque" };
  // An application's `openOffline` might create the files that are missing.
  const hasFiles = holdsState(directories, nodeFileSystem());
  if (!hasFiles && stateKind !== undefined && checkAbsent(directories) === MISSING) return MISSING;
  try {
    return await withStoppedNode(loaded, { stateKind, access: "read" }, (node) =>
      node.offline.withState(node, async (state): Promise<StoreCheck> => {
        const found = await checkState(state);
        const { position } = found;
        if (isValidContent(found)) return { state: "valid", position };
        const reason = "nornicctl damage list shows where";
        return { state: "corrupt", reason, position, isCheckpoint: state.checkpoint !== undefined };
      }),
    );
  } catch (error) {
    const { code } = Object(error);
    if (code === "STORAGE_DAMAGED") return { state: "corrupt", reason: messageOf(error) };
    if (code === "NO_DATA") return checkAbsent(directories);
    throw error;
  }
}

/** What it means that no store can be opened: an application may keep its own anywhere. */
function checkAbsent(directories: DataDirectories): StoreCheck {
  const fileSystem = nodeFileSystem();
  const { stored, state, stateFiles } = peekIdentity(fileSystem, directories.replicationDir);
  if (stored === undefined || BUILT_IN_KINDS.some(({ name }) => name === state)) return MISSING;
  // A restore of a graph records no kind, nor did releases before 0.4.0.
  if (state === undefined && existsSync(join(directories.replicationDir, FILES.restoredFrom)))
    return MISSING;
  return stateFiles?.length && !holdsState(directories, fileSystem) ? MISSING : { state: "opaque" };
}
