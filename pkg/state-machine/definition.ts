// This file must have no imports, because its type declarations are also published for CommonJS.

export const REJECTION_CODES = [
  "INVALID",
  "FORBIDDEN",
  "NOT_FOUND",
  "CONFLICT",
  "CONSTRAINT_VIOLATED",
  "VERSION_MISMATCH",
  "TOO_LARGE",
] as const;

/** The error codes with which `apply` can reject a command. */
export type RejectionCode = (typeof REJECTION_CODES)[number];

/** Deterministic metadata of the command being applied. Every value is equal on all replicas. */
export interface ApplyContext {
  /** The command's position in the log: unique and increasing, so usable as a version or an id. */
  readonly index: number;
  /** The term of the leader that logged the command. Optional only for contexts built in tests. */
  readonly term?: number | undefined;
  /** The leader's time, in milliseconds. It never decreases. Use it instead of the local clock. */
  readonly timestampMs: number;
  readonly requestId: string;
  /**
   * Ends `apply`; the caller receives a `ReplicationError` with this code. Nothing is rolled back,
   * so reject before changing the state.
   */
  reject(code: RejectionCode, message: string): never;
  /** Call during a long command, or the node counts as stalled after the apply timeout. */
  reportProgress(): void;
}

/** An application's state and how commands change it. All functions are synchronous. */
export interface StateMachineDefinition<State extends object, Command, Result, Snapshot = unknown> {
  /** Returns a new, empty state. */
  initial(): State;
  /**
   * Changes `state` in place. It must be deterministic: no clock, randomness, I/O or variables
   * outside `state`. Commands and results are JSON. An exception stops the node.
   */
  apply(state: State, command: Command, context: ApplyContext): Result;
  /**
   * Returns the whole state as a value that `structuredClone` accepts. It is serialized at once, so
   * it need not be a copy. Default: the state itself.
   */
  snapshot?(state: State): Snapshot;
  /** The inverse of `snapshot`. Default: the snapshot itself. */
  restore?(snapshot: Snapshot): State;
  /**
   * Returns the value that is compared between replicas, and between a state and its restored
   * snapshot. Use it to exclude caches. Default: the state itself.
   */
  digest?(state: State): unknown;
}

const REQUIRED = ["initial", "apply"];
const MEMBERS = [...REQUIRED, "snapshot", "restore", "digest"];

/**
 * Checks a definition and infers its types. Pass the result to `openStateMachine`, or to `simulate`
 * of `nornic-replication/testing`. It holds no state, so any number of nodes can share it.
 * @throws TypeError for a missing, unknown or asynchronous member
 */
export function defineStateMachine<State extends object, Command, Result, Snapshot = State>(
  definition: StateMachineDefinition<State, Command, Result, Snapshot>,
): StateMachineDefinition<State, Command, Result, Snapshot> {
  const problem = findProblem(Object(definition));
  if (problem !== undefined) throw new TypeError(`invalid state machine definition: ${problem}`);
  return definition;
}

function findProblem(members: Readonly<Record<string, unknown>>): string | undefined {
  const unknown = Object.keys(members).find((name) => !MEMBERS.includes(name));
  if (unknown !== undefined) return `unknown member ${unknown}; use ${MEMBERS.join(", ")}`;
  for (const name of MEMBERS) {
    const member = members[name];
    if (member === undefined && !REQUIRED.includes(name)) continue;
    if (typeof member !== "function") return `${name} must be a function`;
    if (member.constructor.name === "AsyncFunction") return `${name} must be synchronous`;
  }
  if ((members.snapshot === undefined) === (members.restore === undefined)) return undefined;
  return "give both snapshot and restore, or neither";
}
