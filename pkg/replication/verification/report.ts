import type { LogIndex, NodeId } from "../../base/index.ts";
import type { Mismatch } from "./core/judge.ts";

/**
 * A record that differs between a replica and the majority, with a description of the command that
 * last wrote each of the two versions.
 */
export interface NamedMismatch extends Mismatch {
  readonly command: string | null;
  readonly rightCommand: string | null;
}

/** The result of one verification round (a comparison of all replicas) for one replica. */
export interface NodeReport {
  readonly id: NodeId;
  /**
   * Whether the replica's data matches the majority's; `unknown` if it did not respond (FC-124).
   */
  readonly status: "equal" | "different" | "unknown";
  readonly reason: string | null;
  /** The shards (hash partitions of the keys) whose content differs from the majority's. */
  readonly shards: readonly number[];
  /**
   * The repair chosen for the replica:
   * - `repair`: fetch the records in `mismatches` from the majority.
   * - `recount`: the content is correct; recompute the checksums that are maintained during apply.
   * - `sync`: replace the state with a snapshot.
   * - `hand_over`: the replica is the leader and transfers leadership first.
   * - `wait`: another replica is repaired first.
   * - `report`: there is no majority, or the replica may hold acknowledged writes; nothing is repaired.
   */
  readonly action: "none" | "repair" | "recount" | "sync" | "hand_over" | "wait" | "report";
  /** The first differing records, sorted by key. */
  readonly mismatches: readonly NamedMismatch[];
  /** True if there are more differences than `mismatches` lists. */
  readonly more: boolean;
}

/** The result of comparing all replicas at one log position. */
export interface RoundReport {
  /** Whether all replicas match; `unknown` if no difference was found but not all responded. */
  readonly result: "equal" | "different" | "unknown";
  readonly depth: "sample" | "full";
  readonly index: LogIndex;
  /** The shards whose content differs between replicas, with no majority for any one version. */
  readonly undecided: readonly number[];
  readonly nodes: readonly NodeReport[];
  /** Path of the report file; null if none was written. */
  readonly dump: string | null;
}

export type KeepReplicaResult = {
  readonly kept: string;
  /** The replicas that differed. Each has set its old state aside. */
  readonly replaced: readonly string[];
  /** The comparison of all replicas afterwards, at log index `index`. */
  readonly result: RoundReport["result"];
  readonly index: number;
};
