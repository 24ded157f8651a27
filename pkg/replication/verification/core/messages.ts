import type { LogIndex, NodeId } from "../../../base/index.ts";
import type { ContentQuery, ContentResults } from "../../ports/index.ts";
import type { Evidence } from "./review.ts";
import type { SelfCheck } from "./self-check.ts";

/**
 * The payload of a marker, the log entry at which replicas are compared or repaired. Every replica
 * opens a read snapshot when it applies the marker, so all can be queried at the same log position
 * while they continue to apply.
 */
export type Marker = { readonly id: string } & (
  | { readonly action: "compare" }
  /** Repair: replica `node` fetches the records in `keys` from its peers, as of this marker. */
  | { readonly action: "repair"; readonly node: NodeId; readonly keys: readonly string[] }
  /** Full resync: replica `node` installs a snapshot that replica `source` takes at this marker. */
  | {
      readonly action: "sync";
      readonly node: NodeId;
      readonly source: NodeId;
      /** An operator has named `source`; the log may not reproduce its state. */
      readonly chosen?: true;
      /** The leader's release checks a primary before it replaces a standby. 0.10.0 does not. */
      readonly checked?: true;
      /** `node` has requested the snapshot, and ignores it if it is no longer overruled. */
      readonly overruled?: true;
    }
);

/**
 * Requests a replica's checksums, one per partition of its data, which it updates as it applies
 * entries. Also requests a sample of its records, if the state machine supports that.
 */
export interface DigestQuery {
  readonly kind: "digest";
  readonly sample: (ContentQuery & { readonly kind: "sample" }) | null;
}

export type VerifyQuery =
  | ContentQuery
  | DigestQuery
  | { readonly kind: "outcomes" }
  /** Requests the checksums of a state that is rebuilt from a verified snapshot and the log. */
  | { readonly kind: "replay" }
  /**
   * Requests the status of the repair or snapshot install that the marker assigned to this node.
   */
  | { readonly kind: "progress" }
  /** Asks whether the snapshot taken at the marker is still being sent. */
  | { readonly kind: "snapshot" }
  /**
   * Ends the verification round. `matchesMajority` is true if the receiving node's data matches the
   * majority's.
   */
  | {
      readonly kind: "end";
      readonly matchesMajority: boolean;
      /** All compared replicas are equal, and they are a majority. */
      readonly verified?: boolean | undefined;
      /** The index of an acknowledged command that the receiving node rejected. */
      readonly rejected?: number | undefined;
      /** The names of the replicas that differ and that only an operator may replace. */
      readonly diverged?: readonly string[] | undefined;
      /** The names of the replicas that were not found equal, for any reason. */
      readonly unconfirmed?: readonly string[] | undefined;
    };

export interface VerifyAnswers extends ContentResults {
  readonly digest: {
    readonly shards: readonly number[];
    readonly sample: ContentResults["sample"] | null;
  };
  readonly progress: "running" | "done" | "failed";
  readonly snapshot: boolean;
  readonly outcomes: Evidence;
  /** Null if the replica cannot rebuild its state. */
  readonly replay: SelfCheck | null;
  readonly end: null;
}

/** A query about the content at the marker with log index `index`. */
export interface VerifyRequest {
  readonly index: LogIndex;
  readonly query: VerifyQuery;
}

/**
 * A replica's response to a verification query. Status `unknown` means that the replica could not
 * answer; it is then never counted as matching the others (FC-124).
 */
export type VerifyReply<Kind extends keyof VerifyAnswers = keyof VerifyAnswers> =
  | {
      readonly status: "ready";
      readonly applied: LogIndex;
      /**
       * The node has known corruption, or is quarantined: it was found to diverge, and refuses
       * linearizable reads until it is repaired.
       */
      readonly quarantined: boolean;
      readonly result: VerifyAnswers[Kind];
      /** Why a repair has failed. */
      readonly failure?: string;
      /** The node is overruled. `result` then has placeholders, for leaders that do not read this. */
      readonly overruled?: true;
    }
  | { readonly status: "unknown"; readonly reason: string };
