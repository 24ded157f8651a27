import type { Receipt, StateReadOptions } from "../../replication/replicator.ts";
import type { CommandOptions } from "../../state-machine/replicated-state-machine.ts";
import type { ConnectionState } from "../format/execution.ts";
import type { StatementResponse } from "../format/gate-protocol.ts";
import type { SqlParams, SqlValue } from "../values.ts";

export interface Column {
  readonly name: string;
  /** Null for an expression. */
  readonly declaredType: string | null;
}

export interface ConnectionResult {
  readonly columns: readonly Column[];
  /** Every INTEGER is a `bigint`, and every REAL a `number`. */
  readonly rows: SqlValue[][];
  /** 0 unless the statement is an INSERT, UPDATE or DELETE. */
  readonly changes: number;
  readonly lastInsertRowid: bigint;
}

export interface Description {
  readonly columns: readonly Column[];
  readonly isReadOnly: boolean;
}

export interface ConnectionOptions {
  /** Writes fail with `SQLITE_READONLY`, and no transaction takes the write lock. */
  readonly isReadOnly?: boolean | undefined;
  readonly read?: StateReadOptions | undefined;
  readonly write?: CommandOptions | undefined;
}

/** The equivalent of one SQLite connection. Calls run in call order. */
export interface SqlConnection {
  /** False inside a transaction, as of the last call that has settled. */
  readonly isAutocommit: boolean;
  /**
   * Runs one statement, which may be transaction control or a pragma.
   * @throws SqliteError with SQLite's extended result code; otherwise ReplicationError
   */
  execute(sql: string, params?: SqlParams): Promise<ConnectionResult>;
  describe(sql: string): Promise<Description>;
  /** Rolls back an open transaction. Never rejects. */
  close(): Promise<void>;
}

export interface ConnectionSource {
  connect(options?: ConnectionOptions): SqlConnection;
}

export type TransactionMode = "immediate" | "deferred" | "read";
export type Committed = Omit<Receipt, "result"> & { readonly result: unknown };

/** BEGIN and COMMIT with the results that `transaction()` needs. */
export interface TransactionConnection extends SqlConnection {
  /** @returns true if a write with the connection's request id has been applied */
  begin(mode: TransactionMode): Promise<boolean>;
  /** @param result - what a retry with the same request id receives */
  commit(result?: unknown): Promise<Committed>;
}

export interface BatchStatement {
  readonly sql: string;
  readonly params?: SqlParams | undefined;
}

export interface BatchResult {
  readonly results: readonly ConnectionResult[];
  /** The error of the statement after the last result, or of the commit. Nothing was written. */
  readonly error?: Error;
}

/** The name of each dropped table or view in lower case, and whether it may have had rows. */
export type SavedTemporaries = readonly (readonly [name: string, hadRows: boolean])[];

/** What a connection keeps between transactions. It is part of a Hrana baton, and so a peer format. */
export type SavedConnection = ConnectionState & {
  readonly isQueryOnly: boolean;
  readonly busyMs: number;
  readonly hasFailedCommit: boolean;
  readonly temporaries?: SavedTemporaries;
};

/** Lets a driver send the statements of a transaction to the writer of its node. */
export interface DirectAccess {
  readonly id: string;
  readonly mayWrite: boolean;
}

/** What such statements have done. */
export interface DirectProgress {
  readonly counters: { readonly changes: number; readonly lastInsertRowid: bigint };
  /** The next statement has already run, and has failed. */
  readonly response?: StatementResponse;
}

/** What a library needs to unwind a transaction that was lost. */
export interface SavedTransaction {
  /** `savepoint`: a SAVEPOINT began it, and releasing that one commits it. */
  readonly mode: TransactionMode | "savepoint";
  readonly savepoints: readonly string[];
}

/** A request id that is the hash of a key; see `WriteOptions.keyCreatedMs`. */
export interface DerivedId {
  readonly requestId: string;
  readonly keyCreatedMs: number | undefined;
}

export type WriteId = string | DerivedId;

/** The connection of a remote client, whose requests a proxy may repeat. */
export interface ListenerConnection extends TransactionConnection {
  save(): SavedConnection;
  /** @param failure - if given, the connection is in a failed transaction, whose statements throw it */
  restore(saved: SavedConnection, failure?: Error): void;
  /** @param requestId - identifies a write outside a transaction, or a COMMIT */
  execute(sql: string, params?: SqlParams, requestId?: WriteId): Promise<ConnectionResult>;
  /**
   * Runs the statements as one immediate transaction, which the first error rolls back. Rejects if
   * that transaction cannot begin, or its outcome is unknown.
   */
  batch(statements: readonly BatchStatement[], requestId?: WriteId): Promise<BatchResult>;
}
