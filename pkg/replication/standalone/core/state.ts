import { invariant, type LogIndex, type Term } from "../../../base/index.ts";
import { DISK_OK, type DiskConditions } from "../../core/disk-conditions.ts";
import { assertWaiting } from "../../core/invariants.ts";
import type { StandaloneInput } from "./inputs.ts";

/** Pending writes. The request `tickets[i]` waits for entry `first + i`. */
export interface PendingBatch {
  readonly first: LogIndex;
  readonly tickets: readonly number[];
}

/**
 * The replication state of a single node. Invariants: the log indexes satisfy `applied <= applying
 * <= durable <= last`, and the batches in `waiting` ascend by index, all above `applied`.
 */
export interface StandaloneState extends Pick<StandaloneInput, "newest" | "commands"> {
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
  assertWaiting(state, state.last);
}
