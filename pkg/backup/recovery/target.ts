/** Resolves what an operator asks for to a history and a position in it. */

import { sh } from "../../base/shell.ts";
import { type Catalog, type History, historyOf, survivingHistories } from "../catalog.ts";
import { BackupError } from "../errors.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { isContested } from "../ownership/contest.ts";
import type { Repository } from "../repository.ts";
import { readSegments, requireSegments, startOf } from "./plan.ts";
import { stampOf } from "./timestamps.ts";

export interface RecoveryTarget {
  /** The history that ends with this timeline. By default the current one. */
  readonly timeline?: string | undefined;
  /** The last log index to restore. */
  readonly position?: number | undefined;
  /** Restores up to the first transaction that is later. */
  readonly atMs?: number | undefined;
}

const iso = (ms: number): string => new Date(ms).toISOString();
const LIST = "nornicctl backup list shows the timelines and what each can restore";
const targetError = (message: string, hint = LIST) =>
  new BackupError("BACKUP_TARGET", message, hint, { needsTarget: hint !== LIST });

/** @throws BackupError if the location holds no backup */
export function requireBackup({ histories, nested }: Catalog, url: string): History {
  if (histories[0] !== undefined) return histories[0];
  const base = url.replace(/\/$/, "");
  const hint =
    nested.length > 0
      ? `each region has its own: ${nested.map((name) => sh`--from ${base}/${name}`).join(", or ")}`
      : "pass the node's NORNICDB_BACKUP_URL with --from";
  throw new BackupError("BACKUP_MISSING", `there is no backup at ${url}`, hint, {
    needsTarget: true,
  });
}

/** @throws BackupError `BACKUP_TARGET` if the choice would be a guess */
export function chooseHistory(catalog: Catalog, url: string, target: RecoveryTarget): History {
  requireBackup(catalog, url);
  const { timeline, atMs = Number.POSITIVE_INFINITY } = target;
  if (timeline !== undefined) {
    const byId = new Map(catalog.timelines.map((one) => [one.id, one]));
    const found = byId.get(timeline);
    if (found === undefined) throw targetError(`the backup has no timeline ${timeline}`);
    return historyOf(found, byId);
  }
  const all = survivingHistories(catalog);
  const startMs = ({ snapshots, segments, end }: History) =>
    (snapshots[0] ?? segments[0] ?? end).timeMs;
  const begun = all.filter((history) => startMs(history) <= atMs);
  const [chosen = all.at(-1) as History, ...others] = begun;
  const corrupt = corruptIdentities(catalog).findLast((name) => name > chosen.id);
  if (corrupt !== undefined) {
    const message = `the backup object ${corrupt} is corrupt, so the current history is unknown`;
    throw new BackupError("BACKUP_CORRUPT", message, `choose one with --timeline; ${LIST}`, {
      needsTarget: true,
    });
  }
  if (chosen === all[0] && isContested(catalog)) {
    throw targetError(
      `the history has forked: two copies of the database ran at the same time, and timeline ${chosen.id} has the writes of only one`,
      `choose with --timeline; ${LIST}`,
    );
  }
  // Earlier releases let two databases write to one URL at the same time.
  const momentMs = Math.min(atMs, chosen.end.timeMs - 2 * BACKUP_LIMITS.idleHeadMs);
  const other = others.find(
    ({ end, identity }) =>
      identity === undefined && end.timeMs >= momentMs && end.timeMs > startMs(chosen) + OVERLAP_MS,
  );
  if (other === undefined) return chosen;
  throw targetError(
    `the timelines ${chosen.id} and ${other.id} are unrelated and were written at the same time`,
    `choose one with --timeline; ${LIST}`,
  );
}

function corruptIdentities({ timelines, identityNames }: Catalog): string[] {
  return timelines.flatMap(({ id, identity }) => (identity ? [] : (identityNames.get(id) ?? [])));
}

/** Successive leaders can overlap by this much: clocks differ, and a deposed one notices it late. */
const OVERLAP_MS = 10_000;

/** @throws BackupError `BACKUP_TARGET` if the history cannot be restored to the target */
export async function resolvePosition(
  history: History,
  { position, atMs }: RecoveryTarget,
  repository: Repository,
): Promise<number> {
  const { end, id } = history;
  const start = startOf(history);
  const range = `timeline ${id} can be restored to positions ${start.index} to ${end.index}, from ${iso(start.timeMs)} to ${iso(end.timeMs)}`;
  if (atMs === undefined) {
    if (position === undefined) return end.index;
    if (position <= end.index && position >= start.index) return position;
    throw targetError(`position ${position} is not in the backup: ${range}`);
  }
  if (atMs < start.timeMs) throw targetError(`${iso(atMs)} is before the backup: ${range}`);
  const later = await firstTransactionAfter(history, atMs, repository);
  if (later !== undefined) return later - 1;
  if (atMs <= end.timeMs) return end.index;
  throw targetError(
    `${iso(atMs)} is after the end of the backup, which may lack later writes: ${range}`,
    `restore all of it with ${sh`--timeline ${id} --position ${end.index}`}`,
  );
}

/** The log index of the first transaction with a timestamp above `atMs`, if there is one. */
export async function firstTransactionAfter(
  history: History,
  atMs: number,
  repository: Repository,
): Promise<number | undefined> {
  const earlier = history.segments.findIndex(
    ({ timeMs }) => timeMs >= atMs - BACKUP_LIMITS.clockSkewMs,
  );
  const before = history.segments[(earlier < 0 ? history.segments.length : earlier) - 1];
  let after = Math.max(startOf(history).index, before?.index ?? 0);
  // A snapshot from before the target makes the segments below it unnecessary.
  for (const { index, timeMs } of history.snapshots)
    if (timeMs <= atMs) after = Math.max(after, index);
  const candidates = history.segments.filter(({ index }) => index > after);
  for await (const { entries } of readSegments(candidates, repository)) {
    const found = entries.find((one) => one.index > after && (stampOf(one)?.timeMs ?? 0) > atMs);
    if (found === undefined) continue;
    requireSegments(history, after, found.index);
    return found.index;
  }
  return undefined;
}
