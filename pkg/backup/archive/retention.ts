import type { Catalog, History } from "../catalog.js";
import { BACKUP_LIMITS } from "../limits.js";

export interface RetentionPolicy {
  /** Every time in this window can be restored. */
  readonly retentionMs: number;
  /** Snapshots of the current history that are kept even if they are older. */
  readonly snapshotsMin: number;
}

/** The position of the snapshot from which a history must stay restorable. */
function oldestNeeded({ snapshots }: History, cutoffMs: number, snapshotsMin: number): number {
  const base = snapshots.findLastIndex(({ timeMs }) => timeMs <= cutoffMs);
  const at = Math.max(0, Math.min(base, snapshots.length - snapshotsMin));
  return snapshots[at]?.index ?? 0;
}

/**
 * BK-5: the names of the objects that no restore within the policy needs. Deleting any prefix of the
 * list leaves every remaining snapshot with its segments.
 */
export function expiredObjects(
  { timelines, histories }: Catalog,
  { retentionMs, snapshotsMin }: RetentionPolicy,
  nowMs: number,
): string[] {
  const [current, ...others] = histories;
  if (current === undefined) return [];
  const cutoffMs = nowMs - retentionMs;
  // An empty node that starts with the URL of a lost one must not delete the only copy of the data.
  const coversWindow =
    current.snapshots.length >= snapshotsMin && (current.snapshots[0]?.timeMs ?? nowMs) <= cutoffMs;
  // An idle writer leaves a head marker only once in a while, and may still be running.
  const quietSinceMs = Math.min(cutoffMs, nowMs - 2 * BACKUP_LIMITS.idleHeadMs);
  const kept = [
    current,
    ...others.filter(({ end }) => !coversWindow || end.timeMs >= quietSinceMs),
  ];
  const needed = new Set<string>();
  for (const history of kept) {
    const from = oldestNeeded(history, cutoffMs, history === current ? snapshotsMin : 1);
    for (const { name, index } of history.snapshots) if (index >= from) needed.add(name);
  }
  // A snapshot that one history needs may precede another too, which then keeps all that follows it.
  for (let size = 0; size !== needed.size; ) {
    size = needed.size;
    for (const history of kept) keepFromFirstNeeded(history, needed);
  }
  const ancestors = new Set(kept.flatMap((history) => history.timelines));
  // A timeline that another history contains may belong to a new leader that is still catching up.
  const settled = timelines.filter(
    (one) => ancestors.has(one) || (one.heads.at(-1)?.timeMs ?? 0) < quietSinceMs,
  );
  return (["snapshots", "heads", "segments"] as const)
    .flatMap((kind) => settled.flatMap((timeline) => timeline[kind].map(({ name }) => name)))
    .filter((name) => !needed.has(name));
}

function keepFromFirstNeeded(
  { snapshots, segments, timelines }: History,
  needed: Set<string>,
): void {
  const from = snapshots.find(({ name }) => needed.has(name))?.index ?? 0;
  for (const objects of [snapshots, segments])
    for (const { name, index } of objects) if (index >= from) needed.add(name);
  for (const [at, { heads }] of timelines.entries()) {
    const isUsed = (timelines[at + 1]?.start ?? from) >= from;
    for (const { name } of isUsed ? heads.slice(-1) : []) needed.add(name);
  }
}
