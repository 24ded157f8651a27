/** BK-32: finds out whether a backup is encrypted, and whether with the node's key. */

import type { Catalog, History } from "./catalog.ts";
import { BackupError } from "./errors.ts";
import type { Repository } from "./repository.ts";

/** The current history and the newest superseded ones. Each costs a request at every election. */
const HISTORIES_MAX = 4;

export const KEY_REMEDY =
  "set NORNICDB_BACKUP_ENCRYPTION_KEY_FILE or NORNICDB_BACKUP_ENCRYPTION_KEY. To stop encrypting, set another NORNICDB_BACKUP_URL";

/** Whether any of the newest histories needs a key. */
export async function isEncrypted(catalog: Catalog, repository: Repository): Promise<boolean> {
  for (const history of catalog.histories.slice(0, HISTORIES_MAX))
    if (await hasOtherKey(history, repository.withoutKey())) return true;
  return false;
}

/** The newest superseded history that is encrypted, but not with the repository's key. */
export async function historyWithFormerKey(
  { histories }: Catalog,
  repository: Repository,
): Promise<History | undefined> {
  for (const history of histories.slice(1, HISTORIES_MAX)) {
    if (!(await hasOtherKey(history, repository))) continue;
    if (await hasOtherKey(history, repository.withoutKey())) return history;
  }
  return undefined;
}

/** A history has one key, so the first intact header decides. */
async function hasOtherKey(
  { snapshots, segments, timelines }: History,
  repository: Repository,
): Promise<boolean> {
  const heads = timelines.at(-1)?.heads ?? [];
  for (const { name } of [...snapshots.toReversed(), ...segments.slice(-1), ...heads.slice(-1)]) {
    try {
      await repository.readMetadata(name);
      return false;
    } catch (error) {
      if (!(error instanceof BackupError) || error.code === "BACKUP_UNAVAILABLE") throw error;
      if (error.code === "BACKUP_KEY") return true;
    }
  }
  return false;
}
