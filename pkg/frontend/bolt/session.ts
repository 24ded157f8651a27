import type { Awaitable } from "../../base/index.js";
import type { Principal } from "../../service/index.js";
import type { Notice } from "../../session/index.js";
import type { PackStreamFormat, Value, ValueMap } from "../../values/index.js";

/**
 * What Bolt needs from whoever runs queries. All methods reject with a `ReplicationError`, a
 * `ValueError`, or any error whose `code` is a status code of Neo4j (`Neo.ClientError.…`).
 */
export interface QueryRunner {
  /** For one client, from when it has signed in. */
  openSession(client: SessionClient): QuerySession;
  /** Who takes which requests, as this node knows it now. */
  routes(): Awaitable<Routes>;
}

export interface SessionClient {
  readonly principal: Principal;
  /** Name and version of the driver or program, and its address; for logs and lists of queries. */
  readonly agent: string;
  readonly remote: string;
  /** Its driver goes to whichever node takes the writes, as with an address that begins with `neo4j:`. */
  readonly isRouted: boolean;
  /** How rows are packed, for a runner that packs them where it runs the query. */
  readonly format: PackStreamFormat;
}

/** Addresses (`host:port`) at which clients reach Bolt. */
export interface Routes {
  /** null while there is no leader. */
  readonly writer: string | null;
  /** False: the writer is another node. */
  readonly writesHere?: boolean | undefined;
  /** Empty where there is but one node: then the address that the client used is the answer. */
  readonly readers: readonly string[];
  readonly ttlSeconds: number;
  /** Who may be asked for routes, also members that may be down; the readers if missing. */
  readonly routers?: readonly string[] | undefined;
}

/**
 * One client's transactions, one at a time. Calls do not overlap, except that `reset` and `close` may
 * come while another is under way.
 */
export interface QuerySession {
  begin(options: TransactionOptions): Promise<void>;
  /**
   * Runs a statement in the open transaction or, without one, in its own, which is committed when
   * the result has been read or discarded to its end.
   * @param options for a transaction of its own; null within one
   */
  run(text: string, parameters: ValueMap, options: TransactionOptions | null): Promise<QueryResult>;
  /** @returns the bookmark of the commit */
  commit(): Promise<string>;
  rollback(): Promise<void>;
  /**
   * Ends what is under way and rolls back. A call under way rejects soon, unless it is a commit that
   * can no longer be stopped: that one says truthfully how it ended.
   */
  reset(): Promise<void>;
  /** As `reset`; afterwards the session is not used again. */
  close(): Promise<void>;
}

export interface TransactionOptions {
  /** A hint; a write in a transaction for reading is refused. */
  readonly mode: "read" | "write";
  /** The tokens of HTTP; the transaction sees at least what they name. */
  readonly bookmarks: readonly string[];
  /** Missing: the server's own. */
  readonly timeoutMs: number | undefined;
  /** What the application attached; `requestId` in it makes a repeated transaction happen once. */
  readonly metadata: ValueMap;
}

export interface QueryResult {
  readonly columns: readonly string[];
  /** The next rows, `rowsMax` at most; fewer only with the summary or when more would take long. */
  next(rowsMax: number): Promise<RowBatch>;
  /** Runs the statement to its end without its rows. */
  discard(): Promise<QuerySummary>;
}

export interface RowBatch {
  /** Rows as values, or packed in the session's format. */
  readonly rows: readonly (readonly Value[])[] | PackedRows;
  /** With the last rows. */
  readonly summary?: QuerySummary | undefined;
}

/** Packed lists of values, one behind the other, and where each one ends. */
export interface PackedRows {
  readonly bytes: Uint8Array;
  readonly ends: readonly number[];
}

export interface QuerySummary {
  /** It reads, reads and writes, writes, or changes the schema. */
  readonly type: "r" | "rw" | "w" | "s";
  /** What changed, by names such as `nodesCreated`; zeros may be left out. */
  readonly counters: Readonly<Record<string, number>>;
  /** What the query's author may not have meant. */
  readonly notices?: readonly Notice[] | undefined;
  /** Of a transaction of its own. */
  readonly bookmark?: string | undefined;
  /** After EXPLAIN and PROFILE, in the form that drivers know. */
  readonly plan?: ValueMap | undefined;
  readonly profile?: ValueMap | undefined;
}
