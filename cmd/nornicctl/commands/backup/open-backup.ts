import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { isAbsolute, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { BackupError } from "../../../../pkg/backup/errors.ts";
import type { Catalog } from "../../../../pkg/backup/index.ts";
import { requireBackup } from "../../../../pkg/backup/recovery/target.ts";
import { Repository, type SnapshotOrigin } from "../../../../pkg/backup/repository.ts";
import { openStore } from "../../../../pkg/backup/stores/open-store.ts";
import { invariant } from "../../../../pkg/base/index.ts";
import { backupUrl, type LoadedConfig } from "../../../../pkg/config/index.ts";
import { databaseFile } from "../../../../pkg/data-dir/layout.ts";
import { OPEN_STORAGE } from "../../../../pkg/database/wiring/stage-node.ts";
import { requireSpace } from "../../../../pkg/replication/ports/disk-space.ts";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.ts";
import { systemRandom } from "../../../../pkg/runtime/node/random.ts";
import { systemTimers } from "../../../../pkg/runtime/node/time.ts";
import type { SqliteStorage } from "../../../../pkg/storage/index.ts";
import { backupUrlOf, toBackupAccess } from "../../../../pkg/wiring/backup/backup-setup.ts";
import { EXIT } from "../../../exit-codes.ts";
import { Failure, usageError } from "../../failure.ts";
import type { Io } from "../../io.ts";
import { type SettingsOptions, settingsFrom } from "../../settings.ts";

export interface BackupOptions extends SettingsOptions {
  readonly from?: string | undefined;
  readonly timeline?: string | undefined;
}

export interface OpenBackup {
  readonly url: string;
  readonly loaded: LoadedConfig;
  readonly repository: Repository;
  readonly catalog: Catalog;
}

/** Lists the backup that the options name, and runs `use` on it. */
export async function withBackup<T>(
  options: BackupOptions,
  io: Io,
  use: (backup: OpenBackup) => Promise<T>,
): Promise<T> {
  const loaded = settingsFrom(options, io);
  const url = urlOf(options, loaded);
  const { location, encryptionKey } = toBackupAccess(loaded.config, url);
  const store = await openStore(location, systemTimers, systemRandom, io.progress);
  try {
    const repository = new Repository(store, encryptionKey, systemRandom);
    io.progress(`listing ${url}`);
    const catalog = await repository.catalog();
    requireBackup(catalog, url);
    return await use({ url, loaded, repository, catalog });
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    throw new Failure(EXIT.failed, error.code, error.message, error.hint, { cause: error });
  } finally {
    store.close();
  }
}

function urlOf({ from }: BackupOptions, { config }: LoadedConfig): string {
  if (from === undefined && config.backup.url !== null)
    return backupUrlOf(config, config.backup.url);
  const isPath = from !== undefined && (isAbsolute(from) || /^[^:]+$/.test(from));
  const url = isPath ? pathToFileURL(resolve(from)).href : from;
  if (url !== undefined && backupUrl.parse(url) !== undefined) return url;
  const cause = from === undefined ? "no backup is named" : "--from is not a backup location";
  throw usageError(cause, `pass --from with ${backupUrl.allowed}`);
}

/** Whether `nornicctl` has the code to apply the backup's entries. */
export const isGraphModel = (model: SnapshotOrigin["model"]): model is "graph" | "region" =>
  model === "graph" || model === "region";

/** Runs `use` on an empty store in the system's temporary directory, and then deletes the store. */
export async function withTemporaryStore<T>(
  { model, clusterId, sizeBytes }: SnapshotOrigin,
  use: (storage: SqliteStorage) => Promise<T>,
): Promise<T> {
  invariant(isGraphModel(model), "only the backup of a graph can be replayed here");
  return withTemporaryDirectory(sizeBytes, async (dataDir) => {
    const storage = await OPEN_STORAGE[model](databaseFile({ dataDir }), clusterId);
    try {
      return await use(storage);
    } finally {
      await storage.close();
    }
  });
}

/** @param sizeBytes - of the copy that `use` makes in the directory, if it is known */
export async function withTemporaryDirectory<T>(
  sizeBytes: number | undefined,
  use: (directory: string) => Promise<T>,
): Promise<T> {
  const bytes = sizeBytes ?? 0;
  requireSpace(nodeFileSystem(), { task: "the copy in TMPDIR", directory: tmpdir(), bytes });
  const directory = mkdtempSync(resolve(tmpdir(), "nornic-backup-"));
  try {
    return await use(directory);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
