import type { RejectionCode } from "../../state-machine/definition.ts";
import type { StatementResult } from "../format/command.ts";
import type { Row, SqlParams } from "../values.ts";

/** What a transaction function may use. A statement that fails is rolled back, and throws. */
export interface Transaction {
  /** The version that is in force in the cluster, which may be below this node's. */
  readonly version: number;
  readonly index: number;
  readonly term: number;
  /** The time that the leader assigned to the call. */
  readonly timestampMs: number;
  readonly requestId: string;
  query<R = Row>(sql: string, params?: SqlParams): R[];
  execute<R = Row>(sql: string, params?: SqlParams): StatementResult<R>;
  /** Rolls the transaction back, and fails the call with this code. */
  reject(code: RejectionCode, message: string): never;
}

/**
 * A function must be synchronous. It runs on the leader, and replicas repeat its statements. `args`
 * and the result may contain JSON values, bigints and buffers.
 */
export type TransactionFunctions = Readonly<
  Record<string, (tx: Transaction, args: never) => unknown>
>;

/** The arguments of a transaction function, as the writer passes them. */
export interface FunctionCall {
  readonly name: string;
  readonly args: string | Uint8Array;
  /** See `OutcomeLog.expected`. */
  readonly expected: number | undefined;
  /** The call is not in the log yet, and no other node will run it. */
  readonly isOnlyRun?: boolean;
  readonly context: Omit<Transaction, "query" | "execute" | "reject">;
}
