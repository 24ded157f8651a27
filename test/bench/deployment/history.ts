/** What the applications record during a deployment, and the checks of it. */

/** The system's monotonic clock, which all processes of a machine share. */
export const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;

/** The record of one application process. */
export interface History {
  /** The Raft group or pair of its node. */
  readonly group: string;
  /** In call order. */
  readonly writes: { readonly key: string; acknowledgedMs?: number }[];
  /** Excludes the requests that were in flight when their own node stopped. */
  readonly failures: string[];
  readonly staleReads: string[];
  readonly tasks: { readonly startMs: number; abortMs?: number }[];
}

/** The final state of one replica. */
export interface Content {
  /** Distinct, in the order in which they were applied. */
  readonly keys: readonly string[];
  /** The number of applied writes, which exceeds that of the keys if one was repeated. */
  readonly applied: number;
}

const acknowledgedKeys = ({ writes }: History): string[] =>
  writes.filter(({ acknowledgedMs }) => acknowledgedMs !== undefined).map(({ key }) => key);

export function countLost(histories: readonly History[], { keys }: Content): number {
  const present = new Set(keys);
  return histories.flatMap(acknowledgedKeys).filter((key) => !present.has(key)).length;
}

/** Counts the acknowledged writes that were applied before their caller's previous one. */
export function countReordered(histories: readonly History[], { keys }: Content): number {
  const positions = new Map(keys.map((key, at) => [key, at]));
  return histories.flatMap((history) =>
    acknowledgedKeys(history)
      .flatMap((key) => positions.get(key) ?? [])
      .filter((position, at, all) => position < (all[at - 1] ?? 0)),
  ).length;
}

/** Counts the leader tasks that started before an earlier one was aborted. */
export function countOverlaps(histories: readonly History[]): number {
  const tasks = histories.flatMap(({ tasks }) => tasks).sort((a, b) => a.startMs - b.startMs);
  if (tasks.length === 0) throw new Error("no leader task has run");
  return tasks.filter(({ startMs }, at) =>
    tasks.slice(0, at).some(({ abortMs = Infinity }) => startMs < abortMs),
  ).length;
}

/** The longest time without an acknowledgement, among those that overlap the period. */
export function longestPauseMs(
  histories: readonly History[],
  fromMs: number,
  toMs: number,
): number {
  const times = histories
    .flatMap(({ writes }) => writes.flatMap(({ acknowledgedMs }) => acknowledgedMs ?? []))
    .filter((ms) => ms > fromMs)
    .sort((a, b) => a - b);
  let longestMs = 0;
  let previousMs = fromMs;
  for (const ms of [...times, toMs]) {
    if (previousMs >= toMs) break;
    longestMs = Math.max(longestMs, ms - previousMs);
    previousMs = ms;
  }
  return longestMs;
}
