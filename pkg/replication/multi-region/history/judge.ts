import type { RegionId } from "../../../base/index.js";
import { type History, isDivergent, type Relation } from "../../history/index.js";
import { NO_NONCE, streamOf } from "../../ports/index.js";
import { seqOf } from "../core/index.js";
import type { HistoryReport } from "./report.js";
import { REGION_HISTORY_RULES as RULES } from "./rules.js";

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
   * - `behind`: it lacks changes that the other no longer retains.
   * - `stranger`: each knows another region by the other's name, so either may be the wrong one.
   */
  readonly own: "intact" | "forked" | "rewound" | "behind" | "stranger";
}

/** MR-61, MR-63: compares the change streams of all origins in two regions. */
export function judge(own: Side, other: Side): Verdict {
  const relation = relationOf(own.region, own, other);
  const conflict = conflictOf(own, other) ?? staleWrites(own, other) ?? staleWrites(other, own);
  if (conflict?.kind === "foreign" && isStranger(relation, own, other))
    return { conflict, own: "stranger" };
  if (conflict?.origin === own.region) return { conflict, own: "forked" };
  const hasTimelines = own.report.hasTimelines || other.report.hasTimelines;
  if (RULES.isRewound(relation))
    return hasTimelines ? { conflict, own: "rewound" } : forkedVerdict(own.region);
  const lacks = (one: Side, source: Side): boolean =>
    RULES.lacksDropped(one.report.have, source.report.floor);
  if (conflict !== undefined || !hasTimelines || !lacks(own, other))
    return { conflict, own: "intact" };
  // If neither can catch up with the other, they began with different data.
  const foreign: Verdict = { conflict: { kind: "foreign", origin: other.region }, own: "intact" };
  return lacks(other, own) ? foreign : { own: "behind" };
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
