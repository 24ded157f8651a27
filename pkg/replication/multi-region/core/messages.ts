import type { RegionId } from "../../../base/index.ts";
import type { StreamIdentity, Vector } from "../../ports/index.ts";

export type { Vector } from "../../ports/index.ts";

/** Consecutive changes of one region. */
export interface ChangesRun {
  readonly origin: RegionId;
  readonly firstSeq: number;
  readonly texts: readonly string[];
}

/** A request from one region's leader to another region. */
export interface ChangesMessage {
  readonly from: RegionId;
  /** The sender's version vector at send time, including its own changes. */
  readonly contains: Vector;
  /**
   * The changes, grouped by origin region, in causal order. Empty if the message only reports the
   * sender's version vector.
   */
  readonly runs: readonly ChangesRun[];
  /** The timelines of the changes, which the receiver records with them. */
  readonly streams?: readonly StreamIdentity[] | undefined;
}

/**
 * Why the receiver refuses the sender's changes:
 * - `stranger`: the sender is not in the receiver's region list.
 * - `lost`: the receiver has stopped replicating with the sender.
 * - `settings`: their conflict resolution strategies or region lists differ.
 * - `history`: one of the two regions is forked, or must catch up first.
 */
export type Refusal = "stranger" | "lost" | "settings" | "history";

/** `have` is the version vector of the receiver's committed state. */
export type ChangesResponse =
  | {
      readonly kind: "accepted";
      readonly have: Vector;
      /**
       * Whether the receiver has recorded the sender's version vector, so that it need not be
       * reported again.
       */
      readonly learned: boolean;
    }
  /** The receiver lacks earlier changes. It must first reach the version vector `missing`. */
  | { readonly kind: "gap" | "missing_dependency"; readonly have: Vector; readonly missing: Vector }
  /** The receiver has too many Raft proposals in flight and accepted none of the changes. */
  | { readonly kind: "busy"; readonly have: Vector }
  /** The request failed, and it is unknown whether its changes were applied. */
  | { readonly kind: "failed" }
  | { readonly kind: "not_leader"; readonly leader: string | null }
  /**
   * The receiver refuses all changes from the sender until an operator corrects the settings or
   * restores the region from a snapshot.
   */
  | { readonly kind: "refused"; readonly reason: Refusal };
