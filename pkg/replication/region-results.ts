/** The changes of one origin region, from sequence number `first` through `last`. */
export type RegionChangeRange = {
  readonly origin: string;
  readonly first: number;
  readonly last: number;
};

export type RegionRejoinResult = {
  readonly region: string;
  /** The region whose data replaces this region's. */
  readonly from: string;
  /** The changes that only this region has, and that it loses. */
  readonly here: readonly RegionChangeRange[];
  /** The changes that only `from` has, and that it would lose by rejoining this region instead. */
  readonly there: readonly RegionChangeRange[];
  /** Whether the copy has begun; false for a dry run. */
  readonly started: boolean;
};

export type RegionDifference = {
  /** The entity, such as `n:ID` for a node or `e:ID` for an edge. */
  readonly key: string;
  /** With `different`, both copies match their hashes, and an operator must choose one. */
  readonly kind:
    | "missing_here"
    | "missing_there"
    | "corrupt_here"
    | "corrupt_there"
    | "corrupt_in_both"
    | "different";
};

/** The comparison of this region's content with one other region's. */
export type RegionComparison = {
  readonly region: string;
  /** The outcome after repairs. */
  readonly result: "equal" | "different" | "unknown";
  /** Why the comparison is incomplete; null if it is complete. */
  readonly reason: string | null;
  readonly compared: number;
  /** The number of entities that were skipped because one of their changes was in transit. */
  readonly skipped: number;
  readonly differences: readonly RegionDifference[];
  readonly repaired: readonly RegionDifference[];
};

export type RegionsVerification = {
  readonly result: "equal" | "different" | "unknown";
  readonly regions: readonly RegionComparison[];
};

export type RegionRepairResult = {
  readonly from: string;
  readonly repaired: readonly RegionDifference[];
  /** The differences that remain; all of them after a dry run. */
  readonly differences: readonly RegionDifference[];
};
