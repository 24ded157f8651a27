import { mayWrite } from "../admin/auth/principal.js";
import type { Client } from "../admin/listeners/access.js";
import { mayOtherNodeServe, ReplicationError } from "../replication/errors.js";
import { invalid, sqliteCodeOf } from "../sqlite/errors.js";
import type { Control } from "../sqlite/session/control.js";
import { parseControl } from "../sqlite/session/control.js";
import type {
  BatchResult,
  ConnectionResult,
  Description,
  ListenerConnection,
} from "../sqlite/session/types.js";
import { classify } from "../sqlite/sql/classify.js";
import type { Token } from "../sqlite/sql/tokens.js";
import type { Baton, ForeignKeysUse, SavedStream } from "./baton-format.js";
import type { HranaContext } from "./context.js";
import type { Allocation } from "./memory.js";
import type { Activity } from "./open-streams.js";
import type { BoundStatement } from "./parameters.js";
import type { Call } from "./request-ids.js";
import { shuttingDown, streamExpired } from "./responses.js";
import { RetriedTransactions, resultLost } from "./retried-transactions.js";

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
  onExpired: (() => void) | undefined;
  readonly #connection: ListenerConnection;
  readonly #retries: RetriedTransactions;
  readonly #activity: Activity;
  readonly #lostCounters: Set<string>;
  #phase: "new" | "used" | "closed" | "expired";
  #foreignKeys: ForeignKeysUse | undefined;
  /** The memory of the request that set it, which identifies that request. */
  #foreignKeysRequest: Allocation | undefined;
  #hasUnwrittenFlags = false;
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
    this.#retries = new RetriedTransactions(
      isReadOnly ? undefined : context.source,
      this.#connection,
    );
    this.#retries.isInDoubt = !this.isAutocommit;
    this.#retries.outerSavepoint = saved?.transaction?.savepoint;
    this.#lostCounters = new Set(saved?.lostCounters);
    this.#foreignKeys = saved?.foreignKeys;
    this.#phase = saved === undefined ? "new" : "used";
    this.#activity = context.streams.add(this);
  }

  get isClosed(): boolean {
    return this.#phase === "closed" || this.#phase === "expired";
  }

  get isAutocommit(): boolean {
    return this.#connection.isAutocommit;
  }

  /** Whether the client expects `foreign_keys = OFF` to hold for its next request. */
  get carriesForeignKeysOff(): boolean {
    return (
      this.#foreignKeys === "carried" &&
      mayWrite(this.client.principal) &&
      this.#hasForeignKeysOff()
    );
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
      transaction: this.isAutocommit ? undefined : { savepoint: this.#retries.outerSavepoint },
      foreignKeys: this.#foreignKeys,
      lostCounters: [...this.#lostCounters],
    };
  }

  /** Ends the stream for its client. Rejects if the other nodes could not learn of a discarded pragma. */
  async close(): Promise<void> {
    const discardsPragma = !this.isClosed && this.carriesForeignKeysOff;
    await Promise.all([
      this.release(),
      discardsPragma && this.context.discardedPragmas.turnOff(this.client),
    ]);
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
    return this.#connection.describe(sql);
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
    this.#beforeStatement(tokens, call);
    const control = parseControl(sql);
    if (await this.#retries.hasCommitted(call, control)) {
      this.#mayHaveCommitted = true;
      if (needsResult && control === undefined) throw resultLost();
      return NO_RESULT;
    }
    try {
      const result = await this.context.streams.observe(this.#activity, sql, () =>
        this.#runGuarded(statement, this.#retries.requestIdOf(call, control)),
      );
      if (result.changes > 0) this.#lostCounters.delete("changes");
      if (result.lastInsertRowid !== 0n) this.#lostCounters.delete("last_insert_rowid");
      if (control !== undefined && this.isAutocommit) await this.#afterControl(control, call);
      return result;
    } catch (error) {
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
    if (
      isReadOnly ||
      this.#lostCounters.size > 0 ||
      (await this.#guardOf(statements)?.catch(this.#fail))
    )
      return undefined;
    this.checkOpen();
    this.#beforeStatement([], call);
    this.#mayHaveCommitted = true;
    const text = statements
      .map(({ sql }) => sql)
      .slice(0, LISTED_STATEMENTS_MAX)
      .join("; ");
    const outcome = await this.context.streams.observe(this.#activity, text, () =>
      this.#connection.batch(statements, call.ids?.ofWrite(call.path)),
    );
    // The results of one command are limited together, and those of single statements one by one.
    return outcome.error instanceof ReplicationError && outcome.error.code === "TOO_LARGE"
      ? undefined
      : outcome;
  }

  readonly #fail = (error: unknown): never => {
    if (error instanceof ReplicationError && mayOtherNodeServe(error.code))
      this.#unavailability = error;
    throw error;
  };

  #beforeStatement(tokens: readonly Token[], { memory }: Call): void {
    for (const name of this.#lostCounters) if (calls(tokens, name)) throw streamExpired();
    if (
      this.#phase === "new" &&
      tokens[0]?.word === "select" &&
      calls(tokens, "last_insert_rowid")
    ) {
      throw invalid(
        "last_insert_rowid() has no value on a new stream: use the lastInsertRowid of the insert's result, or RETURNING",
      );
    }
    this.#phase = "used";
    if (tokens[0]?.word !== "pragma" && memory === this.#foreignKeysRequest)
      this.#foreignKeys = "set";
  }

  #guardOf(
    statements: readonly BoundStatement[],
  ): Promise<ReadonlyMap<string, number> | undefined> | undefined {
    if (this.#foreignKeys !== undefined || !mayWrite(this.client.principal)) return undefined;
    return this.context.discardedPragmas.guardOf(
      this.client,
      this.#connection,
      statements.map(({ tokens }) => tokens),
    );
  }

  async #runGuarded(
    statement: BoundStatement,
    requestId: string | undefined,
  ): Promise<ConnectionResult> {
    const { sql, params, tokens } = statement;
    const connection = this.#connection;
    const run = (): Promise<ConnectionResult> => connection.execute(sql, params, requestId);
    const flags = await this.#guardOf([statement]);
    const kind = parseControl(sql)?.kind;
    this.#mayHaveCommitted ||= this.isAutocommit
      ? kind === undefined && !classify(sql).isReadOnly
      : kind === "commit" || kind === "release";
    if (flags === undefined) return run();
    this.#hasUnwrittenFlags = !this.isAutocommit;
    return this.context.discardedPragmas.run(
      { client: this.client, connection, flags },
      tokens,
      run,
    );
  }

  async #afterControl(control: Control, { memory }: Call): Promise<void> {
    const { discardedPragmas } = this.context;
    // A transaction that has committed must not be reported as failed.
    if (this.#hasUnwrittenFlags) await discardedPragmas.flush().catch(() => {});
    this.#hasUnwrittenFlags = false;
    if (
      control.kind !== "pragma" ||
      control.pragma.name !== "foreign_keys" ||
      control.pragma.argument === undefined
    )
      return;
    this.#foreignKeys = "carried";
    this.#foreignKeysRequest = memory;
    if (!this.#hasForeignKeysOff()) await discardedPragmas.turnOn(this.client);
  }

  #hasForeignKeysOff(): boolean {
    return this.#connection.save().toggled.includes("foreign_keys");
  }
}

/** The empty parentheses tell the function from a table with a list of columns. */
function calls(tokens: readonly Token[], called: string): boolean {
  return tokens.some(
    ({ name }, at) =>
      name === called && tokens[at + 1]?.word === "(" && tokens[at + 2]?.word === ")",
  );
}
