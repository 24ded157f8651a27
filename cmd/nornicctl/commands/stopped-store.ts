import type { LoadedConfig } from "../../../pkg/config/index.js";
import { type DataDirectories, databaseFile } from "../../../pkg/data-dir/layout.js";
import { RestoreTarget } from "../../../pkg/data-dir/restore-target.js";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.js";
import { EXIT } from "../../exit-codes.js";
import { Failure } from "../failure.js";
import { directoriesOf } from "../settings.js";

interface LockedStore {
  readonly directories: DataDirectories;
  readonly path: string;
  readonly lock: Awaited<ReturnType<RestoreTarget["lock"]>>;
}

/** Locks the data directory of a stopped node, which must have a store. */
export async function lockStoppedStore(loaded: LoadedConfig): Promise<LockedStore> {
  const directories = directoriesOf(loaded);
  const path = databaseFile(directories);
  const fileSystem = nodeFileSystem();
  if (!fileSystem.exists(path)) {
    const next = "pass the node's data directory with --data-dir";
    throw new Failure(EXIT.failed, "NO_DATA", `${path} does not exist`, next);
  }
  return { directories, path, lock: await new RestoreTarget(directories, fileSystem).lock() };
}
