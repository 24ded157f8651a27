import { mayWrite } from "../admin/auth/principal.ts";
import type { Client } from "../admin/listeners/access.ts";
import { mayOtherNodeServe, ReplicationError } from "../replication/errors.ts";
import type {
  BatchResult,
  ConnectionResult,
  Description,
  ListenerConnection,
} from "../sqlite/api/connection.ts";
import { invalid, sqliteCodeOf } from "../sqlite/errors.ts";
import { parseControl } from "../sqlite/session/control.ts";
import { hasPattern } from "../sqlite/sql/blob-patterns.ts";
import { classify, verbOf } from "../sqlite/sql/classify.ts";
import type { Baton, SavedStream } from "./baton-format.ts";
import { withBlobsAsText, withOriginalNames } from "./blob-patterns.ts";
import type { HranaContext } from "./context.ts";
import type { Activity } from "./open-streams.ts";
import { OuterSavepoint } from "./outer-savepoint.ts";
import type { BoundStatement } from "./parameters.ts";
import type { Call } from "./request-ids.ts";
import { shuttingDown, streamExpired } from "./responses.ts";
import { RetriedTransactions, resultLost } from "./retried-transactions.ts";
import { StreamCounters } from "./stream-counters.ts";
import { StreamForeignKeys } from "./stream-foreign-keys.ts";

/** How many statements of a batch an operator sees. */
const LISTED_STATEMENTS_MAX = 10;
export const NO_RESULT: ConnectionResult = {
  columns: [],
  rows: [],
  changes: 0,
  lastInsertRowid: 0n,
};

/** One SQL connection of a client. The caller runs one statement at a time. */
export class Stream {
  readonly context: HranaContext;
  readonly client: Client;
  /** It replaces a stream that a node has lost, with any stored SQL. */
  readonly isLost: boolean;
  readonly foreignKeys: StreamForeignKeys;
  onExpired: (() => void) | undefined;
  readonly #connection: ListenerConnection;
  readonly #retries: RetriedTransactions;
  readonly #activity: Activity;
  readonly #counters: StreamCounters;
  #phase: "open" | "closed" | "expired" = "open";
  #mayHaveCommitted = false;
  #unavailability: ReplicationError | undefined;

  constructor(context: HranaContext, client: Client, saved?: Baton) {
    const { streamsMax } = context.limits;
    if (context.isClosing) throw shuttingDown();
    if (context.streams.all.size >= streamsMax) {
      const hint = "nothing was executed; close unused streams, or retry later";
      throw new ReplicationError("OVERLOADED", `${streamsMax} streams are open`, { hint });
    }
    const isReadOnly = !mayWrite(client.principal);
    this.context = context;
    this.client = client;
    this.isLost = saved?.held !== undefined;
    this.#connection = context.source.connect({ isReadOnly });
    if (saved?.connection)
      this.#connection.restore(saved.connection, saved.transaction ? streamExpired() : undefined);
    this.#counters = new StreamCounters(this.#connection, saved);
    this.#retries = new RetriedTransactions(
      isReadOnly ? undefined : context.source,
      this.#connection,
      this.#counters,
    );
    this.#retries.isInDoubt = !this.isAutocommit;
    this.#retries.outerSavepoint = new OuterSavepoint(saved?.transaction);
    this.foreignKeys = new StreamForeignKeys(
      context.discardedPragmas,
      client,
      this.#connection,
      saved,
    );
    this.#activity = context.streams.add(this);
  }

  get isClosed(): boolean {
    return this.#phase !== "open";
  }

  get isAutocommit(): boolean {
    return this.#connection.isAutocommit;
  }

  /**
   * Why another node should serve the stream's first request: this one lags, has no leader, or may
   * stop before the new transaction ends. Undefined once the stream may have committed a write.
   */
  get unavailability(): ReplicationError | undefined {
    if (this.#mayHaveCommitted) return undefined;
    return this.context.isClosing && !this.isAutocommit ? shuttingDown() : this.#unavailability;
  }

  save(): SavedStream {
    return {
      connection: this.#connection.save(),
      transaction: this.isAutocommit ? undefined : this.#retries.outerSavepoint.save(),
      ...this.foreignKeys.save(),
      ...this.#counters.save(),
    };
  }

  /** Ends the stream for its client. Rejects if the other nodes could not learn of a discarded pragma. */
  async close(): Promise<void> {
    if (!this.isClosed) await Promise.all([this.release(), this.foreignKeys.close()]);
  }

  /** Rolls back an open transaction. A baton can still continue the stream. Idempotent. */
  async release(): Promise<void> {
    if (this.isClosed) return;
    this.#phase = "closed";
    this.context.streams.remove(this.#activity);
    await this.#connection.close();
  }

  expire(): void {
    this.close().catch(() => {});
    this.#phase = "expired";
    this.onExpired?.();
  }

  checkOpen(): void {
    if (this.#phase === "expired") throw streamExpired();
    const { revocation } = this.client.grant;
    if (revocation !== undefined) throw revocation;
    if (this.isClosed) throw invalid("the stream is closed; the request was not executed");
  }

  describe(sql: string): Promise<Description> {
    return this.#connection.describe(sql).catch(this.#fail);
  }

  /** The error of a statement whose stored SQL was lost with the stream. */
  async lostSqlError(call: Call): Promise<Error> {
    return (await this.#retries.hasCommitted(call, undefined)) ? resultLost() : streamExpired();
  }

  /** @param needsResult - false for a statement of a script */
  async execute(
    statement: BoundStatement,
    call: Call,
    needsResult = true,
  ): Promise<ConnectionResult> {
    const { sql, tokens } = statement;
    this.checkOpen();
    // Migration tools send the comments between their statements.
    if (tokens.every(({ word }) => word === ";")) return NO_RESULT;
    const control = parseControl(sql);
    if (await this.#retries.hasCommitted(call, control).catch(this.#fail)) {
      this.#mayHaveCommitted = true;
      this.#counters.record(tokens);
      if (needsResult && control === undefined) throw resultLost();
      return NO_RESULT;
    }
    this.#counters.check(tokens);
    try {
      const result = await this.context.streams.observe(this.#activity, sql, () =>
        hasPattern(tokens) ? this.#runPattern(statement, call) : this.#runGuarded(statement, call),
      );
      this.#counters.record(tokens);
      if (control !== undefined && this.isAutocommit) await this.foreignKeys.afterControl(control);
      return result;
    } catch (error) {
      if (sqliteCodeOf(error)?.startsWith("SQLITE_CONSTRAINT")) this.#counters.record(tokens);
      if (sqliteCodeOf(error) === "SQLITE_READONLY")
        this.context.access.authorize(this.client, "write");
      return this.#fail(error);
    }
  }

  /**
   * Runs a whole transaction as one command.
   * @returns undefined, with nothing written, if its statements must run one by one
   */
  async executeWhole(
    statements: readonly BoundStatement[],
    call: Call,
  ): Promise<BatchResult | undefined> {
    this.checkOpen();
    const isReadOnly = !mayWrite(this.client.principal) || this.#connection.save().isQueryOnly;
    const tokenized = statements.map(({ tokens }) => tokens);
    const hasPatterns = tokenized.some(hasPattern);
    if (
      isReadOnly ||
      !this.#counters.allows(tokenized) ||
      (hasPatterns && tokenized.some((tokens) => /^(create|alter|drop)$/.test(verbOf(tokens)))) ||
      (await this.foreignKeys.guardOf(tokenized)?.catch(this.#fail))
    )
      return undefined;
    const batch = hasPatterns
      ? await withBlobsAsText(statements, this.#describe).catch(this.#fail)
      : statements;
    this.checkOpen();
    const text = statements
      .map(({ sql }) => sql)
      .slice(0, LISTED_STATEMENTS_MAX)
      .join("; ");
    const outcome = await this.context.streams.observe(this.#activity, text, () =>
      this.#commit(() => this.#connection.batch(batch, call.ids?.ofWrite(call.path))).catch(
        this.#fail,
      ),
    );
    for (const tokens of tokenized.slice(0, outcome.results.length)) this.#counters.record(tokens);
    // The results of one command are limited together, and those of single statements one by one.
    if (outcome.error instanceof ReplicationError && outcome.error.code === "TOO_LARGE")
      return undefined;
    return hasPatterns ? { ...outcome, results: outcome.results.map(withOriginalNames) } : outcome;
  }

  readonly #describe = (sql: string): Promise<Description> => this.#connection.describe(sql);

  readonly #fail = (error: unknown): never => {
    if (error instanceof ReplicationError && mayOtherNodeServe(error.code))
      this.#unavailability = error;
    throw error;
  };

  /** Runs a write that commits, and records that it may have unless it was certainly not applied. */
  async #commit<T>(write: () => Promise<T>): Promise<T> {
    const hadCommitted = this.#mayHaveCommitted;
    this.#mayHaveCommitted = true;
    try {
      return await write();
    } catch (error) {
      if (error instanceof ReplicationError && error.outcome === "not_applied")
        this.#mayHaveCommitted = hadCommitted;
      throw error;
    }
  }

  async #runPattern(statement: BoundStatement, call: Call): Promise<ConnectionResult> {
    const [rewritten = statement] = await withBlobsAsText([statement], this.#describe);
    return withOriginalNames(await this.#runGuarded(rewritten, call));
  }

  async #runGuarded(
    { sql, params, tokens }: BoundStatement,
    call: Call,
  ): Promise<ConnectionResult> {
    const control = parseControl(sql);
    const requestId = this.#retries.requestIdOf(call, control);
    const flags = await this.foreignKeys.guardOf([tokens]);
    const commits = this.isAutocommit
      ? control === undefined && !classify(sql).isReadOnly
      : control?.kind === "commit" || control?.kind === "release";
    if (commits && this.isAutocommit) this.#retries.beforeAutocommit(call, tokens);
    const execute = (): Promise<ConnectionResult> =>
      this.#connection.execute(sql, params, requestId);
    const run = commits ? () => this.#commit(execute) : execute;
    return flags === undefined ? run() : this.foreignKeys.runGuarded(flags, tokens, run);
  }
}
