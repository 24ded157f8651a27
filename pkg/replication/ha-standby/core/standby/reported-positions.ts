import type { LogIndex, NodeId } from "../../../../base/index.ts";
import { send } from "../../../core/turn.ts";
import { setCommit } from "../commit.ts";
import type { Turn } from "../turn.ts";

/**
 * HA-12: returns the received and durable indexes to report to `to`. Both are 0 unless this log was
 * verified to be a prefix of that node's log in the current epoch. A match from an earlier epoch is
 * not enough: `to` may now be primary with a different log, and would count these entries as copies
 * of its own.
 */
export function reportedPositions(turn: Turn, to: NodeId) {
  const { s, rules } = turn;
  const follows = s.follow?.primary === to && s.follow.epoch === s.hard.term;
  if (!follows || !s.aligned) {
    return { aligned: false, received: 0 as LogIndex, durable: 0 as LogIndex };
  }
  const durable = Math.min(s.durable, s.log.last) as LogIndex;
  const received = Math.max(durable, Math.min(s.logged, s.log.last)) as LogIndex;
  return { aligned: true, received, durable: rules.reportedDurable(received, durable) };
}

/** HA-14: follows the primary's commit index, but never beyond the local durable index. */
export function followCommit(turn: Turn): void {
  const { s, rules } = turn;
  if (s.follow === null || !s.aligned) return;
  setCommit(turn, rules.commitBound(s.follow.commit, s.log.last, s.durable) as LogIndex);
}

/**
 * HA-12: acknowledges a WAL batch with the standby's current received and durable indexes, whether
 * or not the batch was accepted.
 */
export function acknowledge(turn: Turn, to: NodeId, gapAt: LogIndex | null): void {
  const { s, options } = turn;
  const { epoch, disk } = { epoch: s.hard.term, disk: options.disk };
  send(turn, to, { kind: "wal_ack", epoch, disk, ...reportedPositions(turn, to), gapAt });
}
