/**
 * Why a node began to write:
 * - `start`: a standalone node started.
 * - `election`: an election or a promotion that keeps every committed entry.
 * - `failover`: an automatic promotion that may lack committed entries.
 * - `forced`: an operator's promotion that may lack committed entries.
 * - `restore`: the first writer after a restore or a forced recovery.
 * - `unknown`: a release without timelines wrote the entries, or no leader did: they are the
 *   entry of a bootstrap or of a forced recovery.
 */
export const CAUSES = ["start", "election", "failover", "forced", "restore", "unknown"] as const;
export type TimelineCause = (typeof CAUSES)[number];

/** The consecutive entries that one process wrote in one term, up to the next timeline. */
export interface Timeline {
  readonly first: number;
  readonly term: number;
  /** A random nonce. Null if unknown: the timeline is then identified by its term alone. */
  readonly id: string | null;
  /** The node that wrote the entries; null if unknown. */
  readonly writer: string | null;
  readonly cause: TimelineCause;
  /** The members that an operator declared lost, on the timeline of that recovery's entry. */
  readonly lost?: readonly string[];
  /** Only for `defineStateMachine`. */
  readonly code?: WriterCode;
}

/** SM-24: the writer executes the entries after `applied` with the application code `id`. */
export interface WriterCode {
  readonly id: string;
  readonly applied: number;
}

/** Identifies a database across all its timelines, like PostgreSQL's system identifier. */
export interface Origin {
  readonly id: string;
  /** The first entry that was written under this id. */
  readonly first: number;
  /**
   * Whether every member learns the id. During an upgrade, a member that ran an earlier release
   * may be elected without having learned it, and then draws another.
   */
  readonly isFinal: boolean;
}

/** The identity of the entries up to `last`, whether or not the log still holds them. */
export interface History {
  readonly origin: Origin | null;
  /** In ascending order. Nothing is known about the entries before the first one. */
  readonly timelines: readonly Timeline[];
  readonly last: number;
}

export const EMPTY_HISTORY: History = { origin: null, timelines: [], last: 0 };

/** The number of timelines that a history remembers. */
export const TIMELINES_MAX = 1_000;

/** How one history relates to another. An `ancestor` is a proper prefix of the other. */
export interface Relation {
  readonly kind: "equal" | "ancestor" | "descendant" | "forked" | "foreign";
  /** The last index that both may have in common. */
  readonly common: number;
}

/** HI-1: returns what `own` is to `other`. Entries are equal unless they are known to differ. */
export function compareHistories(own: History, other: History): Relation {
  const overlaps = overlapsOf(own, other);
  const fork = overlaps.find(({ a, b }) => a.term !== b.term || haveOtherIds(a, b));
  if (own.origin !== null && other.origin !== null && own.origin.id !== other.origin.id) {
    const isRelated = overlaps.some(({ a, b }) => a.id !== null && a.id === b.id);
    const isFinal = own.origin.isFinal || other.origin.isFinal;
    if (!isRelated && isFinal) return { kind: "foreign", common: 0 };
  }
  if (fork !== undefined) return { kind: "forked", common: fork.first - 1 };
  if (own.last === other.last) return { kind: "equal", common: own.last };
  const common = Math.min(own.last, other.last);
  return { kind: own.last < other.last ? "ancestor" : "descendant", common };
}

/** Whether neither history contains the other. */
export function isDivergent({ kind }: Relation): boolean {
  return kind === "forked" || kind === "foreign";
}

/**
 * The entries of `other` that `kept` lacks, if one of them may be a client's write.
 * @param lastWrite - no later entry of `other` is such a write
 */
export function writesBeyond(
  kept: History,
  other: History,
  lastWrite: number,
): { readonly first: number; readonly last: number } | undefined {
  const { common } = compareHistories(other, kept);
  return lastWrite > common ? { first: common + 1, last: lastWrite } : undefined;
}

/** Whether two different entries have the same index and term, which defeats log matching. */
export function reusesPosition(own: History, other: History): boolean {
  return overlapsOf(own, other).some(({ a, b }) => a.term === b.term && haveOtherIds(a, b));
}

/** The history of the entries up to `index`. */
export function historyUpTo(history: History, index: number): History {
  const last = Math.min(history.last, index);
  const { origin } = history;
  return {
    origin: origin !== null && origin.first <= last ? origin : null,
    timelines: history.timelines.filter(({ first }) => first <= last),
    last,
  };
}

/** The timeline of an entry; undefined beyond the history, and before its oldest timeline. */
export function timelineAt({ timelines, last }: History, index: number): Timeline | undefined {
  return index > last ? undefined : timelines.findLast(({ first }) => first <= index);
}

function haveOtherIds(a: Timeline, b: Timeline): boolean {
  return a.id !== null && b.id !== null && a.id !== b.id;
}

interface Overlap {
  readonly first: number;
  readonly a: Timeline;
  readonly b: Timeline;
}

/** The ranges of indexes that both histories know, each with its timeline on either side. */
function overlapsOf(own: History, other: History): Overlap[] {
  const overlaps: Overlap[] = [];
  let ownAt = 0;
  let otherAt = 0;
  for (;;) {
    const a = own.timelines[ownAt];
    const b = other.timelines[otherAt];
    if (a === undefined || b === undefined) return overlaps;
    const ownEnd = own.timelines[ownAt + 1]?.first ?? own.last + 1;
    const otherEnd = other.timelines[otherAt + 1]?.first ?? other.last + 1;
    const first = Math.max(a.first, b.first);
    if (first < Math.min(ownEnd, otherEnd)) overlaps.push({ first, a, b });
    if (ownEnd <= otherEnd) ownAt += 1;
    else otherAt += 1;
  }
}
