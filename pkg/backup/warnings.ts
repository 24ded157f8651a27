import { type Catalog, firstGapOf } from "./catalog.js";
import { BackupError } from "./errors.js";
import type { Repository } from "./repository.js";

/** The superseded histories whose key is checked. */
const HISTORIES_MAX = 3;

/** Reports earlier positions of the current history that cannot be restored. */
export function gapWarnings({ histories: [current] }: Catalog): string[] {
  const gap = current && firstGapOf(current);
  if (gap === undefined) return [];
  return [
    `the entries ${gap.join(" to ")} are missing, so positions from there to the next snapshot cannot be restored`,
  ];
}

/** Reports a key that has been removed or changed, as long as a history needs the former one. */
export async function keyWarnings(
  { histories }: Catalog,
  repository: Repository,
): Promise<string[]> {
  for (const { id, snapshots } of histories.slice(1, 1 + HISTORIES_MAX)) {
    const name = snapshots.at(-1)?.name;
    if (name === undefined || !(await hasOtherKey(name, repository))) continue;
    if (!repository.isEncrypted)
      return [
        `uploads are not encrypted, but timeline ${id} is; set NORNICDB_BACKUP_ENCRYPTION_KEY again`,
      ];
    if (await hasOtherKey(name, repository.withoutKey()))
      return [`the encryption key has changed; keep the former one to restore timeline ${id}`];
  }
  return [];
}

async function hasOtherKey(name: string, repository: Repository): Promise<boolean> {
  try {
    await repository.readMetadata(name);
    return false;
  } catch (error) {
    if (!(error instanceof BackupError) || error.code === "BACKUP_UNAVAILABLE") throw error;
    return error.code === "BACKUP_KEY";
  }
}
