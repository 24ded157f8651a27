/** Finds out whether a backup holds a database, without changing it. */

import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { isBlank } from "../../backup/catalog.js";
import { BackupError, describeFailure } from "../../backup/errors.js";
import { Repository } from "../../backup/repository.js";
import { openStore, type StoreLocation } from "../../backup/stores/open-store.js";
import type { Config } from "../../config/index.js";
import { systemRandom } from "../../runtime/node/random.js";
import { systemTimers } from "../../runtime/node/time.js";
import { backupUrlOf, toBackupAccess } from "../backup/backup-setup.js";

export type BackupContent =
  | { readonly kind: "empty" }
  | { readonly kind: "database" | "unreachable"; readonly description: string };

/**
 * @param ownHistory - the id of a database that does not count
 * @throws ReplicationError `INVALID` if a secret is missing or unreadable
 */
export async function examineBackup(config: Config, ownHistory?: string): Promise<BackupContent> {
  const url = backupUrlOf(config, config.backup.url ?? "");
  const { location, encryptionKey } = toBackupAccess(config, url);
  const s3 = location.s3 && { ...location.s3, failsFast: true };
  const store = await openStore({ ...location, s3 }, systemTimers, systemRandom);
  try {
    requireVolume(location);
    const { histories } = await new Repository(store, encryptionKey, systemRandom).catalog();
    const other = histories.find(
      (one) => !isBlank(one) && (ownHistory === undefined || one.log.origin?.id !== ownHistory),
    );
    if (other === undefined) return { kind: "empty" };
    const time = new Date(other.end.timeMs).toISOString();
    return {
      kind: "database",
      description: `the backup at ${url} holds a database, up to ${time}`,
    };
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    const description = `the backup at ${url} may hold a database, and cannot be read: ${describeFailure(error)}`;
    return { kind: "unreachable", description };
  } finally {
    store.close();
  }
}

/**
 * A directory store lists a volume that is not mounted as empty.
 * @throws BackupError `BACKUP_UNAVAILABLE`
 */
export function requireVolume({ url, s3 }: StoreLocation): void {
  const parent = s3 === undefined ? dirname(fileURLToPath(url)) : undefined;
  if (parent === undefined || existsSync(parent)) return;
  const hint = "mount the backup's volume, or create the directory for a first start";
  throw new BackupError("BACKUP_UNAVAILABLE", `${parent} does not exist`, hint);
}
