import type { LogIndex, NodeId } from "../../base/index.js";
import type { Mismatch } from "./core/judge.js";

/** A mismatched record, with the operations of the commands that last wrote it on each side. */
export interface NamedMismatch extends Mismatch {
  readonly command: string | null;
  readonly rightCommand: string | null;
}

/** A round's result for one replica. */
export interface NodeReport {
  readonly id: NodeId;
  /** `unknown`: the replica did not respond (FC-124). */
  readonly status: "equal" | "different" | "unknown";
  readonly reason: string | null;
  /** Shards whose content differs from the majority's. */
  readonly shards: readonly number[];
  /**
   * - `repair`: fetch the records in `mismatches` from the majority.
   * - `recount`: the content is correct; recompute the incremental checksums.
   * - `sync`: replace the state with a snapshot.
   * - `hand_over`: the replica is the leader and transfers leadership first.
   * - `wait`: another replica is repaired first.
   * - `report`: there is no majority, so nothing is repaired.
   */
  readonly action: "none" | "repair" | "recount" | "sync" | "hand_over" | "wait" | "report";
  /** The first differing records, sorted by key. */
  readonly mismatches: readonly NamedMismatch[];
  /** True if there are more differences than `mismatches` lists. */
  readonly more: boolean;
}

/** The result of comparing all replicas at one log position. */
export interface RoundReport {
  /** `unknown`: no difference was found, but not every replica responded. */
  readonly result: "equal" | "different" | "unknown";
  readonly depth: "sample" | "full";
  readonly index: LogIndex;
  /** Shards in which replicas differ and no content has a majority. */
  readonly undecided: readonly number[];
  readonly nodes: readonly NodeReport[];
  /** Path of the report file; null if none was written. */
  readonly dump: string | null;
}
