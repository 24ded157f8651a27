/** The interface of a Cypher transaction, as the front ends use it. */

import type { JsonObject, Position } from "../../../base/index.ts";
import type { ReadLevel, ReplicationError } from "../../../replication/index.ts";
import type { WriteOptions } from "../../../replication/replicator.ts";
import type { Principal } from "../../service/index.ts";
import type { SessionClient, Viewer } from "../../txn/index.ts";
import type { DatabaseName } from "./databases.ts";
import type { Batch, RowFormat, StatementType, Summary } from "./protocol.ts";

export interface ConsistencyOptions {
  readonly level?: ReadLevel | undefined;
  readonly after?: Position | undefined;
  /** The timeout of each read barrier and of the commit, in milliseconds. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface QueryClient extends SessionClient, Viewer {
  readonly connectionId?: string | undefined;
  /** Undefined for the embedding program, which is an administrator. */
  readonly principal?: Principal | undefined;
}

export interface TransactionOptions
  extends ConsistencyOptions,
    Pick<WriteOptions, "durability" | "term"> {
  /** `role` if the user may not write in any access mode. */
  readonly readOnly?: boolean | "role" | undefined;
  /** The default is `neo4j`. */
  readonly database?: DatabaseName | undefined;
  readonly serializable?: boolean | undefined;
  /** Idempotency key: the transaction takes effect once, however often it is run. */
  readonly requestId?: string | undefined;
  /** The transaction timeout in milliseconds. It does not interrupt a commit in flight. */
  readonly openMsMax?: number | undefined;
  /** The monotonic time from which `openMsMax` counts. The default is the end of the first barrier. */
  readonly calledMs?: number | undefined;
  /** Defaults to the embedding program, which may see every transaction. */
  readonly client?: QueryClient | undefined;
  /** Shown by SHOW TRANSACTIONS. In the stored form. */
  readonly metadata?: JsonObject | undefined;
  /**
   * Called if the barrier of BEGIN refuses `after`, or does not reach it. It throws, or returns the
   * bookmark with which to try again.
   */
  readonly onBookmarkFailure?:
    | ((error: ReplicationError) => Promise<Position | undefined>)
    | undefined;
  /** Called once, however the transaction ends. */
  readonly onEnd?: (() => void) | undefined;
}

/** The records of one statement, in batches. */
export interface QueryResult {
  readonly columns: readonly string[];
  readonly type: StatementType;
  /** Waits until the next batch has been computed, without fetching it. */
  ready(): Promise<void>;
  /** @param rowsMax -1 for those that are ready. The last batch has a summary. */
  fetch(rowsMax: number): Promise<Batch>;
  /** Drops the remaining records. The statement's writes are unaffected. */
  discard(): Promise<Summary>;
}

/** The result of an autocommit statement. */
export interface CommittedResult extends QueryResult {
  readonly bookmark: Position;
  /** For an error that arises while the result is delivered: adds what was committed. */
  withOutcome(error: unknown): unknown;
}

/** An open transaction. One call at a time. An error rolls it back. */
export interface QueryTransaction {
  /** When it times out unless a request arrives, in milliseconds since 1970. */
  readonly expiresMs: number;
  run(text: string, parameters: JsonObject, format: RowFormat): Promise<QueryResult>;
  /** @returns the bookmark: reads at or after it see the transaction */
  commit(): Promise<Position>;
  /** Safe at any time. Resolves when its locks are free; never rejects. */
  rollback(): Promise<void>;
}
