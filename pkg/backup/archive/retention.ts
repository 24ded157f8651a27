import { type Catalog, type History, survivingHistories } from "../catalog.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { contestName, parseDismissalName, parseHandoverName, sequenceOf } from "../names.ts";
import { isOpenContest } from "../ownership/contest.ts";
import { BACKUP_RULES } from "../ownership/rules.ts";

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
  catalog: Catalog,
  { retentionMs, snapshotsMin }: RetentionPolicy,
  nowMs: number,
): string[] {
  const { timelines, histories } = catalog;
  const [current, ...others] = histories;
  if (current === undefined) return [];
  const cutoffMs = nowMs - retentionMs;
  const covering = coveringHistories(catalog, cutoffMs, snapshotsMin);
  // An idle writer leaves a head marker only once in a while, and may still be running.
  const quietSinceMs = Math.min(cutoffMs, nowMs - 2 * BACKUP_LIMITS.idleHeadMs);
  const held = others.filter((other) => isHeld(other, catalog, retentionMs, nowMs));
  const kept = [
    current,
    ...others.filter(
      (one) => held.includes(one) || covering.includes(one) || one.end.timeMs >= quietSinceMs,
    ),
  ];
  const needed = new Set<string>();
  for (const history of kept) {
    const least = history === current ? snapshotsMin : 1;
    const from = held.includes(history) ? 0 : oldestNeeded(history, cutoffMs, least);
    for (const { name, index } of history.snapshots) if (index >= from) needed.add(name);
  }
  // A snapshot that one history needs may precede another too, which then keeps all that follows it.
  for (let size = 0; size !== needed.size;) {
    size = needed.size;
    for (const history of kept) keepFromFirstNeeded(history, needed);
  }
  const ancestors = new Set(kept.flatMap((history) => history.timelines));
  // A timeline that another history contains may belong to a new leader that is still catching up.
  const settled = timelines.filter(
    (one) => ancestors.has(one) || (one.heads.at(-1)?.timeMs ?? 0) < quietSinceMs,
  );
  const expired = (["snapshots", "heads", "segments"] as const)
    .flatMap((kind) => settled.flatMap((timeline) => timeline[kind].map(({ name }) => name)))
    .filter((name) => !needed.has(name));
  return [...expired, ...expiredRecords(catalog, current, new Set(expired))];
}

/** After a gap or a restore, the earlier part of the window is in the preceding histories. */
function coveringHistories(
  catalog: Catalog,
  cutoffMs: number,
  snapshotsMin: number,
): readonly History[] {
  const { histories } = catalog;
  let snapshots = 0;
  for (const history of survivingHistories(catalog)) {
    snapshots += history.snapshots.length;
    if (snapshots >= snapshotsMin && (history.snapshots[0]?.timeMs ?? Infinity) <= cutoffMs)
      return histories.slice(0, histories.indexOf(history) + 1);
  }
  return histories;
}

/** Whether a superseded history is kept whole, because the current writer's policy is not its own. */
function isHeld(
  other: History,
  { histories, timelines }: Catalog,
  ownMs: number,
  nowMs: number,
): boolean {
  const identity = histories[0]?.identity;
  if (identity === undefined) return false;
  const { generation } = identity.tenure;
  const retentionMs = BACKUP_RULES.retentionOfSuperseded(ownMs, other.identity);
  if (retentionMs === ownMs && other.identity?.tenure.generation === generation) return false;
  const own = other.identity?.tenure.generation ?? 0;
  const successor = timelines.find((one) => (one.identity?.tenure.generation ?? 0) > own);
  const { replacedAtMs } = (successor?.identity ?? identity).tenure;
  return nowMs < Math.max(other.end.timeMs, replacedAtMs) + retentionMs;
}

/** The records of timelines without other objects, and the contests that are over. */
function expiredRecords(
  { timelines, identityNames, contests, handovers, dismissals }: Catalog,
  current: History,
  expired: ReadonlySet<string>,
): string[] {
  const unused = new Map(identityNames);
  for (const { id, heads, snapshots, segments } of timelines) {
    if ([heads, snapshots, segments].some((list) => list.some(({ name }) => !expired.has(name))))
      unused.delete(id);
  }
  // A later timeline may still be uploading its first snapshot.
  const earlier = [...unused].filter(([id]) => sequenceOf(id) < sequenceOf(current.id));
  const over = contests.filter((one) => !isOpenContest(one, current));
  const ended = [...handovers, ...dismissals].filter((name) =>
    earlier.some(([id]) => id === (parseHandoverName(name) ?? parseDismissalName(name))),
  );
  return [...ended, ...earlier.map(([, name]) => name), ...over.map(contestName)];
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
