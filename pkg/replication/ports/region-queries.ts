import type { RegionId } from "../../base/index.ts";
import type { ConflictChange } from "./conflict-events.ts";
import type { ContentRecord } from "./content.ts";
import type { CopiedState, EntityText, VectorPairs } from "./region-history.ts";

/** The entity keys above `after`, up to and including `upTo`. */
export interface KeyRange {
  readonly after: string;
  readonly upTo: string;
}

/**
 * All entity keys: nodes, then edges, which need their endpoints, then the schema and users. A
 * query stays within one of these ranges.
 */
export const KEY_RANGES: readonly KeyRange[] = [
  { after: "n:", upTo: "n;" },
  { after: "e:", upTo: "e;" },
  { after: "", upTo: "e:" },
  { after: "e;", upTo: "n:" },
  { after: "n;", upTo: "~" },
];

/** What regions compare of one entity. */
export interface EntitySummary {
  readonly key: string;
  /** A hash that is independent of log indexes and garbage collection; 0 if deleted or absent. */
  readonly hash: number;
  /** The changes whose versions the entity holds. */
  readonly dots: VectorPairs;
  /** False if a row fails its hash, or the visible record contradicts the CRDT state. */
  readonly isIntact: boolean;
}

export interface EntityDetail extends EntitySummary {
  readonly text: string | null;
  /** The hashes of the fields, which add up to `hash`. */
  readonly fields: readonly number[];
}

/** A bounded read of a region's applied state, for verifying, copying or merging it. */
export type RegionQuery =
  /** @param unless - the summaries are omitted if all are intact and have this digest */
  | {
      readonly kind: "summaries";
      readonly range: KeyRange;
      readonly unless: number | null;
      readonly keysMax?: number;
    }
  | { readonly kind: "details"; readonly keys: readonly string[] }
  /** Reads the unverified rows that a repair is about to replace. */
  | { readonly kind: "rows"; readonly keys: readonly string[] }
  /** Whether the content is consistent with having applied this encoded change. */
  | { readonly kind: "holds"; readonly change: string }
  /** Pins the current state under the name `pin`, replacing the region's earlier pin. */
  | { readonly kind: "pin"; readonly region: RegionId; readonly pin: string }
  /** Reads the pinned state, or the current one if `pin` is null. */
  | { readonly kind: "texts"; readonly range: KeyRange; readonly pin: string | null }
  /** As `texts`, with the hash of each entity, and whether `have` covers all its writes. */
  | {
      readonly kind: "hashes";
      readonly range: KeyRange;
      readonly pin: string | null;
      readonly have: VectorPairs;
    }
  /** Measures the next stored changes of an origin, until they reach `bytesMax`. */
  | {
      readonly kind: "sizes";
      readonly origin: RegionId;
      readonly after: number;
      readonly bytesMax: number;
    }
  /** Whether the staged pages are too many to merge in one log entry. */
  | { readonly kind: "needs parts" }
  /** The buffered openings and endings of conflicts in a range of log indexes. */
  | { readonly kind: "conflict changes"; readonly after: number; readonly upTo: number }
  /** The keys of those entities of another region that a merge would change here. */
  | {
      readonly kind: "unmerged";
      readonly entities: readonly EntityText[];
      readonly have: VectorPairs;
      readonly collected: VectorPairs;
    }
  /** Reads pinned closed conflicts. The empty last page releases the pin. */
  | { readonly kind: "closed"; readonly offset: number; readonly pin: string };

/** A page covers the requested range up to its own `upTo`. */
export interface RegionResults {
  readonly summaries: {
    readonly have: VectorPairs;
    readonly upTo: string;
    readonly digest: number | null;
    readonly entities: readonly EntitySummary[] | null;
  };
  /** Covers at least the first key. */
  readonly details: { readonly have: VectorPairs; readonly entities: readonly EntityDetail[] };
  readonly rows: readonly ContentRecord[];
  readonly holds: boolean;
  readonly pin: CopiedState;
  readonly texts: { readonly upTo: string; readonly entities: readonly EntityText[] };
  readonly hashes: {
    readonly upTo: string;
    readonly entities: readonly {
      readonly key: string;
      readonly text: string;
      readonly hash: number;
      readonly isCovered: boolean;
    }[];
  };
  readonly sizes: { readonly upTo: number; readonly bytes: number };
  readonly "needs parts": boolean;
  readonly "conflict changes": {
    readonly changes: readonly ConflictChange[];
    readonly isComplete: boolean;
  };
  readonly unmerged: readonly string[];
  readonly closed: readonly string[];
}

export type RegionResult = RegionResults[keyof RegionResults];
