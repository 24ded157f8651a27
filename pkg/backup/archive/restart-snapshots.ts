import { type History, segmentsBetween } from "../catalog.ts";
import { unlessUnreadable } from "../errors.ts";
import type { Repository } from "../repository.ts";

interface ThinningPolicy {
  readonly snapshotIntervalMs: number;
  readonly snapshotsMin: number;
}

/**
 * BK-25: the snapshots that restarts have added between the periodic ones, and that no restore
 * needs. The others stay, because a later release may replay the entries before them differently.
 */
export async function surplusSnapshots(
  history: History,
  { snapshotIntervalMs, snapshotsMin }: ThinningPolicy,
  repository: Repository,
): Promise<string[]> {
  const { snapshots } = history;
  const originOf = (name: string) => unlessUnreadable(repository.readOrigin(name));
  const surplus: string[] = [];
  let [kept] = snapshots;
  for (const [at, snapshot] of snapshots.slice(1, -Math.max(1, snapshotsMin)).entries()) {
    const next = snapshots[at + 2];
    if (kept === undefined || next === undefined) break;
    const isReplaced = next.index === snapshot.index;
    const isReplayable =
      next.timeMs - kept.timeMs < snapshotIntervalMs &&
      "segments" in segmentsBetween(history, kept.index, next.index);
    const isSurplus =
      (isReplaced || (isReplayable && (await originOf(kept.name))?.replaysWithoutCode)) &&
      (await originOf(snapshot.name))?.isRedundant;
    if (isSurplus) surplus.push(snapshot.name);
    else kept = snapshot;
  }
  return surplus;
}
