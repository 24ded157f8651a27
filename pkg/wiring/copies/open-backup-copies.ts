import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import type { ObjectStore } from "../../backup/object-store.ts";
import { Repository } from "../../backup/repository.ts";
import { openStore, type StoreLocation } from "../../backup/stores/open-store.ts";
import { VolumeGuard } from "../../backup/stores/volume-guard.ts";
import type { Config } from "../../config/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { systemRandom } from "../../runtime/node/random.ts";
import { systemTimers } from "../../runtime/node/time.ts";
import { backupUrlOf, toBackupAccess } from "../backup/backup-setup.ts";
import { BackupCopies, unreadableBackup } from "./backup-copies.ts";
import type { Copies } from "./copy.ts";

/** Lists the configured backup, which stays open while `use` runs. */
export async function withBackupCopies<T>(
  config: Config,
  use: (backup: BackupCopies | Copies) => T | Promise<T>,
): Promise<T> {
  if (config.backup.url === null) return use({ copies: [], unknown: [] });
  const url = backupUrlOf(config, config.backup.url);
  let store: ObjectStore | undefined;
  const list = async (): Promise<Copies> => {
    const { location, encryptionKey } = toBackupAccess(config, url);
    const s3 = location.s3 && { ...location.s3, failsFast: true };
    store = await openStore({ ...location, s3 }, systemTimers, systemRandom);
    const backup = await BackupCopies.list(new Repository(store, encryptionKey, systemRandom));
    if (backup.copies.length + backup.unknown.length > 0 || !(await mayBeUnmounted(location)))
      return backup;
    return {
      copies: [],
      unknown: [unreadableBackup(`${url} is absent or empty`, "mount the backup's volume")],
    };
  };
  try {
    const backup = await list().catch((error: unknown): Copies => {
      if (!(error instanceof ReplicationError)) throw error;
      return { copies: [], unknown: [unreadableBackup(error.message, error.details.hint)] };
    });
    return await use(backup);
  } finally {
    store?.close();
  }
}

/** A directory store lists a volume that is not mounted as empty. */
async function mayBeUnmounted({ url, s3, volume }: StoreLocation): Promise<boolean> {
  if (s3 !== undefined) return false;
  const root = fileURLToPath(url);
  if (!existsSync(dirname(root))) return true;
  return volume !== undefined && new VolumeGuard(root, volume).hasHeldObjects();
}
