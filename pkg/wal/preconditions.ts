import { invariant, type Position } from "../base/index.ts";
import type { Entry, HardState } from "../replication/ports/index.ts";
import { RECORD_BYTES } from "./format.ts";
import { LOG_LIMITS } from "./limits.ts";

/**
 * Asserts that the entries continue the log and respect the size limits.
 * @param segmentBytes - current size of the segment that would receive the entries
 */
export function assertEntries(
  entries: readonly Entry[],
  last: Position,
  segmentBytes: number,
): void {
  let index: number = last.index;
  let term: number = last.term;
  let bytes = segmentBytes;
  for (const entry of entries) {
    invariant(entry.index === index + 1, "appended entries have consecutive indexes");
    invariant(entry.term >= term, "entry terms never decrease");
    invariant(
      entry.payload.length <= LOG_LIMITS.payloadBytesMax,
      "a payload does not exceed payloadBytesMax",
    );
    index = entry.index;
    term = entry.term;
    bytes += entry.payload.length + RECORD_BYTES;
  }
  invariant(
    bytes <= LOG_LIMITS.segmentBytesHardMax,
    "a segment stays within segmentBytesHardMax between syncs",
  );
}

export function assertHardState(now: HardState, next: HardState): void {
  invariant(next.term >= now.term, "the term of the hard state never goes back");
  invariant(next.commit >= now.commit, "the committed index never goes back");
  invariant(next.epoch >= now.epoch, "the fencing epoch never goes back");
  invariant(
    next.term > now.term || now.votedFor === null || next.votedFor === now.votedFor,
    "a vote is kept for the whole term",
  );
}

/**
 * Whether two hard states differ at most in the commit index, which a node can recover from the
 * leader after a crash.
 */
export function differsOnlyInCommit(one: HardState, other: HardState): boolean {
  return one.term === other.term && one.votedFor === other.votedFor && one.epoch === other.epoch;
}
