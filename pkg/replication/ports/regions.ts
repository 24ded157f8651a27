import type { Awaitable, RegionId } from "../../base/index.ts";
import type { RegionHistory } from "./region-history.ts";
import type { RegionQuery, RegionResult } from "./region-queries.ts";

/** A version vector: the number of contiguous changes from each region. An absent region is 0. */
export type Vector = ReadonlyMap<RegionId, number>;

/**
 * An operator's most recent choice of the region that clients should use. The highest epoch wins,
 * and the greater region name breaks ties.
 */
export interface Promotion {
  readonly region: RegionId;
  /** Starts at 1. Each promotion uses the highest epoch known to its region, plus one. */
  readonly epoch: number;
}

/** A region's replication metadata at the applied position. */
export interface RegionInfo {
  readonly self: RegionId;
  /** The remote regions, in ascending order. */
  readonly others: readonly RegionId[];
  readonly strategy: string;
  /** Maximum tolerated clock skew of a remote region, in milliseconds. */
  readonly driftMsMax: number;
  /** The version vector of the changes applied here, including this region's own. */
  readonly have: Vector;
  /**
   * The compaction point: for each origin region, the changes up to this sequence number are no
   * longer retained.
   */
  readonly floor: Vector;
  /** The changes that each remote region is known to have applied. */
  readonly known: ReadonlyMap<RegionId, Vector>;
  /** Regions excluded from replication, by an operator or because their backlog grew too large. */
  readonly lost: ReadonlySet<RegionId>;
  /** The latest promotion known to this region; undefined if there has been none. */
  readonly promotion?: Promotion | undefined;
  /** The physical part of the region's hybrid logical clock, in Unix milliseconds. */
  readonly clockMs: number;
  /**
   * True if some indexes or constraints have yet to be sent to the other regions, because they were
   * created before the cluster supported cross-region schema replication.
   */
  readonly hasUnpublishedSchema?: boolean | undefined;
  /** Undefined below format level 8. */
  readonly history?: RegionHistory | undefined;
  /** True from format level 9 on, at which a region can merge the state of another. */
  readonly canMerge?: boolean | undefined;
  /** The region whose first change stands for the data that existed before the bootstrap. */
  readonly base?: RegionId | undefined;
  /**
   * This node buffers the openings and endings of conflicts after the changes in `since`. The latest
   * has the log index `lastIndex`, which is 0 if there is none.
   */
  readonly conflictBuffer?: { readonly since: Vector; readonly lastIndex: number } | undefined;
  /** The fork mark for each region from which this one has forked; undefined if there is none. */
  readonly forks?: ReadonlyMap<RegionId, number> | undefined;
}

/**
 * Limits the number and total length of the changes returned by one read. Both limits must be at
 * least 1. At least one change is returned if any exists.
 */
export interface ChangeLimits {
  readonly countMax: number;
  readonly charsMax: number;
}

/** Consecutive serialized changes from one origin region. */
export interface RetainedChanges {
  /** Sequence number of the first change. */
  readonly firstSeq: number;
  /**
   * The serialized changes, possibly fewer than are retained. Empty if there are none after the
   * requested sequence number.
   */
  readonly texts: readonly string[];
}

/**
 * The multi-region change log of a state machine. Optional: see `StateMachine.regions`. Calls may
 * be concurrent with any other call, and see the state applied when they run.
 */
export interface RegionLog {
  /** True if a user-supplied function resolves conflicts (strategy `resolver`). */
  readonly resolves?: boolean | undefined;
  /** Returns the region's replication metadata, or undefined until the region is bootstrapped. */
  facts(): Awaitable<RegionInfo | undefined>;
  /**
   * Reads the retained changes of `origin`, local or remote, after sequence number `after`.
   * @throws ReplicationError `COMPACTED` if the next change is no longer retained
   */
  changes(origin: RegionId, after: number, limits: ChangeLimits): Awaitable<RetainedChanges>;
  /** Reads entities for verification between regions, and for copying one region from another. */
  inspect?(query: RegionQuery): Awaitable<RegionResult | undefined>;
}
