/**
 * The transaction checker. `generate.ts` turns a seed into a schedule: two or three small
 * transactions and the order of their steps. `runner.ts` sends the steps to a database and records
 * a history. `judge.ts` accepts the history if a reference database, PostgreSQL for SQL and a lock
 * model for Cypher, gives the same outcome in an order that the history allows.
 */

import type { ModelStatement } from "./lock-model.ts";

export const LANGUAGES = ["sql", "cypher"] as const;
export const TOPOLOGIES = ["one-node", "two-nodes", "http", "leader-change"] as const;
export const LEVELS = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"] as const;

export type Language = (typeof LANGUAGES)[number];
export type Topology = (typeof TOPOLOGIES)[number];
export type Level = (typeof LEVELS)[number];

/** One operation of `POST /commands`. */
export type Command = Readonly<Record<string, unknown>>;

export interface Step {
  readonly kind: "begin" | "statement" | "commit" | "rollback";
  readonly text: string;
  /** The statement neither writes nor locks, so a follower may serve it from stale data. */
  readonly isReadOnly?: boolean;
  /** The result depends on the locks of other transactions, as with SKIP LOCKED and NOWAIT. */
  readonly probesLocks?: boolean;
  /** The meaning of a Cypher statement in the lock model. */
  readonly model?: ModelStatement;
  /** The cluster receives this batch over HTTP instead of `text`. */
  readonly commands?: readonly Command[];
}

export const BEGIN: Step = { kind: "begin", text: "BEGIN" };
export const COMMIT: Step = { kind: "commit", text: "COMMIT" };
export const ROLLBACK: Step = { kind: "rollback", text: "ROLLBACK" };

export interface Transaction {
  /** 0 is the leader at the start. 1 is a follower, and the leader after a leader change. */
  readonly node: 0 | 1;
  /** From BEGIN to COMMIT or ROLLBACK, or a single autocommit statement. */
  readonly steps: readonly Step[];
}

export const LEADER_CHANGE = "leader-change";

export interface Schedule {
  readonly seed: number;
  readonly language: Language;
  readonly topology: Topology;
  readonly family: string;
  readonly level: Level;
  /** Autocommit statements that establish the initial state. */
  readonly setup: readonly Step[];
  readonly transactions: readonly Transaction[];
  /** Each occurrence of a transaction's index stands for its next step. */
  readonly order: readonly (number | typeof LEADER_CHANGE)[];
  /** Queries that read the final state. */
  readonly inspection: readonly Step[];
}

/** Every status but `ok` ends the transaction, and its remaining steps are not sent. */
export interface Result {
  /**
   * `error` is a failure that the reference must reproduce, such as a constraint violation.
   * `aborted` is a retryable failure. `unknown` may have committed.
   */
  readonly status: "ok" | "error" | "aborted" | "unknown" | "timeout";
  /** The rows in a canonical form, or the error code. */
  readonly value: string;
  /** The server's error message, which is never compared. */
  readonly message?: string;
}

export const OK: Result = { status: "ok", value: "" };
export const DEADLOCK = "deadlock";
export const CONSTRAINT_VIOLATION = "constraint violation";

/** Rows are sorted, because no statement depends on their order. */
export function rowsResult(rows: readonly (readonly unknown[])[]): Result {
  const tuples = rows.map((row) => `(${row.map(String).join(", ")})`);
  return { status: "ok", value: tuples.sort().join(" ") };
}

/** A step that was sent. Times are ticks of a counter that every request and response advances. */
export interface Call {
  readonly transaction: number;
  /** The step's index in its transaction. */
  readonly index: number;
  readonly step: Step;
  readonly sent: number;
  readonly received: number;
  /** The runner went on to another step before the response arrived. */
  readonly waited: boolean;
  /** How many entries of the schedule's order could have influenced the result. */
  readonly prefixLength: number;
  readonly result: Result;
}

export interface History {
  /** In the order in which they were sent. */
  readonly calls: readonly Call[];
  /** The tick at which the leader change began. */
  readonly leaderChange?: number | undefined;
  /** The result of each inspection query. */
  readonly finalState: readonly string[];
}

/** A step that has been sent and has no response yet. */
export interface PendingCall {
  readonly transaction: number;
  readonly index: number;
  readonly done: Promise<void>;
}

/** The system under test, or a reference. It runs one schedule at a time. */
export interface Database {
  /** Establishes the initial state of the schedule that the following calls belong to. */
  reset(schedule: Schedule): Promise<void>;
  /** Runs before a step is sent, outside the step's interval in the history. */
  prepare?(transaction: number, step: Step): Promise<void>;
  /** Rolls the transaction back if the step fails. */
  execute(transaction: number, step: Step): Promise<Result>;
  /**
   * Resolves when every pending call appears to wait for a lock. A reference must be exact.
   * @param pending - the calls that still have no response, oldest first
   */
  settle(pending: () => readonly PendingCall[]): Promise<void>;
  changeLeader?(): Promise<void>;
  /** Runs a query after all transactions have ended. */
  inspect(query: Step): Promise<Result>;
}
