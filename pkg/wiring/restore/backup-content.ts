/** Finds out whether a backup holds a database, without changing it. */

import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { isBlank } from "../../backup/catalog.ts";
import { BackupError, describeFailure } from "../../backup/errors.ts";
import { Repository } from "../../backup/repository.ts";
import { openStore } from "../../backup/stores/open-store.ts";
import type { Config } from "../../config/index.ts";
import { backupUrlOf, toBackupAccess } from "../backup/backup-setup.ts";
import type { NodeSystem } from "../node-system.ts";

export type BackupContent =
  | { readonly kind: "empty" }
  | { readonly kind: "database" | "unreachable"; readonly description: string };

/**
 * @param ownOrigin - the id of the node's database; a backup that has its writes counts as empty
 * @throws ReplicationError `INVALID` if a secret is missing or unreadable
 */
export async function examineBackup(
  config: Config,
  system: NodeSystem,
  ownOrigin: string | undefined,
): Promise<BackupContent> {
  const url = backupUrlOf(config, config.backup.url ?? "");
  const { location, encryptionKey } = toBackupAccess(config, url);
  const s3 = location.s3 && { ...location.s3, failsFast: true };
  const { backupStore, timers, random } = system;
  const store = backupStore ?? (await openStore({ ...location, s3 }, timers, random));
  try {
    if (backupStore === undefined) requireVolume(config);
    const { histories } = await new Repository(store, encryptionKey, random).catalog();
    const used = histories.filter((one) => !isBlank(one));
    const isOwn = ownOrigin !== undefined && used.some(({ log }) => log.origin?.id === ownOrigin);
    if (used[0] === undefined || isOwn) return { kind: "empty" };
    const time = new Date(used[0].end.timeMs).toISOString();
    return {
      kind: "database",
      description: `the backup at ${url} holds a database, up to ${time}`,
    };
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    const description = `the backup at ${url} may hold a database, and cannot be read: ${describeFailure(error)}`;
    // Waiting does not correct a wrong key or a corrupt object.
    return { kind: error.code === "BACKUP_UNAVAILABLE" ? "unreachable" : "database", description };
  } finally {
    if (backupStore === undefined) store.close();
  }
}

/**
 * A directory store lists a volume that is not mounted as empty.
 * @throws BackupError `BACKUP_UNAVAILABLE`
 */
export function requireVolume({ backup: { url } }: Config): void {
  const parent = url?.startsWith("file:") ? dirname(fileURLToPath(url)) : undefined;
  if (parent === undefined || existsSync(parent)) return;
  const hint = "mount the backup's volume, or create the directory for a first start";
  throw new BackupError("BACKUP_UNAVAILABLE", `${parent} does not exist`, hint);
}
