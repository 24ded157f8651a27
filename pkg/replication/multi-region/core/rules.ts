import type { Vector } from "./messages.js";
import { includes } from "./vectors.js";

/**
 * The decisions that rule out loss, premature acknowledgement and endless traffic, one function
 * each, so that tests can inject a wrong one. Production uses `STREAM_RULES`.
 */
export interface StreamRules {
  /** MR-31: the sender resumes from the receiver's position, not from its own send position. */
  resumeAt(have: number, sent: number): number;
  /** MR-34: a receiver reports applied changes only, not those in flight. */
  contained(have: Vector, planned: Vector): Vector;
  /** MR-36: whether the version vector has advanced since it was last reported. */
  hasAdvanced(contains: Vector, reported: Vector): boolean;
  /** MR-38: a wait ends once a region has acknowledged the change. */
  isAcknowledged(seq: number, acknowledged: number): boolean;
}

export const STREAM_RULES: StreamRules = {
  resumeAt: (have) => have,
  contained: (have) => have,
  hasAdvanced: (contains, reported) => !includes(reported, contains),
  isAcknowledged: (seq, acknowledged) => seq <= acknowledged,
};
