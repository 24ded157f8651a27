import { type Catalog, firstGapOf } from "./catalog.js";
import { BackupError } from "./errors.js";
import { handoverName } from "./names.js";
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

/** BK-17: reports the writes that an instance uploaded after its successor had restored the backup. */
export function strandedWriteWarnings({
  timelines,
  handovers,
  histories: [current],
}: Catalog): string[] {
  return timelines.flatMap(({ id, segments }) => {
    if (!handovers.includes(handoverName(id, "requested"))) return [];
    if (id === current?.id) return [];
    const successor = timelines.find((one) => one.id > id)?.identity?.history.timelines.at(-1);
    const last = segments.findLast(({ commands }) => commands > 0)?.index ?? 0;
    if (successor?.cause !== "restore" || last < successor.first) return [];
    return `a replaced instance acknowledged the entries ${successor.first} to ${last}, which the current data lacks; to read them, run nornicctl restore --timeline ${id} into another directory`;
  });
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
