import { compareHistories, type History as LogHistory } from "../../replication/history/index.ts";
import { type Catalog, isUnused } from "../catalog.ts";
import type { RestoredFrom } from "../identity.ts";
import { BACKUP_RULES } from "./rules.ts";
import { newRestores } from "./succession.ts";

/** `isOutdated` for one listing of the backup. */
export type LagTest = (own: LogHistory) => boolean;

/**
 * BK-33: whether a log belongs to the backup's database but lacks the end of its current history,
 * although no promotion or restore has accepted that loss. This is the log of an older disk.
 */
export function isOutdated(
  own: LogHistory,
  catalog: Catalog,
  restored: RestoredFrom | undefined,
): boolean {
  const { histories } = catalog;
  const [current] = histories;
  if (current === undefined || current.snapshots.length === 0 || histories.every(isUnused))
    return false;
  if (own.origin === null || own.origin.id !== current.log.origin?.id) return false;
  const relation = compareHistories(own, current.log);
  if (BACKUP_RULES.continuesOwner(relation) || BACKUP_RULES.isFailover(own, current.log, relation))
    return false;
  return newRestores(own, restored, catalog).every(({ first }) => first <= relation.common);
}
