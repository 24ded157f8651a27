import { isSafeCount, parseRegionId, type RegionId } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";

/** The JSON form of a version vector. */
export type VectorPairs = readonly (readonly [origin: RegionId, seq: number])[];

/** The changes that one leader wrote: the first sequence number, and a random nonce. */
export type StreamTimeline = readonly [first: number, nonce: string];

/** The nonce of the changes that a region wrote before its first timeline. */
export const NO_NONCE = "";

/** Identifies the changes of one origin region. */
export interface StreamIdentity {
  readonly origin: RegionId;
  /** The nonce of the origin's first timeline, even if that one stayed empty. Null if unknown. */
  readonly id: string | null;
  /** In ascending order. The oldest may have been pruned. */
  readonly timelines: readonly StreamTimeline[];
}

/** The state of a region that takes no writes until it has caught up with the others. */
export interface RegionRecovery {
  /** While `copying`, the content is partly replaced and must not be read. */
  readonly phase: "behind" | "copying";
  /** The source that an operator chose; null if any region that has all local changes will do. */
  readonly from: RegionId | null;
}

/** The pages of another region's state that are stored here, but not merged yet. */
export interface StagedMerge {
  /** The pages before this one have been merged. */
  readonly next: number;
  readonly pages: number;
  /** Set while a merge that takes several log entries is being applied. */
  readonly state: CopiedState | null;
}

/** The part of a region's replicated state that exists from format level 8 on. */
export interface RegionHistory {
  readonly streams: readonly StreamIdentity[];
  /** Tombstones up to this version vector may have been garbage-collected. */
  readonly collected: VectorPairs;
  readonly recovery: RegionRecovery | null;
  /** The fork marks of the region that this one last copied, which that copy has resolved. */
  readonly resolved: readonly number[];
  readonly merge?: StagedMerge | undefined;
}

/**
 * A reserved origin. An entry for it in the recorded version vector of another region marks this
 * region as forked from that one. Unlike a new field, every release applies and keeps such an entry.
 */
export const FORK_MARK = "--fork-mark--" as RegionId;

/** An entity's key and encoded CRDT state; null if it has none. */
export type EntityText = readonly [key: string, text: string | null];

/** The region-wide state that belongs to a copy of all entities. */
export interface CopiedState {
  readonly have: VectorPairs;
  readonly clock: readonly [ms: number, counter: number];
  readonly streams: readonly StreamIdentity[];
  readonly collected: VectorPairs;
  readonly marks: readonly number[];
}

/** The region operations of format level 8. */
export type HistoryOperation =
  /** Begins a timeline with the region's next change. */
  | { readonly op: "begin"; readonly nonce: string }
  /** Begins, advances or ends a recovery. `unmark` removes all fork marks. */
  | { readonly op: "recovery"; readonly recovery: RegionRecovery | null; readonly unmark: boolean }
  /** Overwrites entities and appends encoded closed conflicts, in the phase `copying`. */
  | {
      readonly op: "copy";
      readonly entities: readonly EntityText[];
      readonly closed: readonly string[];
    }
  /** Ends the phase `copying` at the position of the source, and begins a timeline. */
  | {
      readonly op: "copied";
      readonly from: RegionId;
      readonly state: CopiedState;
      readonly nonce: string;
    }
  /** Overwrites possibly corrupt entities, except those written after the log index `index`. */
  | { readonly op: "repair"; readonly entities: readonly EntityText[]; readonly index: number };

export function streamOf(streams: readonly StreamIdentity[], origin: RegionId): StreamIdentity {
  const found = streams.find((stream) => stream.origin === origin);
  return found ?? { origin, id: null, timelines: [[1, NO_NONCE]] };
}

export function isNonce(value: unknown): value is string {
  return typeof value === "string" && /^[0-9a-f]{1,32}$/.test(value);
}

export function isVectorPairs(value: unknown): value is VectorPairs {
  return (
    Array.isArray(value) &&
    value.every((pair) => Array.isArray(pair) && isRegion(pair[0]) && isSafeCount(pair[1]))
  );
}

/** @throws ReplicationError `INVALID` if the value is malformed */
export function toStreams(value: unknown): readonly StreamIdentity[] {
  if (Array.isArray(value) && value.every(isStream)) return value;
  throw new ReplicationError("INVALID", "streams must list origins with ascending timelines", {
    field: "streams",
  });
}

function isStream(value: unknown): value is StreamIdentity {
  const { origin, id, timelines } = Object(value);
  if (!isRegion(origin) || !(id === null || isNonce(id)) || !Array.isArray(timelines)) return false;
  return timelines.every(
    (timeline, at) =>
      Array.isArray(timeline) &&
      isSafeCount(timeline[0]) &&
      timeline[0] > (timelines[at - 1]?.[0] ?? 0) &&
      (timeline[1] === NO_NONCE || isNonce(timeline[1])),
  );
}

function isRegion(value: unknown): boolean {
  return typeof value === "string" && parseRegionId(value) !== undefined;
}
