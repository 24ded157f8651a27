import type { JsonValue } from "../../base/index.ts";
import type { WriteOptions } from "../replicator.ts";

/** One of the concurrent writes of a conflict. */
export interface ConflictSide {
  /** The region that accepted the write. */
  readonly origin: string;
  /** The write's sequence number in its origin region. */
  readonly seq: number;
  /** The write's hybrid logical clock timestamp. */
  readonly clock: string;
  /** The value written. Absent for a deletion. */
  readonly value?: JsonValue | undefined;
}

/** Concurrent writes of several regions that disagree on a field, or together violate a constraint. */
export interface RegionConflict {
  /** The conflict's id, which is the same in every region. */
  readonly id: string;
  /** The entity, such as `n:ID` for a node or `e:ID` for an edge. */
  readonly key: string;
  /** The field in conflict, such as `property:NAME`. */
  readonly field: string;
  /** The type of conflict, such as `value` or `update_delete`. */
  readonly kind: string;
  /** The winning write, whose value reads return unless the conflict is `superseded`. */
  readonly winner: ConflictSide;
  readonly losers: readonly ConflictSide[];
  /** A later write has replaced these versions, and under `manual` has left the conflict open. */
  readonly superseded?: true | undefined;
  /** How the conflict ended; undefined while it is open. */
  readonly how?: "overwritten" | "resolved";
}

/**
 * `current` ends the conflict and leaves the data as it is. With `entity`, the choice also ends the
 * entity's other conflicts, each in favour of the same region.
 */
export type ConflictChoice =
  | { readonly keep: "winner" | "current"; readonly entity?: boolean | undefined }
  | {
      readonly keep: "loser";
      readonly origin: string;
      readonly seq: number;
      readonly entity?: boolean | undefined;
    }
  /** Replaces the conflicting values with a new one. Valid only for a conflict on a property. */
  | { readonly value: JsonValue };

export interface ConflictPageOptions {
  /** Selects whether open or ended conflicts are listed. Default: `open`. */
  readonly state?: "open" | "ended" | undefined;
  /** Pagination cursor: the `next` value of the previous page. */
  readonly after?: string | undefined;
  /** Page size, from 1 to 1,000. Default: 100. */
  readonly limit?: number | undefined;
}

export interface RegionConflictPage {
  readonly conflicts: readonly RegionConflict[];
  /** Cursor to pass as `after` for the next page; null on the last page. */
  readonly next: string | null;
}

export type ResolveConflictOptions = WriteOptions;
