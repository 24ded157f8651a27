import type { Awaitable } from "../../../base/index.ts";
import { type Logger, silentLogger } from "../../../runtime/index.ts";
import { float, toStoredMap, type Value, type ValueMap } from "../../../storage/values/index.ts";
import {
  latestBookmark,
  mayWrite,
  ReplicationError,
  SERVICE_LIMITS,
  type Service,
} from "../../service/index.ts";
import {
  type Notice,
  type Queries,
  QueryError,
  type TransactionOptions as QueryOptions,
  type QueryTransaction,
  type RowFormat,
  type QueryResult as RunningResult,
  type Summary,
} from "../../session/index.ts";
import { BoltError } from "./failures.ts";
import { LostBookmarks } from "./lost-bookmarks.ts";
import type {
  QueryResult,
  QueryRunner,
  QuerySession,
  QuerySummary,
  RoutingTable,
  SessionClient,
  TransactionOptions,
} from "./session.ts";

export interface QuerySessionsDeps {
  readonly queries: Queries;
  readonly bookmark: Service["bookmark"];
  readonly routes: () => Awaitable<RoutingTable>;
  readonly logger?: Logger | undefined;
}

/** Implements Bolt sessions on the Cypher query layer that HTTP also uses. */
export class QuerySessions implements QueryRunner {
  readonly #deps: QuerySessionsDeps;
  readonly #lost: LostBookmarks;

  constructor(deps: QuerySessionsDeps) {
    this.#deps = deps;
    this.#lost = new LostBookmarks(deps.queries, deps.logger ?? silentLogger);
  }

  openSession(client: SessionClient): QuerySession {
    return new Session(this.#deps, client, this.#lost);
  }

  routes(): Awaitable<RoutingTable> {
    return this.#deps.routes();
  }
}

class Session implements QuerySession {
  readonly #deps: QuerySessionsDeps;
  readonly #client: SessionClient;
  readonly #format: RowFormat;
  readonly #lost: LostBookmarks;
  /** A bookmark that the transaction ignores, until a result has reported that. */
  #ignored: string | undefined;
  #transaction: QueryTransaction | undefined;
  /** True if the transaction has a request id, which makes a retry idempotent. */
  #hasRequestId = false;
  /** Aborts the current transaction, including one that is still being opened. */
  #abortController = new AbortController();

  /** Requests in progress, which may be waiting on the signal. */
  #unfinished = 0;

  constructor(deps: QuerySessionsDeps, client: SessionClient, lost: LostBookmarks) {
    this.#deps = deps;
    this.#lost = lost;
    this.#client = client;
    this.#format = { kind: "packstream", ...client.format };
  }

  readonly #onBegin = (transaction: QueryTransaction): void => {
    this.#transaction = transaction;
  };

  async begin(options: TransactionOptions): Promise<void> {
    this.#transaction = await this.#abortable(this.#deps.queries.begin(this.#optionsOf(options)));
  }

  async run(
    text: string,
    parameters: ValueMap,
    options: TransactionOptions | null,
  ): Promise<QueryResult> {
    const stored = toStoredMap(parameters);
    const format = this.#format;
    if (options === null)
      return toResult(
        await this.#redirectOnConflict(this.#current().run(text, stored, format)),
        this.#takeNotice(),
      );
    this.#transaction = undefined;
    const run = this.#deps.queries.run(
      text,
      stored,
      format,
      this.#optionsOf(options),
      this.#onBegin,
    );
    const result = await this.#awaitCommit(run);
    return toResult(result, this.#takeNotice(), this.#deps.bookmark(result.bookmark));
  }

  #takeNotice(): Notice | undefined {
    const subject = this.#ignored;
    if (subject === undefined) return undefined;
    this.#ignored = undefined;
    return { kind: "IgnoredBookmark", subject, place: { offset: 0, line: 1, column: 1 } };
  }

  #withoutIgnored(bookmarks: readonly string[]): readonly string[] {
    const isIgnored = (bookmark: string): boolean => this.#lost.isIgnored(this.#client, bookmark);
    this.#ignored = bookmarks.find(isIgnored);
    return this.#ignored === undefined ? bookmarks : bookmarks.filter((one) => !isIgnored(one));
  }

  async commit(): Promise<string> {
    return this.#deps.bookmark(await this.#awaitCommit(this.#current().commit()));
  }

  /**
   * Reports an unknown commit outcome as retryable, but only if a request id makes the retry
   * idempotent.
   */
  async #awaitCommit<T>(commit: Promise<T>): Promise<T> {
    try {
      return await this.#redirectOnConflict(commit);
    } catch (error) {
      const isUnknown = error instanceof ReplicationError && error.code === "COMMIT_UNKNOWN";
      if (!isUnknown || !this.#hasRequestId) throw error;
      throw new BoltError(
        "Neo.TransientError.Transaction.Outdated",
        `${error.message}; retry the transaction`,
      );
    }
  }

  /**
   * Awaits `work`. On a follower, turns a write conflict into Neo4j's `NotALeader` error, so that a
   * routing driver retries on the leader. A follower reads stale data, so a contended write would
   * keep failing its optimistic concurrency check there.
   */
  async #redirectOnConflict<T>(work: Promise<T>): Promise<T> {
    try {
      return await this.#abortable(work);
    } catch (error) {
      const isRetryable = error instanceof QueryError && error.isTransient;
      if (!isRetryable || !this.#client.isRouted) throw error;
      const { writer, writesHere } = await this.#deps.routes();
      if (writer === null || writesHere !== false) throw error;
      throw new BoltError(
        "Neo.ClientError.Cluster.NotALeader",
        `${error.message}. Another node is the leader`,
      );
    }
  }

  async #abortable<T>(request: Promise<T>): Promise<T> {
    this.#unfinished += 1;
    try {
      return await request;
    } finally {
      this.#unfinished -= 1;
    }
  }

  async rollback(): Promise<void> {
    const transaction = this.#transaction;
    this.#transaction = undefined;
    await transaction?.rollback();
  }

  reset(): Promise<void> {
    // Drivers send RESET after every statement, and an abort costs more than a point query.
    if (this.#unfinished > 0) {
      this.#abortController.abort(terminated());
      this.#abortController = new AbortController();
    }
    return this.rollback();
  }

  close(): Promise<void> {
    return this.reset();
  }

  #current(): QueryTransaction {
    if (this.#transaction !== undefined) return this.#transaction;
    throw terminated();
  }

  #optionsOf(options: TransactionOptions): QueryOptions {
    const { timeoutMs, metadata, mode } = options;
    const given = metadata.get("requestId");
    const requestId = typeof given === "string" ? given : undefined;
    this.#hasRequestId = requestId !== undefined;
    const { principal, remote, connectionId } = this.#client;
    const serializable = metadata.get("serializable") ?? false;
    if (typeof serializable !== "boolean") {
      const message = "serializable in the transaction metadata must be true or false";
      throw new BoltError("Neo.ClientError.Statement.ArgumentError", message);
    }
    const bookmarks = this.#withoutIgnored(options.bookmarks);
    return {
      client: {
        protocol: "bolt",
        user: principal.name,
        principal,
        isAdmin: principal.role === "admin",
        address: remote,
        origin: { protocol: "bolt", address: remote },
        connectionId,
      },
      metadata: metadata.size === 0 ? undefined : toStoredMap(metadata),
      database: options.database,
      serializable,
      after: latestBookmark(bookmarks, "bookmarks"),
      onBookmarkFailure: async (error) => {
        await this.#lost.report(this.#client, bookmarks, error);
        return latestBookmark(this.#withoutIgnored(options.bookmarks), "bookmarks");
      },
      timeoutMs: timeoutMs && Math.min(timeoutMs, SERVICE_LIMITS.timeoutMsMax),
      openMsMax: timeoutMs,
      requestId,
      readOnly: mayWrite(principal) ? mode === "read" : "role",
      signal: this.#abortController.signal,
    };
  }
}

/**
 * Adapts a result of the query layer to Bolt's result interface. Waits for the first records of a
 * read, because the response to RUN reports the time until they were available.
 * @param bookmark set for an autocommit statement
 */
async function toResult(
  result: RunningResult,
  notice: Notice | undefined,
  bookmark?: string,
): Promise<QueryResult> {
  if (result.type === "r") await result.ready();
  const summary = (of: Summary): QuerySummary => ({
    type: result.type,
    bookmark,
    ...summaryOf(notice ? { ...of, notices: [...of.notices, notice] } : of),
  });
  return {
    columns: result.columns,
    next: async (rowsMax) => {
      const { rows, ends, summary: last } = await result.fetch(rowsMax);
      return { rows: { bytes: rows as Uint8Array, ends }, summary: last && summary(last) };
    },
    discard: async () => summary(await result.discard()),
  };
}

function summaryOf({ counters, plan, mode, notices }: Summary): Omit<QuerySummary, "type"> {
  const root = plan && planOf(plan);
  return {
    counters: { ...counters },
    notices,
    ...(root === undefined ? {} : mode === "profile" ? { profile: root } : { plan: root }),
  };
}

/** Converts a plan to the maps that drivers expect. */
function planOf(plan: NonNullable<Summary["plan"]>): ValueMap {
  const { operator, details, identifiers, estimatedRows, rows, dbHits = 0, children } = plan;
  const args = new Map<string, Value>([
    ["Details", details],
    ["EstimatedRows", float(estimatedRows)],
  ]);
  const step = new Map<string, Value>([
    ["operatorType", operator],
    ["args", args],
    ["identifiers", identifiers],
    ["children", children.map(planOf)],
  ]);
  if (rows === undefined) return step;
  args.set("Rows", rows).set("DbHits", dbHits);
  return step.set("rows", rows).set("dbHits", dbHits);
}

function terminated(): BoltError {
  const message = "the transaction was terminated by a reset and rolled back";
  return new BoltError("Neo.ClientError.Transaction.TransactionTerminated", message);
}
