import type { Receipt } from "../../replication/index.ts";
import type { StateReadOptions } from "../../replication/replicator.ts";
import type { NodeHandle, ReadyOptions } from "../../state-machine/node-handle.ts";
import type { CommandOptions } from "../../state-machine/replicated-state-machine.ts";
import type { WatchEvent, WatchOptions } from "../../state-machine/watchers.ts";
import type { StatementResult } from "../format/command.ts";
import type { Row, SqlParams } from "../values.ts";
import type { ConnectionSource, TransactionMode } from "./connection.ts";
import type { Transaction, TransactionFunctions } from "./transactions.ts";

/** What an application adds to its database. It must be the same on all nodes of one release. */
export interface SqliteDefinition<Functions extends TransactionFunctions = TransactionFunctions> {
  /** SQL scripts. Each runs once in the cluster, in order, as one transaction. */
  readonly migrations?: readonly string[] | undefined;
  /** The path of a SQLite file from which a new database starts. The file is not modified. */
  readonly from?: string | undefined;
  /** How many of the first `migrations` that file already contains. Required if it has tables. */
  readonly baseline?: number | undefined;
  readonly transactions?: Functions | undefined;
  /** The version of `transactions`. Raise it to add or change a function. Default: 1. */
  readonly version?: number | undefined;
}

export interface SqlStatement {
  readonly sql: string;
  readonly params?: SqlParams | undefined;
}

interface RowOptions {
  /** `array` returns each row as an array, which keeps columns of the same name. */
  readonly rowMode?: "object" | "array" | undefined;
}

export interface QueryOptions extends StateReadOptions, RowOptions {}
export interface ExecuteOptions extends CommandOptions, RowOptions {}

/** The log position of a write. Pass it as `after` to read the write on another node. */
export type WriteReceipt = Omit<Receipt, "result">;
export type ExecuteResult<R = Row> = StatementResult<R> & WriteReceipt;

export interface TransactionOptions extends CommandOptions, StateReadOptions {
  /**
   * `immediate`, the default, takes the write lock first. `deferred` reads this node's snapshot until
   * its first write, which can fail with `SQLITE_BUSY_SNAPSHOT`. `read` cannot write.
   */
  readonly mode?: TransactionMode | undefined;
}

/** An open transaction. A statement that fails is undone, and the transaction continues. */
export interface InteractiveTransaction {
  query<R = Row>(sql: string, params?: SqlParams): Promise<R[]>;
  execute<R = Row>(sql: string, params?: SqlParams): Promise<StatementResult<R>>;
  /** Runs the callback in a savepoint, which is rolled back if the callback rejects. */
  transaction<T>(callback: (tx: InteractiveTransaction) => T | PromiseLike<T>): Promise<T>;
}

export interface SqliteWrites<Functions extends TransactionFunctions = TransactionFunctions> {
  /**
   * Runs one statement on all replicas.
   * @throws SqliteError if the statement fails; ReplicationError `COMMIT_UNKNOWN` if it may have
   * been applied, and with any other code if it was not
   */
  execute<R = Row>(
    sql: string,
    params?: SqlParams,
    options?: ExecuteOptions,
  ): Promise<ExecuteResult<R>>;
  /** Runs the statements as one transaction, and returns a result for each. */
  batch<R = Row>(
    statements: readonly (SqlStatement | string)[],
    options?: ExecuteOptions,
  ): Promise<ExecuteResult<R>[]>;
  /** Runs one of the `transactions` as one transaction. */
  transaction<Name extends keyof Functions & string>(
    name: Name,
    args?: Parameters<Functions[Name]>[1],
    options?: CommandOptions,
  ): Promise<WriteReceipt & { readonly result: ReturnType<Functions[Name]> }>;
}

export interface InteractiveWrites<Functions extends TransactionFunctions = TransactionFunctions>
  extends SqliteWrites<Functions> {
  /** Runs the callback once. The transaction commits if it resolves, and rolls back if it rejects. */
  transaction<T>(
    callback: (tx: InteractiveTransaction) => T | PromiseLike<T>,
    options?: TransactionOptions,
  ): Promise<WriteReceipt & { readonly result: T }>;
  /** Runs one of the `transactions` as one transaction. */
  transaction<Name extends keyof Functions & string>(
    name: Name,
    args?: Parameters<Functions[Name]>[1],
    options?: CommandOptions,
  ): Promise<WriteReceipt & { readonly result: ReturnType<Functions[Name]> }>;
}

/** A committed write. The result of `statements` is a `StatementResult` for each of them. */
export type SqliteChange =
  | {
      readonly kind: "statements";
      readonly statements: readonly SqlStatement[];
      /** The writes and savepoints of an interactive transaction. Its result is empty. */
      readonly isInteractive?: true;
    }
  | { readonly kind: "transaction"; readonly name: string; readonly args: unknown }
  | { readonly kind: "migration"; readonly number: number; readonly sql: string };

/** One running node of a replicated SQLite database; see `openSqlite`. */
export interface SqliteDatabase<Functions extends TransactionFunctions = TransactionFunctions>
  extends SqliteWrites<Functions>,
    NodeHandle<SqliteWrites<Functions>> {
  /** This node's SQLite file. Other programs may read it, and must not write it. */
  readonly path: string;
  /** The URL for libSQL clients; undefined unless `hrana.addr` is set. */
  readonly hranaUrl?: string | undefined;
  /** The version of the transaction functions that is in force. */
  readonly version: number;
  /** Runs a read-only statement on this node's file, in the calling thread. */
  query<R = Row>(sql: string, params?: SqlParams, options?: QueryOptions): Promise<R[]>;
  /** As for every node; the setup is `from` and `migrations`, for which statements wait too. */
  ready(options?: ReadyOptions): Promise<void>;
  /** Streams the committed writes. Pass the last event as `after` to resume, on any node. */
  watch<View = undefined>(
    options?: WatchOptions<Pick<Transaction, "query">, View>,
  ): AsyncIterableIterator<WatchEvent<SqliteChange, unknown, View>>;
}

/** What `openSqlite` returns. Programs implement `SqliteDatabase`, so it gains no required members. */
export interface SqliteHandle<Functions extends TransactionFunctions = TransactionFunctions>
  extends SqliteDatabase<Functions>,
    ConnectionSource {
  transaction: InteractiveWrites<Functions>["transaction"];
  whileLeader: NodeHandle<InteractiveWrites<Functions>>["whileLeader"];
}
