import type { LogIndex, Position } from "../../base/index.ts";
import { type DiskConditions, diskPressureReason, SPACE_AVAILABLE } from "./disk-conditions.ts";
import type { PendingBatch } from "./state.ts";
import { type LogTurn, note } from "./turn.ts";

/**
 * Requests that the state machine apply the entries up to `upTo`, which must be committed and
 * durable. Does nothing while an earlier apply is in flight.
 */
export function applyUpTo({ s, effects }: LogTurn, upTo: LogIndex): void {
  if (s.applying !== s.applied || s.space.storageFull || upTo <= s.applied) return;
  s.applying = upTo;
  effects.push({ kind: "apply", upTo });
}

/**
 * Advances the applied index and completes the pending writes up to it.
 * @param end - called once per completed write, whose entry is `batch.first + offset`
 */
export function markApplied(
  turn: LogTurn,
  applied: LogIndex,
  end: (batch: PendingBatch, offset: number) => void,
): void {
  const { s } = turn;
  s.applied = applied;
  s.answered = Math.max(s.answered, applied) as LogIndex;
  if (s.space.storageFull) setDiskConditions(turn, { ...s.space, storageFull: false });
  if (s.waiting.length === 0) return;
  const waiting: PendingBatch[] = [];
  for (const batch of s.waiting) {
    const reached = Math.min(batch.tickets.length, Math.max(0, applied - batch.first + 1));
    for (let offset = 0; offset < reached; offset += 1) end(batch, offset);
    if (reached === 0) waiting.push(batch);
    else if (reached < batch.tickets.length) waiting.push(withoutFirst(batch, reached));
  }
  s.waiting = waiting;
}

function withoutFirst({ first, term, tickets, wants }: PendingBatch, count: number): PendingBatch {
  return {
    first: (first + count) as LogIndex,
    term,
    tickets: tickets.slice(count),
    wants: wants?.slice(count),
  };
}

/**
 * Lets the waiting reads proceed whose read index has been applied.
 * @param hasReached - tests whether the applied index satisfies a read index
 */
export function releaseReads(
  { s, effects }: LogTurn,
  hasReached: (applied: LogIndex, index: LogIndex) => boolean,
): void {
  const left = s.readyReads.filter(({ ticket, index }) => {
    if (!hasReached(s.applied, index)) return true;
    effects.push({ kind: "read_ready", ticket, index });
    return false;
  });
  if (left.length < s.readyReads.length) s.readyReads = left;
}

/**
 * Handles an apply that the state machine rolled back for lack of disk space. Resets the applied
 * index, so that the entries are replayed from the log later.
 */
export function onApplyRefused(turn: LogTurn, { position }: { readonly position: Position }): void {
  const { s } = turn;
  s.applied = position.index;
  s.applying = position.index;
  setDiskConditions(turn, { ...s.space, storageFull: true });
}

/** Retries an apply that failed for lack of disk space. */
export function retryApply({ s, effects }: LogTurn, upTo: LogIndex): void {
  if (!s.space.storageFull || s.applying !== s.applied) return;
  s.applying = upTo;
  effects.push({ kind: "apply", upTo });
}

export function setDiskConditions(turn: LogTurn, space: DiskConditions): void {
  const before = diskPressureReason(turn.s.space);
  const after = diskPressureReason(space);
  turn.s.space = space;
  if (before === null && after !== null) note(turn, "writes_refused", after);
  if (before !== null && after === null) note(turn, "writes_resumed", SPACE_AVAILABLE);
}
