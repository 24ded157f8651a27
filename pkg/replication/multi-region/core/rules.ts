import type { Vector } from "./messages.ts";
import { includes } from "./vectors.ts";

/**
 * The decisions of the cross-region replication protocol that prevent lost changes, premature
 * acknowledgements and endless message exchange. Each is a function so that tests can inject a
 * faulty one. Production uses `STREAM_RULES`.
 */
export interface StreamRules {
  /**
   * MR-31: returns the sequence number after which to resume sending: the last one the receiver has
   * (`have`), not the last one sent.
   */
  resumeAt(have: number, sent: number): number;
  /**
   * MR-34: returns the version vector that a receiver acknowledges: applied changes only (`have`),
   * not those still being committed (`planned`).
   */
  contained(have: Vector, planned: Vector): Vector;
  /** MR-36: whether the version vector has advanced since it was last reported. */
  hasAdvanced(contains: Vector, reported: Vector): boolean;
  /**
   * MR-38: whether another region has acknowledged the local change `seq`, so that the client's
   * response may be sent.
   */
  isAcknowledged(seq: number, acknowledged: number): boolean;
}

export const STREAM_RULES: StreamRules = {
  resumeAt: (have) => have,
  contained: (have) => have,
  hasAdvanced: (contains, reported) => !includes(reported, contains),
  isAcknowledged: (seq, acknowledged) => seq <= acknowledged,
};
