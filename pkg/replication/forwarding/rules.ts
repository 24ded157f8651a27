import type { ErrorCode } from "../errors.ts";

/** The forwarded messages of one node, as the leader has received them. */
export interface Chain {
  /** The sequence number of the last accepted message. */
  last: number;
  /** The leader has refused a write of one of these messages. */
  isBroken: boolean;
}

/** The decisions on which call order and the availability of reads depend. */
export const ROUTING_RULES = {
  /** DR-40: a new write is sent at once only if no earlier one waits for a retry. */
  maySendNew: (waitingCount: number): boolean => waitingCount === 0,

  /** DR-40: the leader accepts a message only if it has accepted all of its predecessor. */
  continuesChain: (chain: Chain | undefined, after: number): boolean =>
    chain?.last === after && !chain.isBroken,

  /** DR-40: a refused write is not retried once a later write has been applied. */
  isOvertaken: (order: number, appliedOrder: number): boolean => order < appliedOrder,

  /** DR-44: a write waits for a leader until its deadline, or without one for the default time. */
  waitsUntilMs: (deadlineMs: number | undefined, defaultMs: number): number =>
    deadlineMs ?? defaultMs,

  /** DR-41: a read that failed for lack of a leader is retried. */
  retriesRead: (code: ErrorCode): boolean =>
    code === "NOT_LEADER" || code === "NO_LEADER" || code === "NO_QUORUM",
};
