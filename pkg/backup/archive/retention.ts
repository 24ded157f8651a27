import type { Catalog, History, Timeline } from "../catalog.js";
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
  const needed = new Set<string>();
  const linked = new Set<Timeline>();
  for (const history of [current, ...others]) {
    const isCurrent = history === current;
    if (!isCurrent && coversWindow && history.end.timeMs < quietSinceMs) continue;
    const from = oldestNeeded(history, cutoffMs, isCurrent ? snapshotsMin : 1);
    for (const { name, index } of [...history.snapshots, ...history.segments])
      if (index >= from) needed.add(name);
    const { timelines: path } = history;
    for (const [at, timeline] of path.entries())
      if ((path[at + 1]?.start ?? from) >= from) linked.add(timeline);
  }
  const isRecent = ({ heads, segments }: Timeline) =>
    [heads.at(-1), segments.at(-1)].some((last) => last && last.timeMs >= quietSinceMs);
  // A timeline that another history contains may belong to a new leader that is still catching up.
  const settled = timelines.filter((timeline) => linked.has(timeline) || !isRecent(timeline));
  return [
    ...settled.flatMap(({ snapshots }) => snapshots),
    ...settled.flatMap((one) => (linked.has(one) ? one.heads.slice(0, -1) : one.heads)),
    ...settled.flatMap(({ segments }) => segments),
  ]
    .map(({ name }) => name)
    .filter((name) => !needed.has(name));
}
