import type { CopiedState, EntityText, VectorPairs } from "./region-history.ts";

export interface MergePage {
  readonly entities: readonly EntityText[];
  /** Encoded closed conflicts. */
  readonly closed: readonly string[];
}

/** The region operations of format level 9. */
export type MergeOperation =
  /** Stops retaining the changes up to `floor`. A region that lacks them has to merge. */
  | { readonly op: "trim"; readonly floor: VectorPairs }
  /** Stores the next page of another region's state, without any visible effect. */
  | ({ readonly op: "stage" } & MergePage)
  /** Discards the staged pages. */
  | { readonly op: "unstage" }
  /**
   * Merges the staged pages, which belong to `state`. If they are too many for one entry, it begins
   * the phase `copying` instead, and each repetition merges a part.
   */
  | { readonly op: "merge"; readonly state: CopiedState; readonly pages: number };
