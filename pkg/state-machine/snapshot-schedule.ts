import { MACHINE_LIMITS } from "./limits.ts";

export interface SnapshotSettings {
  readonly snapshotIntervalMs: number;
  readonly snapshotThresholdEntries: number;
  readonly snapshotsRetained: number;
}

/** The log entries, command bytes and time accumulated since the last snapshot. */
export interface SnapshotBacklog {
  readonly entries: number;
  readonly commandBytes: number;
  readonly elapsedMs: number;
  /** Serialized size of the application's state when it was last measured. */
  readonly stateBytes: number;
}

/** The size of a WAL record's header. */
const RECORD_BYTES = 32;

/**
 * Whether a snapshot should be saved now (SM-5). Saving a large state after every fixed number of
 * entries would make the cost of a write proportional to the state's size. The entry threshold
 * therefore applies only once the log has outgrown the state (Ongaro's dissertation, section
 * 5.1.2).
 * @param nextTurnMs the time until this node could save again. The log's growth until then is
 * counted in advance, up to its growth so far, so that taking turns does not lengthen the log.
 */
export function isSnapshotDue(
  backlog: SnapshotBacklog,
  settings: SnapshotSettings,
  nextTurnMs: number,
): boolean {
  const { entries, commandBytes, elapsedMs, stateBytes } = backlog;
  const isOverThreshold = entries >= settings.snapshotThresholdEntries;
  if (elapsedMs >= settings.snapshotIntervalMs) return commandBytes > 0 || isOverThreshold;
  const { smallStateBytes, snapshotExpansionFactor } = MACHINE_LIMITS;
  const growth = 1 + Math.min(1, nextTurnMs / Math.max(1, elapsedMs));
  const logBytes = growth * (commandBytes + RECORD_BYTES * entries);
  const isCheap = stateBytes <= smallStateBytes || logBytes >= snapshotExpansionFactor * stateBytes;
  return isOverThreshold && isCheap;
}

/** This node's place among the members, which are ordered by id. */
export interface MemberRank {
  readonly rank: number;
  readonly count: number;
}

const SLOT_MS = 4_000;
/** Each multiple of this state size lengthens the slots by `SLOT_MS`. */
const SLOT_BYTES = 64 * 1024 * 1024;
/** A snapshot begins within this first part of a slot, so that it ends within the slot. */
const SLOT_START_MS = 1_500;

const slotMsOf = (stateBytes: number): number =>
  SLOT_MS * (1 + Math.floor(stateBytes / SLOT_BYTES));

/** The time between two turns of one node; 0 if it is the only member. */
export function turnIntervalMs({ count }: MemberRank, stateBytes: number): number {
  return count === 1 ? 0 : count * slotMsOf(stateBytes);
}

/**
 * Whether this node may begin the snapshot of a large state now (SM-5). Members take turns by the
 * wall clock, so that they do not all pause at once. A node that misses two turns waits no longer.
 */
export function isSnapshotTurn(
  { rank, count }: MemberRank,
  now: { readonly wallMs: number; readonly waitedMs: number; readonly stateBytes: number },
): boolean {
  const slotMs = slotMsOf(now.stateBytes);
  if (count === 1 || now.waitedMs >= 2 * count * slotMs) return true;
  const offsetMs = (now.wallMs % (count * slotMs)) - rank * slotMs;
  return offsetMs >= 0 && offsetMs < SLOT_START_MS;
}
