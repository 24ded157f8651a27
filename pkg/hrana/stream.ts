import { mayWrite } from "../admin/auth/principal.js";
import { messageOf } from "../base/message-of.js";
import { ReplicationError } from "../replication/errors.js";
import { invalid, sqliteCodeOf } from "../sqlite/errors.js";
import { parseControl } from "../sqlite/session/control.js";
import { ConnectionPragmas } from "../sqlite/session/pragmas.js";
import type { ConnectionResult, SqlConnection } from "../sqlite/session/types.js";
import { type Pragma, statementsOf, verbOf } from "../sqlite/sql/classify.js";
import { type Token, textOf, tokenize } from "../sqlite/sql/tokens.js";
import type { SqlParams } from "../sqlite/values.js";
import type { Client } from "./access.js";
import type { HranaContext } from "./context.js";
import type { Allocation } from "./memory.js";
import { bindArguments, parametersOf } from "./parameters.js";
import type { Condition, SqlText, Statement, Step, StreamRequest } from "./requests.js";
import {
  cursorEntries,
  type EncodedResult,
  encodeBatch,
  encodeColumns,
  encodeError,
  encodeResult,
  encodeValue,
  HranaError,
  type StepOutcome,
} from "./responses.js";

/** The memory of a result or a row besides its text. */
const RESULT_BYTES = 256;
const ROW_BYTES = 32;
/** A response is copied when its rows are joined, when it is framed, and into a buffer. */
const RESPONSE_COPIES = 4;
const NO_RESULT: ConnectionResult = { columns: [], rows: [], changes: 0, lastInsertRowid: 0n };

/** One SQL connection of a client. The caller runs one request at a time. */
export class Stream {
  readonly #context: HranaContext;
  readonly #client: Client;
  readonly #connection: SqlConnection;
  readonly #pragmas = new ConnectionPragmas(0);
  #isClosed = false;
  #isExpired = false;
  /** The functions whose values were lost with the stream that this one replaces. */
  readonly #lostCounters: Set<string>;
  /** `carried`: the pragma ended its request, so the client means it for later requests. */
  #foreignKeys: "unset" | "set" | "carried" = "unset";
  /** The memory of the request that set it, which identifies that request. */
  #foreignKeysRequest: Allocation | undefined;

  /** @param isReopened - it replaces a stream whose `last_insert_rowid()` is lost */
  constructor(context: HranaContext, client: Client, isReopened = false) {
    const { streamsMax } = context.limits;
    if (context.isClosing) throw shuttingDown();
    if (context.openStreams >= streamsMax) {
      const hint = "nothing was executed; close unused streams, or retry later";
      throw new ReplicationError("OVERLOADED", `${streamsMax} streams are open`, { hint });
    }
    this.#context = context;
    this.#client = client;
    this.#connection = context.source.connect({ isReadOnly: !mayWrite(client.principal) });
    this.#lostCounters = new Set(isReopened ? ["last_insert_rowid", "changes"] : []);
    context.openStreams += 1;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Whether a new connection would run the next statement differently. */
  get hasState(): boolean {
    return !this.isAutocommit || this.#pragmas.toggled.size > 0 || this.#pragmas.isQueryOnly;
  }

  get isAutocommit(): boolean {
    return this.#connection.isAutocommit;
  }

  /** @returns the JSON of the response, for which `memory` has grown */
  async respond(request: StreamRequest, memory: Allocation): Promise<string> {
    this.#checkOpen();
    const response = (result: string): string => `{"type":"${request.type}","result":${result}}`;
    switch (request.type) {
      case "execute":
        return response(encodeResult(await this.#execute(request.statement, memory)));
      case "batch":
        return response(encodeBatch(await this.#batch(request.steps, memory)));
      case "describe":
        return response(await this.#describe(resolve(request.sql), memory));
      case "sequence":
        await this.#sequence(resolve(request.sql), memory);
        return '{"type":"sequence"}';
      case "get_autocommit":
        return `{"type":"get_autocommit","is_autocommit":${this.#connection.isAutocommit}}`;
    }
  }

  /** Runs the whole batch at once, so that a slow reader never holds the write lock. */
  async openCursor(steps: readonly Step[], memory: Allocation): Promise<Generator<string, void>> {
    return cursorEntries(await this.#batch(steps, memory));
  }

  /** Rolls back an open transaction. Idempotent. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#context.openStreams -= 1;
    this.guardLaterStreams();
    await this.#connection.close();
  }

  /**
   * Records that the client's next request may arrive on another stream.
   * @returns whether it would then lose `foreign_keys = OFF`
   */
  guardLaterStreams(): boolean {
    const isCarried = this.#foreignKeys === "carried" && this.#pragmas.get("foreign_keys") === 0;
    if (isCarried && !this.#context.isClosing) this.#context.discardedPragmas.add(this.#client);
    return isCarried;
  }

  expire(): void {
    this.#isExpired = true;
    void this.close();
  }

  #checkOpen(): void {
    if (this.#isExpired) throw streamExpired();
    const { revocation } = this.#client.grant;
    if (revocation !== undefined) throw revocation;
    if (this.#isClosed) throw invalid("the stream is closed; the request was not executed");
  }

  async #batch(steps: readonly Step[], memory: Allocation): Promise<StepOutcome[]> {
    const outcomes: StepOutcome[] = [];
    for (const { condition, statement } of steps) {
      try {
        const runs = condition === undefined || this.#holds(condition, outcomes);
        outcomes.push(runs ? { result: await this.#execute(statement, memory) } : {});
      } catch (thrown) {
        const error = encodeError(thrown);
        memory.add(error.length);
        outcomes.push({ error });
      }
    }
    return outcomes;
  }

  #holds(condition: Condition, outcomes: readonly StepOutcome[]): boolean {
    switch (condition.type) {
      case "ok":
        return outcomes[condition.step]?.result !== undefined;
      case "error":
        return outcomes[condition.step]?.error !== undefined;
      case "not":
        return !this.#holds(condition.operand, outcomes);
      case "and":
        return condition.operands.every((operand) => this.#holds(operand, outcomes));
      case "or":
        return condition.operands.some((operand) => this.#holds(operand, outcomes));
      case "is_autocommit":
        return this.#connection.isAutocommit;
    }
  }

  /** A burst of large results leaves garbage faster than periodic collections remove it. */
  async #execute(statement: Statement, memory: Allocation): Promise<EncodedResult> {
    const { limits, makeRoom } = this.#context;
    const before = memory.bytes;
    const result = await this.#runAndEncode(statement, memory);
    if (memory.bytes - before > limits.chunkBytes) await makeRoom?.(RESPONSE_COPIES * memory.bytes);
    return result;
  }

  async #runAndEncode(statement: Statement, memory: Allocation): Promise<EncodedResult> {
    memory.reserve(RESULT_BYTES);
    const sql = resolve(statement.sql);
    const tokens = tokenize(sql);
    const result = await this.#run(memory, tokens, ...bindArguments(sql, tokens, statement));
    const before = memory.bytes;
    try {
      return this.#encode(statement.wantsRows ? result : { ...result, rows: [] }, memory);
    } catch (error) {
      memory.release(memory.bytes - before);
      if (["select", "values"].includes(verbOf(tokens))) throw error;
      const message = `the statement was executed, but its rows cannot be returned: ${messageOf(error)}`;
      throw new HranaError("RESPONSE_TOO_LARGE", message);
    }
  }

  #encode(result: ConnectionResult, memory: Allocation): EncodedResult {
    // A write has taken effect by now, so a small result is never refused.
    const grantedBytes = memory.bytes + this.#context.limits.largeBodyBytes;
    const count = (text: string): string => {
      const bytes = Buffer.byteLength(text) + ROW_BYTES;
      if (memory.bytes + bytes <= grantedBytes) memory.add(bytes);
      else memory.reserve(bytes);
      return text;
    };
    return {
      columns: count(encodeColumns(result.columns)),
      rows: result.rows.map((row) => count(`[${row.map(encodeValue).join()}]`)),
      counters: `"affected_row_count":${result.changes},"last_insert_rowid":"${result.lastInsertRowid}"`,
    };
  }

  async #sequence(script: string, memory: Allocation): Promise<void> {
    for (const tokens of statementsOf(script))
      await this.#run(memory, tokens, textOf(script, tokens), []);
  }

  async #run(
    request: Allocation,
    tokens: readonly Token[],
    sql: string,
    params: SqlParams,
  ): Promise<ConnectionResult> {
    this.#checkOpen();
    // Migration tools send the comments between their statements.
    if (tokens.every(({ word }) => word === ";")) return NO_RESULT;
    if (callsAny(tokens, this.#lostCounters)) throw streamExpired();
    const isPragma = tokens[0]?.word === "pragma";
    if (!isPragma && request === this.#foreignKeysRequest) this.#foreignKeys = "set";
    const isGuarded =
      this.#foreignKeys === "unset" && this.#context.discardedPragmas.has(this.#client);
    const run = (): Promise<ConnectionResult> => this.#connection.execute(sql, params);
    try {
      const result = await (isGuarded
        ? this.#context.discardedPragmas.run(this.#client, this.#connection, tokens, run)
        : run());
      const control = isPragma ? parseControl(sql) : undefined;
      if (control?.kind === "pragma") await this.#trackPragma(control.pragma, request);
      if (result.changes > 0) this.#lostCounters.delete("changes");
      if (result.lastInsertRowid !== 0n) this.#lostCounters.delete("last_insert_rowid");
      return result;
    } catch (error) {
      if (sqliteCodeOf(error) === "SQLITE_READONLY")
        this.#context.access.authorize(this.#client, "write");
      throw error;
    }
  }

  /** Reads the value back, because a transaction ignores some settings. */
  async #trackPragma({ name, argument }: Pragma, request: Allocation): Promise<void> {
    // `defer_foreign_keys` ends with its transaction.
    if (argument === undefined || name === "defer_foreign_keys") return;
    const { rows } = await this.#connection.execute(`PRAGMA ${name}`);
    this.#pragmas.set(name, String(rows[0]?.[0]));
    if (name !== "foreign_keys" || !this.isAutocommit) return;
    this.#foreignKeys = "carried";
    this.#foreignKeysRequest = request;
    if (this.#pragmas.get(name) === 1) this.#context.discardedPragmas.turnOn(this.#client);
  }

  async #describe(sql: string, memory: Allocation): Promise<string> {
    memory.reserve(RESULT_BYTES);
    const { columns, isReadOnly } = await this.#connection.describe(sql);
    const tokens = tokenize(sql);
    const params = JSON.stringify(parametersOf(sql, tokens).names.map((name) => ({ name })));
    const flags = `"is_explain":${tokens[0]?.word === "explain"},"is_readonly":${isReadOnly}`;
    const text = `{"params":${params},"cols":${encodeColumns(columns)},${flags}}`;
    memory.reserve(text.length);
    return text;
  }
}

function resolve(sql: SqlText): string {
  if (typeof sql === "string") return sql;
  throw invalid(`sql_id ${sql} is not stored: send store_sql first`);
}

function callsAny(tokens: readonly Token[], functions: ReadonlySet<string>): boolean {
  return tokens.some(({ name }, at) => functions.has(name) && tokens[at + 1]?.word === "(");
}

export function streamExpired(): HranaError {
  return new HranaError(
    "STREAM_EXPIRED",
    "the stream has expired or belongs to another node, and the request was not executed; open a new stream, and repeat an unfinished transaction",
  );
}

export function shuttingDown(): ReplicationError {
  const hint = "nothing was executed; connect to another node";
  return new ReplicationError("SHUTTING_DOWN", "this node is shutting down", { hint });
}
