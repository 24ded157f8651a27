import type { Awaitable } from "../../../base/index.ts";
import type { PackStreamFormat, Value, ValueMap } from "../../../storage/values/index.ts";
import type { Principal } from "../../service/index.ts";
import type { DatabaseName, Notice } from "../../session/index.ts";

/**
 * The query layer as the Bolt server uses it. Methods reject with a `ReplicationError`, a
 * `ValueError`, or an error whose `code` is a Neo4j status code (`Neo.ClientError.…`).
 */
export interface QueryRunner {
  openSession(client: SessionClient): QuerySession;
  /** Returns this node's current view of the routing table. */
  routes(): Awaitable<RoutingTable>;
}

export interface SessionClient {
  readonly principal: Principal;
  /** The client's user agent and remote address, for logs and query listings. */
  readonly agent: string;
  readonly remote: string;
  readonly connectionId: string;
  /** True for a routing driver (a `neo4j:` URI), which can follow a redirect to the leader. */
  readonly isRouted: boolean;
  /** Lets the thread that runs the query encode its rows. */
  readonly format: PackStreamFormat;
}

/** A routing table of advertised Bolt addresses (`host:port`). */
export interface RoutingTable {
  /** The leader's Bolt address; null while there is no leader. */
  readonly writer: string | null;
  /** False if the leader, which takes the writes, is another node. */
  readonly writesHere?: boolean | undefined;
  /**
   * The Bolt addresses that serve reads. Empty on a standalone node, whose routing table then lists
   * the address that the client connected to.
   */
  readonly readers: readonly string[];
  readonly ttlSeconds: number;
  /** Members that serve routing tables, including ones that may be down. Defaults to `readers`. */
  readonly routers?: readonly string[] | undefined;
}

/**
 * The session of one client, with at most one open transaction. Calls do not overlap, except that
 * `reset` and `close` may interrupt another call.
 */
export interface QuerySession {
  begin(options: TransactionOptions): Promise<void>;
  /**
   * Runs a statement in the open transaction, or in autocommit mode. An autocommit statement is
   * committed by the time its result is fully consumed or discarded.
   * @param options for autocommit; null inside a transaction
   */
  run(text: string, parameters: ValueMap, options: TransactionOptions | null): Promise<QueryResult>;
  /** @returns the bookmark of the commit */
  commit(): Promise<string>;
  rollback(): Promise<void>;
  /**
   * Cancels the call in flight and rolls back. That call rejects promptly, except for a commit that
   * is past cancellation, which reports its real outcome.
   */
  reset(): Promise<void>;
  /** Like `reset`, but the session cannot be used afterwards. */
  close(): Promise<void>;
}

export interface TransactionOptions {
  readonly database: DatabaseName;
  /** The access mode. A write in a read transaction is refused. */
  readonly mode: "read" | "write";
  /** The transaction reads at or after these bookmarks. They have the same format as over HTTP. */
  readonly bookmarks: readonly string[];
  /** Undefined selects the server's default. */
  readonly timeoutMs: number | undefined;
  /**
   * Transaction metadata from the application. Its `requestId` makes retries idempotent, and
   * `serializable: true` selects SERIALIZABLE.
   */
  readonly metadata: ValueMap;
}

export interface QueryResult {
  readonly columns: readonly string[];
  /**
   * Fetches up to `rowsMax` rows. Returns fewer at the end of the result, or if more would take
   * long.
   */
  next(rowsMax: number): Promise<RowBatch>;
  /** Runs the statement to completion and drops its remaining rows. */
  discard(): Promise<QuerySummary>;
}

export interface RowBatch {
  /** Rows as values, or already encoded in the session's PackStream format. */
  readonly rows: readonly (readonly Value[])[] | PackedRows;
  /** Set on the last batch. */
  readonly summary?: QuerySummary | undefined;
}

/** Concatenated PackStream lists, one per row, with the end offset of each. */
export interface PackedRows {
  readonly bytes: Uint8Array;
  readonly ends: readonly number[];
}

export interface QuerySummary {
  /** The query type: read, read-write, write or schema. */
  readonly type: "r" | "rw" | "w" | "s";
  /** Update counters such as `nodesCreated`. Zeros may be omitted. */
  readonly counters: Readonly<Record<string, number>>;
  /** Warnings about likely mistakes in the query. */
  readonly notices?: readonly Notice[] | undefined;
  /** Set for an autocommit statement. */
  readonly bookmark?: string | undefined;
  /** The query plan in Neo4j's format. EXPLAIN sets `plan`, and PROFILE sets `profile`. */
  readonly plan?: ValueMap | undefined;
  readonly profile?: ValueMap | undefined;
}
