import type { RegionId } from "../../../base/index.ts";
import { type History, isDivergent, type Relation } from "../../history/index.ts";
import { NO_NONCE, streamOf } from "../../ports/index.ts";
import { includes, seqOf } from "../core/index.ts";
import type { HistoryReport } from "./report.ts";
import { REGION_HISTORY_RULES as RULES } from "./rules.ts";

export interface Side {
  readonly region: RegionId;
  readonly report: HistoryReport;
}

/** Two regions hold changes of `origin` that cannot be merged. */
export interface StreamConflict {
  readonly kind: "forked" | "foreign";
  readonly origin: RegionId;
}

/** What another region's report means for this one. */
export interface Verdict {
  readonly conflict?: StreamConflict | undefined;
  /**
   * - `forked`: this region has written changes that the other can never accept.
   * - `rewound`: it has lost changes of its own, so a write would reuse a sequence number.
   * - `behind`: it is new or on an old disk, and lacks changes that the other no longer retains.
   * - `stranger`: each knows another region by the other's name, so either may be the wrong one.
   */
  readonly own: "intact" | "forked" | "rewound" | "behind" | "stranger";
  /** Set if the two are of one history, but streams alone cannot make them equal. */
  readonly split?: Split | undefined;
}

interface Split {
  /** Whether this region lacks changes that the other has dropped. If not, the reverse holds. */
  readonly lacksHere: boolean;
  /** MR-72: the other's changes may update entities whose tombstones were collected here. */
  readonly isStale: boolean;
}

/**
 * MR-61, MR-63: compares the change streams of all origins in two regions.
 * @param wereBothEmpty - the regions have met before the first write, so an empty one is not new
 */
export function judge(own: Side, other: Side, wereBothEmpty = false): Verdict {
  const relation = relationOf(own.region, own, other);
  const conflict = conflictOf(own, other) ?? unmergeableWrites(own, other);
  if (conflict?.kind === "foreign" && isStranger(relation, own, other))
    return { conflict, own: "stranger" };
  if (conflict?.origin === own.region) return { conflict, own: "forked" };
  const hasTimelines = own.report.hasTimelines || other.report.hasTimelines;
  if (RULES.isRewound(relation))
    return hasTimelines ? { conflict, own: "rewound" } : forkedVerdict(own.region);
  if (conflict !== undefined || !hasTimelines) return { conflict, own: "intact" };
  return judgeRetained(own, other, wereBothEmpty);
}

/** Decides how two regions of one history catch up: by their streams, a copy or a merge. */
function judgeRetained(own: Side, other: Side, wereBothEmpty: boolean): Verdict {
  const lacksHere = RULES.lacksDropped(own.report.have, other.report.floor);
  const lacksThere = RULES.lacksDropped(other.report.have, own.report.floor);
  if (!lacksHere && !(lacksThere && canMerge(own, other))) return { own: "intact" };
  const isNew = (own.report.have.size === 0 && !wereBothEmpty) || lacksBase(own, other);
  if (!lacksThere && (isNew || isOnOldDisk(own, other) || !canMerge(own, other)))
    return { own: "behind" };
  // They began with different data.
  if (lacksBase(own, other) && lacksBase(other, own))
    return { conflict: { kind: "foreign", origin: other.region }, own: "intact" };
  return { own: "intact", split: { lacksHere, isStale: staleWrites(other, own) !== undefined } };
}

/** One region's format level suffices, because the other one follows it. */
function canMerge(a: Side, b: Side): boolean {
  return a.report.merge.isEnabled || b.report.merge.isEnabled;
}

function isOnOldDisk({ report }: Side, other: Side): boolean {
  return !includes(report.have, other.report.merge.acknowledged);
}

function lacksBase({ report }: Side, other: Side): boolean {
  const base = other.report.merge.base;
  return base !== null && seqOf(report.have, base) === 0;
}

function unmergeableWrites(own: Side, other: Side): StreamConflict | undefined {
  if (!canMerge(own, other)) return staleWrites(own, other) ?? staleWrites(other, own);
  return isOnOldDisk(own, other) ? staleWrites(own, other) : undefined;
}

/**
 * Whether a fork mark can stem only from collected tombstones, which a merge handles. Where changes
 * have no nonce, it may stem from a check of their content instead.
 */
export function isMergeableFork(own: Side, other: Side): boolean {
  const seq = seqOf(other.report.have, own.region);
  const { timelines } = streamOf(own.report.streams, own.region);
  const nonce = timelines.findLast(([first]) => first <= seq)?.[1] ?? NO_NONCE;
  const isStale = staleWrites(own, other) !== undefined;
  return isStale && (seq === 0 || nonce !== NO_NONCE) && judge(own, other).split !== undefined;
}

export function forkedVerdict(origin: RegionId): Verdict {
  return { conflict: { kind: "forked", origin }, own: "forked" };
}

/** The first origin whose sequence numbers denote different changes, beginning with `own`. */
export function conflictOf(own: Side, other: Side): StreamConflict | undefined {
  for (const origin of new Set([own.region, ...own.report.have.keys()])) {
    const { kind } = relationOf(origin, own, other);
    if (kind === "forked" || kind === "foreign") return { kind, origin };
  }
  return undefined;
}

export function relationOf(origin: RegionId, own: Side, other: Side): Relation {
  const mine = historyOf(origin, own);
  const theirs = historyOf(origin, other);
  const relation = RULES.compare(mine, theirs);
  if (isDivergent(relation) || mine.origin?.id === theirs.origin?.id) return relation;
  // Changes without a nonce look alike, but are no evidence that two origins are related.
  const origins = RULES.compare({ ...mine, timelines: [] }, { ...theirs, timelines: [] });
  return origins.kind === "foreign" ? origins : relation;
}

function historyOf(origin: RegionId, { region, report }: Side): History {
  const last = seqOf(report.have, origin);
  const stream = streamOf(report.streams, origin);
  // Another region may not have learned the id yet. The origin itself can only have lost it.
  const id = stream.id ?? (region === origin ? NO_NONCE : null);
  return {
    origin: id === null || last === 0 ? null : { id, first: 1, isFinal: true },
    timelines: stream.timelines.map(([first, nonce]) => {
      return { first, term: 0, id: nonce, writer: null, cause: "election" };
    }),
    last,
  };
}

function isStranger({ kind }: Relation, own: Side, other: Side): boolean {
  if (kind !== "foreign" && kind !== "ancestor") return false;
  const { id } = streamOf(own.report.streams, other.region);
  return id !== null && id !== streamOf(other.report.streams, other.region).id;
}

/** A write to an entity whose tombstone was collected would resurrect a part of it. */
function staleWrites({ region, report }: Side, other: Side): StreamConflict | undefined {
  const { have, collected } = other.report;
  if (seqOf(report.have, region) <= seqOf(have, region)) return undefined;
  const sharesData = [...collected.keys()].some((origin) => seqOf(report.have, origin) > 0);
  const isStale = sharesData && RULES.missesDeletions(report.have, collected);
  return isStale ? { kind: "forked", origin: region } : undefined;
}
