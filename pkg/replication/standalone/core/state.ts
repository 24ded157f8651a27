import { invariant, type LogIndex, type Term } from "../../../base/index.js";
import { DISK_OK, type DiskConditions } from "../../driver/disk-conditions.js";

/**
 * A batch of pending writes. `tickets[i]` is the id of the request that waits for the entry at log
 * index `first + i`.
 */
export interface PendingBatch {
  readonly first: LogIndex;
  readonly tickets: readonly number[];
}

/**
 * The replication state of a single node. Invariants: the log indexes satisfy `applied <= applying
 * <= durable <= last`, and the batches in `waiting` ascend by index, all above `applied`.
 */
export interface StandaloneState {
  readonly phase: "starting" | "ready" | "stopping";
  readonly term: Term;
  readonly last: LogIndex;
  readonly durable: LogIndex;
  /**
   * The log index up to which the state machine was asked to apply; equal to `applied` when no
   * apply is in flight.
   */
  readonly applying: LogIndex;
  readonly applied: LogIndex;
  /**
   * The highest index ever applied; unlike `applied`, it does not decrease when the state machine
   * rolls back. Writes up to it have been acknowledged.
   */
  readonly answered: LogIndex;
  readonly waiting: readonly PendingBatch[];
  readonly space: DiskConditions;
  /**
   * The format level that a newly created log starts with. Undefined if the state machine does not
   * version those rules.
   */
  readonly newest?: number | undefined;
  /** The names of the commands that a newly created log accepts. */
  readonly commands?: readonly string[] | undefined;
}

const ZERO = 0 as LogIndex;

export const INITIAL_STATE: StandaloneState = {
  phase: "starting",
  term: 0 as Term,
  last: ZERO,
  durable: ZERO,
  applying: ZERO,
  applied: ZERO,
  answered: ZERO,
  waiting: [],
  space: DISK_OK,
};

export function assertStandaloneInvariants(state: StandaloneState): void {
  invariant(state.applied <= state.applying, "the applied index must not exceed the requested one");
  invariant(state.applying <= state.durable, "only durable entries are applied");
  invariant(state.durable <= state.last, "the durable index must be within the log");
  invariant(
    state.applied <= state.answered,
    "the applied index must not exceed the acknowledged one",
  );
  let previous: number = state.answered;
  for (const batch of state.waiting) {
    invariant(batch.tickets.length > 0, "a pending batch must not be empty");
    invariant(
      batch.first > previous,
      "pending writes must be in order and above the acknowledged index",
    );
    previous = batch.first + batch.tickets.length - 1;
  }
  invariant(
    previous <= Math.max(state.last, state.answered),
    "pending writes must be within the log",
  );
}
