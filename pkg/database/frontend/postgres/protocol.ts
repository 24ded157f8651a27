import { isError } from "../../../base/built-ins.ts";
import { ByteCollector } from "../../../base/byte-collector.ts";
import { MEMORY_LIMITS } from "../../service/index.ts";
import type {
  SqlAction,
  SqlArguments,
  SqlBatch,
  SqlColumn,
  SqlNotice,
  SqlStatement,
} from "../../session/sql/index.ts";
import { SqlError } from "../../session/sql/index.ts";
import { type OpenResult, perform, type Routine, send } from "./effects.ts";
import { type Failure, protocolViolation, toFailure } from "./failures.ts";
import type { Frame } from "./frames.ts";
import type { PostgresLimits } from "./limits.ts";
import {
  bindComplete,
  closeComplete,
  commandComplete,
  copyDone,
  copyIn,
  copyOut,
  emptyQuery,
  errorResponse,
  noData,
  notification,
  parameterDescription,
  parameterStatus,
  parseComplete,
  portalSuspended,
  readyForQuery,
  rowDescription,
  type TransactionState,
  warning,
} from "./messages.ts";
import { type Request, readRequest } from "./requests.ts";
import type { Settings, SettingsState } from "./settings.ts";
import { startup } from "./startup.ts";

/** The wire protocol of one connection. */
export function* runProtocol(limits: PostgresLimits): Routine {
  try {
    const settings = yield* startup(limits);
    yield* new PostgresProtocol(limits, settings).run();
  } catch (error) {
    const failure = toFailure(error);
    if (failure === undefined) throw error;
    yield* send(errorResponse(failure, "FATAL"));
  }
  yield* perform({ kind: "end" });
}

/** A portal: a statement with bound parameters and a read position. */
interface Portal {
  readonly statement: SqlStatement | null;
  readonly given: SqlArguments;
  opened: OpenResult | undefined;
  isAtEnd: boolean;
  /** A Describe message is answered once the write has executed and its columns are known. */
  isDescribePending?: boolean;
  /** The command tag, set once a write statement has executed. */
  tag?: string;
  /** True if the statement was committed in autocommit mode. */
  isCommitted?: boolean;
}

const NO_ARGUMENTS: SqlArguments = { values: [], formats: [], resultFormats: [] };

const ALLOWED_WHEN_ABORTED: readonly SqlAction["kind"][] = ["commit", "rollback", "rollback-to"];

/** Statements that take a snapshot, after which the isolation level is fixed. */
const TAKES_SNAPSHOT: readonly SqlAction["kind"][] = ["select", "write", "copy", "declare"];

/** Statements whose parameters and columns depend on the catalog. */
const HAS_PLAN: readonly SqlAction["kind"][] = [...TAKES_SNAPSHOT, "show"];

/** The content of a Describe message for the unnamed portal. */
const UNNAMED_PORTAL = Buffer.from("P\0");

/**
 * Statements that need an implicit transaction, so that they are rolled back if a later statement
 * in the same message fails.
 */
const NEEDS_TRANSACTION: readonly SqlAction["kind"][] = [
  "write",
  "lock-table",
  "listen",
  "unlisten",
];

/**
 * Builds the error for a statement that committed but whose result could not be sent. The SQLSTATE
 * is always 08007, so that clients do not retry the statement.
 */
function failedAfterCommit(tag: string, cause: Error): SqlError {
  const message = `the statement was committed (${tag}), but its result could not be sent: ${cause.message}`;
  return new SqlError("08007", message, { hint: "do not run the statement again" });
}

/** @param isRequested - true if the client itself requested a read-only transaction */
function readOnly(isRequested: boolean): SqlError {
  if (isRequested) return new SqlError("25006", "cannot write in a read-only transaction");
  return new SqlError("25006", "cannot write on a node that is not the leader", {
    hint: "connect with target_session_attrs=read-write, or SET default_transaction_read_only = off to forward writes to the leader",
  });
}

class PostgresProtocol {
  readonly #limits: PostgresLimits;
  readonly #settings: Settings;
  readonly #statements = new Map<string, SqlStatement | null>();
  readonly #portals = new Map<string, Portal>();
  #state: TransactionState = "I";
  #savepoints: {
    readonly name: string;
    readonly number: number;
    readonly pendingChannels: ReadonlySet<string>;
    readonly settings: SettingsState;
    readonly portals: readonly Portal[];
  }[] = [];
  /** The LISTEN channels now in effect. Changes stay in `#pendingChannels` until the commit. */
  #listening: ReadonlySet<string> = new Set();
  #pendingChannels = this.#listening;
  /** Messages that were read ahead, oldest first. */
  readonly #lookahead: Frame[] = [];
  /** The unnamed statement, if its Parse message did not describe it. */
  #undescribed: SqlStatement | undefined;
  /** The next message is the Bind for which `#undescribed` was parsed. */
  #isBindExpected = false;
  /** The statement that the statement timeout is running for. */
  #active: SqlStatement | undefined;
  /** What the list of running work last received. */
  #status = { applicationName: "", isAborted: false };
  /** True in an implicit transaction: statements sent together without BEGIN commit atomically. */
  #isImplicitTransaction = false;
  /** The current Query message has several statements, which form an implicit transaction block. */
  #isInImplicitBlock = false;
  /** True if the open transaction has written. */
  #hasWritten = false;
  /** True if a write was committed since the last ReadyForQuery. */
  #hasCommitted = false;
  /**
   * The settings last reported in ParameterStatus messages. `text` serializes all settings at that
   * time, so that one string comparison detects a change.
   */
  #reported: { readonly text: string; readonly values: ReadonlyMap<string, string> };

  constructor(limits: PostgresLimits, settings: Settings) {
    this.#limits = limits;
    this.#settings = settings;
    settings.start();
    this.#reported = { text: settings.text, values: new Map(settings.reported) };
  }

  /** Handles messages until the client sends Terminate. */
  *run(): Routine {
    yield* this.#readyForQuery();
    for (;;) {
      const { type, content } = yield* this.#read();
      if (type === "X") return;
      try {
        if (content.length > MEMORY_LIMITS.smallBytes && type !== "d")
          yield* perform({ kind: "admit", content, isSql: type !== "B" });
        yield* this.#handle(readRequest(type, content, this.#settings.encoding));
      } catch (error) {
        this.#isBindExpected = false;
        yield* this.#fail(error);
        // After an error in the extended query protocol, discard messages until Sync.
        if (type !== "Q" && !(yield* this.#skipToSync())) return;
        yield* this.#readyForQuery();
      }
    }
  }

  *#read(): Routine<Frame> {
    const ahead = this.#lookahead.shift();
    if (ahead !== undefined) return ahead;
    const bytesMax = this.#limits.messageBytesMax;
    return yield* perform({ kind: "read", isFirst: false, bytesMax });
  }

  /** @returns false if the client sent Terminate */
  *#skipToSync(): Routine<boolean> {
    for (;;) {
      const { type } = yield* this.#read();
      if (type === "S" || type === "X") return type === "S";
    }
  }

  *#fail(error: unknown): Routine {
    const failure = toFailure(error);
    if (failure === undefined) throw error;
    yield* this.#endStatement(true);
    if (this.#isImplicitTransaction) yield* this.#endTransaction(false);
    if (this.#state === "T") yield* perform({ kind: "abort" });
    yield* this.#sendWarnings();
    if (this.#state === "I") this.#settings.end(false);
    const committed = "A write earlier in this request was committed and is not rolled back.";
    const detail = this.#hasCommitted
      ? `${failure.detail ?? ""} ${committed}`.trim()
      : failure.detail;
    yield* send(errorResponse({ ...failure, detail }, "ERROR", this.#settings.encoding));
    if (this.#state === "T") this.#state = "E";
  }

  *#readyForQuery(): Routine {
    const isListening = this.#state === "I" && this.#listening.size > 0;
    if (this.#state === "I") yield* this.#closePortals();
    if (this.#state === "I") this.#settings.end(true);
    this.#isInImplicitBlock = false;
    this.#hasCommitted = false;
    yield* this.#reportSettings();
    if (isListening) yield* this.#sendNotifications("own");
    yield* this.#reportStatus();
    this.#active = undefined;
    const isInTransaction = this.#state !== "I";
    const timeout = isInTransaction
      ? "idle_in_transaction_session_timeout"
      : "idle_session_timeout";
    yield* perform({ kind: "idle", isInTransaction, timeoutMs: this.#settings.timeoutMs(timeout) });
    yield* send(readyForQuery(this.#state));
    while (isListening && (yield* this.#sendNotifications("any")));
  }

  *#startStatement(text: string): Routine {
    const timeoutMs = this.#settings.timeoutMs("statement_timeout");
    yield* perform({ kind: "start-statement", text, timeoutMs });
  }

  /** In the extended protocol, a statement is active from Bind to the end of Execute. */
  *#activate(statement: SqlStatement): Routine {
    if (this.#active !== statement) yield* this.#startStatement(statement.text);
    this.#active = statement;
  }

  *#endStatement(isFailed: boolean): Routine {
    this.#active = undefined;
    yield* perform({ kind: "end-statement", isFailed });
  }

  *#reportStatus(): Routine {
    const { applicationName } = this.#settings;
    const isAborted = this.#state === "E";
    if (applicationName === this.#status.applicationName && isAborted === this.#status.isAborted)
      return;
    this.#status = { applicationName, isAborted };
    yield* perform({ kind: "status", ...this.#status });
  }

  *#sendWarnings(): Routine {
    for (const warning of yield* perform({ kind: "warnings" })) yield* this.#warn(warning);
  }

  /** Sends ParameterStatus for each reported setting that has changed. */
  *#reportSettings(): Routine {
    if (this.#settings.text === this.#reported.text) return;
    const { text, reported, encoding } = this.#settings;
    for (const [name, value] of reported)
      if (this.#reported.values.get(name) !== value)
        yield* send(parameterStatus(name, value, encoding));
    this.#reported = { text, values: new Map(reported) };
  }

  *#warn(failure: Failure): Routine {
    if (this.#settings.wantsWarnings) yield* send(warning(failure, this.#settings.encoding));
  }

  #notification(notice: SqlNotice): Buffer {
    const { encoding } = this.#settings;
    try {
      return notification(notice, encoding);
    } catch (error) {
      const failure = toFailure(error);
      if (failure === undefined) throw error;
      const detail = `A notification on channel "${notice.channel}" was not delivered.`;
      return warning({ ...failure, detail }, encoding);
    }
  }

  /**
   * Delivers notifications, which happens only between transactions.
   * @returns whether any were sent
   */
  *#sendNotifications(until: "own" | "any"): Routine<boolean> {
    const notices = yield* perform({ kind: "notices", until });
    if (notices.length > 0) yield* send(...notices.map((notice) => this.#notification(notice)));
    return notices.length > 0;
  }

  *#listen(channels: ReadonlySet<string>): Routine {
    this.#pendingChannels = channels;
    if (channels === this.#listening) return;
    yield* perform({ kind: "listen", channels });
    this.#listening = channels;
  }

  /** LISTEN takes effect before the commit, so that a transaction receives its own NOTIFY. */
  *#end(isCommit: boolean): Routine {
    const before = this.#listening;
    const hasWritten = this.#hasWritten;
    this.#hasWritten = false;
    yield* this.#listen(isCommit ? this.#pendingChannels : before);
    try {
      yield* perform({ kind: "finish", isCommit });
      this.#hasCommitted ||= isCommit && hasWritten;
    } catch (error) {
      yield* this.#listen(before);
      throw error;
    }
  }

  *#handle(request: Request): Routine {
    switch (request.kind) {
      case "query":
        return yield* this.#query(request.text);
      case "parse":
        return yield* this.#parse(request);
      case "bind":
        return yield* this.#bind(request);
      case "describe":
        return yield* this.#describe(request);
      case "execute":
        return yield* this.#execute(request);
      case "close":
        if (request.what === "S") this.#statements.delete(request.name);
        else yield* this.#closePortal(request.name);
        return yield* send(closeComplete());
      case "sync":
        if (this.#isImplicitTransaction) yield* this.#endTransaction(true);
        return yield* this.#readyForQuery();
      case "function-call":
        throw new SqlError("0A000", "the FunctionCall message is not supported");
      default:
        return;
    }
  }

  *#query(text: string): Routine {
    yield* this.#startStatement(text);
    const { statements } = yield* perform({ kind: "parse", text });
    if (statements.length === 0) yield* send(emptyQuery());
    this.#isInImplicitBlock = statements.length > 1;
    const lastChange = statements.findLastIndex(({ action }) =>
      NEEDS_TRANSACTION.includes(action.kind),
    );
    for (const [at, statement] of statements.entries()) {
      if (at > 0) yield* this.#startStatement(text);
      // A COMMIT or ROLLBACK in the message ends the implicit transaction, so begin a new one.
      if (this.#isInImplicitBlock && at <= lastChange) yield* this.#beginImplicit();
      this.#checkState(statement);
      const portal = yield* this.#open(statement, NO_ARGUMENTS);
      const columns = this.#columnsOf(portal);
      if (columns !== null && statement.action.kind !== "copy")
        yield* send(rowDescription(columns, this.#settings.encoding));
      if (statement.action.kind === "write") {
        yield* this.#write(portal);
        if (portal.opened !== undefined)
          yield* send(rowDescription(portal.opened.columns, this.#settings.encoding));
      }
      yield* this.#run(portal, 0);
      if (portal.opened !== undefined && !this.#isRegistered(portal))
        yield* perform({ kind: "close", result: portal.opened.result });
    }
    if (this.#isImplicitTransaction) yield* this.#endTransaction(true);
    yield* this.#readyForQuery();
  }

  *#beginImplicit(): Routine {
    if (this.#state !== "I" || this.#isImplicitTransaction) return;
    this.#isImplicitTransaction = true;
    yield* perform({ kind: "begin" });
  }

  /**
   * On the first query of a transaction whose isolation level uses one snapshot throughout, pins
   * that snapshot.
   */
  *#startQuery({ action }: SqlStatement): Routine {
    if (!TAKES_SNAPSHOT.includes(action.kind) || !this.#settings.startQuery()) return;
    yield* this.#beginImplicit();
    const { isSerializable } = this.#settings;
    yield* perform({ kind: "keep-snapshot", isSerializable, isImplicit: this.#state === "I" });
    yield* this.#sendWarnings();
  }

  *#endTransaction(isCommit: boolean): Routine {
    this.#isImplicitTransaction = false;
    yield* this.#end(isCommit);
  }

  #isRegistered(portal: Portal): boolean {
    return [...this.#portals.values()].includes(portal);
  }

  #checkState({ action }: SqlStatement): void {
    if (this.#state !== "E" || ALLOWED_WHEN_ABORTED.includes(action.kind)) return;
    const message =
      "current transaction is aborted, commands ignored until end of transaction block";
    throw new SqlError("25P02", message);
  }

  *#parse({ name, text, types }: Extract<Request, { readonly kind: "parse" }>): Routine {
    if (name !== "" && this.#statements.has(name))
      throw new SqlError("42P05", `prepared statement "${name}" already exists`);
    if (this.#statements.size >= this.#limits.statementsMax)
      throw new SqlError("53000", `more than ${this.#limits.statementsMax} prepared statements`);
    const { statements, wasDescribed } = yield* perform({ kind: "parse", text });
    const [statement, ...others] = statements;
    if (others.length > 0)
      throw new SqlError("42601", "cannot insert multiple commands into a prepared statement");
    if (statement === undefined) this.#statements.set(name, null);
    else {
      this.#checkState(statement);
      yield* this.#startQuery(statement);
      const typed = { ...statement, types };
      const isDeferred = name === "" && wasDescribed && (yield* this.#isExecutedNext());
      if (isDeferred) this.#undescribed = typed;
      this.#isBindExpected = isDeferred;
      this.#statements.set(name, isDeferred ? typed : yield* this.#describeStatement(typed));
    }
    yield* send(parseComplete());
  }

  *#describeStatement(statement: SqlStatement): Routine<SqlStatement> {
    if (!HAS_PLAN.includes(statement.action.kind)) return statement;
    return yield* perform({ kind: "describe", statement, settings: this.#settings.forStatement });
  }

  /**
   * Whether the client has already sent Bind, an optional Describe, and Execute for the unnamed
   * statement and portal. The execution then reports all that describing the statement would.
   */
  *#isExecutedNext(): Routine<boolean> {
    const bind = yield* this.#peek(0);
    if (bind?.type !== "B" || bind.content[0] !== 0 || bind.content[1] !== 0) return false;
    const second = yield* this.#peek(1);
    const isDescribe = second?.type === "D" && second.content.equals(UNNAMED_PORTAL);
    const execute = isDescribe ? yield* this.#peek(2) : second;
    return execute?.type === "E" && execute.content[0] === 0;
  }

  /** Returns a later message if it has arrived, and leaves it to be read. */
  *#peek(at: number): Routine<Frame | undefined> {
    if (at < this.#lookahead.length) return this.#lookahead[at];
    const frame = yield* perform({ kind: "read-buffered", bytesMax: this.#limits.messageBytesMax });
    if (frame !== undefined) this.#lookahead.push(frame);
    return frame;
  }

  /** Describes the unnamed statement if it is used again after the execution that followed its Parse. */
  *#completeUnnamed(): Routine {
    const statement = this.#statements.get("");
    if (statement && statement === this.#undescribed)
      this.#statements.set("", yield* this.#describeStatement(statement));
  }

  #statementNamed(name: string): SqlStatement | null {
    const statement = this.#statements.get(name);
    if (statement !== undefined) return statement;
    throw new SqlError("26000", `prepared statement "${name}" does not exist`);
  }

  #portalNamed(name: string): Portal {
    const portal = this.#portals.get(name);
    if (portal !== undefined) return portal;
    throw new SqlError("34000", `portal "${name}" does not exist`);
  }

  *#bind({
    portal: name,
    statement: of,
    given,
  }: Extract<Request, { readonly kind: "bind" }>): Routine {
    if (of === "" && !this.#isBindExpected) yield* this.#completeUnnamed();
    this.#isBindExpected = false;
    const statement = this.#statementNamed(of);
    if (name !== "" && this.#portals.has(name))
      throw new SqlError("42P03", `cursor "${name}" already exists`);
    if (this.#portals.size >= this.#limits.statementsMax)
      throw new SqlError("53000", `more than ${this.#limits.statementsMax} portals`);
    yield* this.#closePortal(name);
    if (statement !== null) this.#checkState(statement);
    if (statement !== null) yield* this.#activate(statement);
    this.#portals.set(name, yield* this.#open(statement, given));
    yield* send(bindComplete());
  }

  *#open(statement: SqlStatement | null, given: SqlArguments): Routine<Portal> {
    const kind = statement?.action.kind;
    if (kind === "fetch" && given.resultFormats.includes(1))
      throw new SqlError("0A000", "FETCH in the binary format: not supported");
    const hasRows = kind === "select" || kind === "copy" || kind === "show";
    if (statement !== null) yield* this.#startQuery(statement);
    const opened =
      hasRows && statement !== null ? yield* this.#openRows(statement, given) : undefined;
    return { statement, given, opened, isAtEnd: false };
  }

  *#openRows(statement: SqlStatement, given: SqlArguments): Routine<OpenResult> {
    const opened = yield* perform({
      kind: "open",
      statement,
      given,
      settings: this.#settings.forStatement,
    });
    try {
      for (const { name, value, isLocal } of opened.settingChanges) this.#set(name, value, isLocal);
    } catch (error) {
      yield* perform({ kind: "close", result: opened.result });
      throw error;
    }
    yield* this.#sendWarnings();
    return opened;
  }

  #set(name: string, value: string | null, isLocal = false): void {
    this.#settings.set(name, value, { isLocal, hasSavepoint: this.#savepoints.length > 0 });
  }

  #columnsOf({ statement, opened }: Portal): readonly SqlColumn[] | null {
    if (statement?.action.kind === "fetch")
      return this.#portalNamed(statement.action.name).opened?.columns ?? null;
    // A write's RETURNING columns are known before it executes.
    if (statement?.action.kind === "write") return opened?.columns ?? statement.columns;
    return opened?.columns ?? null;
  }

  *#describe({ what, name }: Extract<Request, { readonly kind: "describe" | "close" }>): Routine {
    if (what === "P") {
      const portal = this.#portalNamed(name);
      const { action } = portal.statement ?? {};
      portal.isDescribePending =
        portal.statement === this.#undescribed &&
        portal.tag === undefined &&
        action?.kind === "write" &&
        action.returnsRows;
      return portal.isDescribePending ? undefined : yield* this.#describePortal(portal);
    }
    if (name === "") yield* this.#completeUnnamed();
    const statement = this.#statementNamed(name);
    const isFetch = statement?.action.kind === "fetch";
    const columns = isFetch
      ? this.#columnsOf({ statement, given: NO_ARGUMENTS } as Portal)
      : statement?.action.kind === "copy" || statement?.action.kind === "declare"
        ? null
        : statement?.columns;
    yield* send(
      parameterDescription(statement?.parameters ?? []),
      columns ? rowDescription(columns, this.#settings.encoding) : noData(),
    );
  }

  *#describePortal(portal: Portal): Routine {
    const columns = this.#columnsOf(portal);
    if (columns === null || portal.statement?.action.kind === "copy") return yield* send(noData());
    yield* send(rowDescription(columns, this.#settings.encoding, portal.given.resultFormats));
  }

  *#execute({ portal: name, rowsMax }: Extract<Request, { readonly kind: "execute" }>): Routine {
    const portal = this.#portalNamed(name);
    if (portal.statement === null) return yield* send(emptyQuery());
    this.#checkState(portal.statement);
    yield* this.#activate(portal.statement);
    if (portal.statement.action.kind === "write" && portal.tag === undefined) {
      const isCopy = portal.statement.action.what === "copy-in";
      if (this.#state === "I" && !this.#isImplicitTransaction && !isCopy) yield* this.#lookAhead();
      yield* this.#write(portal);
    }
    if (portal.isDescribePending) yield* this.#describePortal(portal);
    portal.isDescribePending = false;
    yield* this.#run(portal, rowsMax);
    yield* this.#endStatement(false);
  }

  /**
   * Reads the next message ahead of time. If it is not Sync, more statements may follow, so an
   * implicit transaction is started.
   */
  *#lookAhead(): Routine {
    const next = yield* this.#read();
    this.#lookahead.unshift(next);
    if (next.type !== "S") yield* this.#beginImplicit();
  }

  *#write(portal: Portal): Routine {
    const statement = portal.statement as SqlStatement;
    const { isReadOnly } = this.#settings;
    const { action } = statement;
    // NOTIFY and function calls do not depend on previously read rows, so a follower may accept
    // them.
    const runsOnAnyNode =
      action.kind === "write" && (action.what === "notify" || action.what === "call");
    if (isReadOnly === true && action.kind === "write" && action.needsWriteAccess)
      throw readOnly(true);
    if (!runsOnAnyNode && (isReadOnly ?? !(yield* perform({ kind: "is-leader" }))))
      throw readOnly(isReadOnly !== undefined);
    const settings = this.#settings.forStatement;
    const isCopy = action.kind === "write" && action.what === "copy-in";
    const given = isCopy
      ? { ...NO_ARGUMENTS, values: [yield* this.#receiveCopyData()] }
      : portal.given;
    const written = yield* perform({ kind: "write", statement, given, settings });
    const { result, columns, tag } = written;
    portal.tag = tag;
    portal.isCommitted = this.#state === "I" && !this.#isImplicitTransaction;
    if (portal.isCommitted) this.#hasCommitted = true;
    else this.#hasWritten = true;
    if (columns === null) yield* perform({ kind: "close", result });
    else portal.opened = { result, columns, head: undefined };
    for (const { name, value, isLocal } of written.settingChanges) this.#set(name, value, isLocal);
    yield* this.#sendWarnings();
  }

  *#lockTables(statement: SqlStatement): Routine {
    if (this.#state === "I" && !this.#isInImplicitBlock)
      throw new SqlError("25P01", "LOCK TABLE can only be used in transaction blocks");
    yield* perform({ kind: "lock-tables", statement, settings: this.#settings.forStatement });
    yield* this.#sendWarnings();
    yield* send(commandComplete("LOCK TABLE"));
  }

  /** Receives the data of `COPY … FROM STDIN`. */
  *#receiveCopyData(): Routine<Buffer> {
    yield* send(copyIn());
    const parts = new ByteCollector();
    for (;;) {
      const { type, content } = yield* this.#read();
      if (type === "c") {
        const data = parts.take();
        if (data.length > MEMORY_LIMITS.smallBytes)
          yield* perform({ kind: "admit", content: data, isSql: false });
        return data;
      }
      if (type === "f") {
        const why = content.toString().replace(/\0.*$/s, "");
        throw new SqlError("57014", `COPY from stdin failed: ${why}`);
      }
      if (type === "X") throw protocolViolation("the client terminated the connection during COPY");
      if (type === "S" || type === "H") continue;
      if (type !== "d")
        throw protocolViolation(`unexpected message type "${type}" during COPY from stdin`);
      parts.push(Buffer.from(content));
      yield* perform({ kind: "copy-progress", bytes: parts.size });
      if (parts.size > this.#limits.waitingBytesMax)
        throw new SqlError(
          "54000",
          `COPY data exceeds the limit of ${this.#limits.waitingBytesMax} bytes`,
          {
            hint: "split the data into several COPY statements",
          },
        );
    }
  }

  /**
   * Executes a portal and sends its rows.
   * @param rowsMax - 0 for no limit
   */
  *#run(portal: Portal, rowsMax: number): Routine {
    const action = portal.statement?.action as SqlAction;
    const { tag } = portal;
    if (tag !== undefined && portal.opened === undefined) return yield* send(commandComplete(tag));
    if (portal.opened === undefined) return yield* this.#runUtility(action, portal);
    if (action.kind === "copy") {
      yield* send(copyOut(portal.opened.columns.length));
      if (portal.opened.head !== undefined) yield* send(portal.opened.head);
      const rows = yield* this.#rows(portal, 0);
      return yield* send(copyDone(), commandComplete(`COPY ${rows}`));
    }
    const rows = yield* this.#rows(portal, rowsMax);
    if (!portal.isAtEnd) return yield* send(portalSuspended());
    yield* send(commandComplete(tag ?? (action.kind === "show" ? "SHOW" : `SELECT ${rows}`)));
  }

  /**
   * @param isSkipping - skip the rows instead of sending them, for MOVE
   * @returns the number of rows sent or skipped
   */
  *#rows(portal: Portal, rowsMax: number, isSkipping = false): Routine<number> {
    let sent = 0;
    let bytesLeft = this.#limits.fetchBytesMax;
    while (!portal.isAtEnd && (rowsMax === 0 || (sent < rowsMax && bytesLeft > 0))) {
      const left = rowsMax === 0 ? 0 : rowsMax - sent;
      const { bytes, rows, isLast } = yield* this.#nextBatch(portal, left);
      if (bytes.length > 0 && !isSkipping) yield* send(bytes);
      sent += rows;
      bytesLeft -= bytes.length;
      portal.isAtEnd = isLast;
    }
    return sent;
  }

  *#nextBatch({ opened, tag = "", isCommitted }: Portal, rowsMax: number): Routine<SqlBatch> {
    try {
      return yield* perform({ kind: "next", result: (opened as OpenResult).result, rowsMax });
    } catch (error) {
      throw isCommitted && isError(error) ? failedAfterCommit(tag, error) : error;
    }
  }

  /** Executes a utility statement: transaction control, settings and cursors. */
  *#runUtility(action: SqlAction, portal: Portal): Routine {
    switch (action.kind) {
      case "begin":
        return yield* this.#begin(action);
      case "commit":
      case "rollback":
        return yield* this.#commitOrRollback(action);
      case "savepoint":
      case "release":
      case "rollback-to":
        return yield* this.#savepoint(action);
      case "set":
        if (action.isLocal) yield* this.#warnOutsideBlock("SET LOCAL");
        this.#set(action.setting, action.value, action.isLocal);
        yield* this.#reportSettings();
        return yield* send(commandComplete(action.isReset ? "RESET" : "SET"));
      case "set-transaction":
        if (!action.isDefault) yield* this.#warnOutsideBlock("SET TRANSACTION");
        for (const [name, value] of action.modes)
          this.#set(action.isDefault ? `default_${name}` : name, value, action.isLocal);
        yield* this.#reportSettings();
        return yield* send(commandComplete("SET"));
      case "lock-table":
        return yield* this.#lockTables(portal.statement as SqlStatement);
      case "declare":
        return yield* this.#declare(action, portal);
      case "fetch":
      case "move":
        return yield* this.#fetch(action);
      default:
        return yield* this.#runSessionCommand(action);
    }
  }

  *#warnOutsideBlock(command: string): Routine {
    if (this.#state !== "I" || this.#isInImplicitBlock) return;
    yield* this.#warn({
      code: "25P01",
      message: `${command} can only be used in transaction blocks`,
    });
  }

  *#runSessionCommand(action: SqlAction): Routine {
    switch (action.kind) {
      case "reset-all":
        this.#settings.resetAll();
        return yield* send(commandComplete("RESET"));
      case "listen":
      case "unlisten":
        return yield* this.#changeChannels(action);
      case "deallocate":
        if (action.name === null) this.#statements.clear();
        else if (this.#statementNamed(action.name) !== undefined)
          this.#statements.delete(action.name);
        return yield* send(commandComplete(`DEALLOCATE${action.name === null ? " ALL" : ""}`));
      case "close":
        if (action.name === null) yield* this.#closePortals();
        else if (this.#portalNamed(action.name)) yield* this.#closePortal(action.name);
        return yield* send(commandComplete(`CLOSE CURSOR${action.name === null ? " ALL" : ""}`));
      case "discard":
        if (action.what !== "ALL") return yield* send(commandComplete(`DISCARD ${action.what}`));
        if (this.#state !== "I")
          throw new SqlError("25001", "DISCARD ALL cannot run inside a transaction block");
        this.#settings.resetAll();
        this.#statements.clear();
        yield* this.#listen(new Set());
        yield* perform({ kind: "unlock-all" });
        yield* this.#closePortals();
        return yield* send(commandComplete("DISCARD ALL"));
      default:
        throw protocolViolation(`unexpected statement: ${action.kind}`);
    }
  }

  *#changeChannels({
    kind,
    channel,
  }: Extract<SqlAction, { readonly kind: "listen" | "unlisten" }>): Routine {
    const channels = new Set(channel === null ? [] : this.#pendingChannels);
    if (kind === "listen") channels.add(channel);
    else if (channel !== null) channels.delete(channel);
    if (this.#state === "I" && !this.#isImplicitTransaction) yield* this.#listen(channels);
    else this.#pendingChannels = channels;
    yield* send(commandComplete(kind.toUpperCase()));
  }

  /** Statements already run in an implicit transaction become part of the new block. */
  *#begin({ modes }: Extract<SqlAction, { readonly kind: "begin" }>): Routine {
    if (this.#state !== "I")
      yield* this.#warn({ code: "25001", message: "there is already a transaction in progress" });
    for (const [name, value] of modes) this.#set(name, value);
    yield* this.#beginImplicit();
    this.#isImplicitTransaction = false;
    this.#state = "T";
    yield* this.#reportSettings();
    yield* send(commandComplete("BEGIN"));
  }

  *#commitOrRollback({
    kind,
    chain,
  }: Extract<SqlAction, { readonly kind: "commit" | "rollback" }>): Routine {
    const isCommit = kind === "commit" && this.#state !== "E";
    const tag = isCommit ? "COMMIT" : "ROLLBACK";
    const isBlock = this.#state !== "I";
    if (chain && !isBlock)
      throw new SqlError("25P01", `${tag} AND CHAIN can only be used in transaction blocks`);
    if (isBlock) yield* this.#closePortals();
    else yield* this.#warn({ code: "25P01", message: "there is no transaction in progress" });
    const inherited = chain ? this.#settings.characteristics : undefined;
    this.#savepoints = [];
    this.#state = "I";
    if (isBlock || this.#isImplicitTransaction) yield* this.#endTransaction(isCommit);
    this.#settings.end(isCommit, inherited);
    yield* send(commandComplete(tag));
    if (!chain) return;
    this.#state = "T";
    yield* perform({ kind: "begin" });
  }

  /** ROLLBACK TO also recovers an aborted transaction. */
  *#savepoint({
    kind,
    name,
  }: Extract<SqlAction, { readonly kind: "savepoint" | "release" | "rollback-to" }>): Routine {
    const tag = { savepoint: "SAVEPOINT", release: "RELEASE", "rollback-to": "ROLLBACK" }[kind];
    if (this.#state === "I")
      throw new SqlError("25P01", `${tag} can only be used in transaction blocks`);
    if (kind === "savepoint") {
      if (this.#savepoints.length >= this.#limits.statementsMax)
        throw new SqlError("53000", `more than ${this.#limits.statementsMax} savepoints`);
      const number = yield* perform({ kind: "savepoint" });
      this.#savepoints.push({
        name,
        number,
        pendingChannels: this.#pendingChannels,
        settings: this.#settings.state,
        portals: [...this.#portals.values()],
      });
      return yield* send(commandComplete(tag));
    }
    const at = this.#savepoints.findLastIndex((one) => one.name === name);
    const found = this.#savepoints[at];
    if (found === undefined) throw new SqlError("3B001", `savepoint "${name}" does not exist`);
    const effect = kind === "release" ? "release" : "roll-back-to";
    yield* perform({ kind: effect, savepoint: found.number });
    if (kind === "rollback-to") {
      this.#pendingChannels = found.pendingChannels;
      this.#settings.restore(found.settings);
      for (const [cursor, portal] of this.#portals)
        if (portal.statement?.action.kind === "declare" && !found.portals.includes(portal))
          yield* this.#closePortal(cursor);
    } else this.#settings.release(found.settings);
    this.#savepoints.length = kind === "release" ? at : at + 1;
    this.#state = "T";
    yield* send(commandComplete(tag));
  }

  *#declare(
    { name, isHeld }: Extract<SqlAction, { readonly kind: "declare" }>,
    { statement, given }: Portal,
  ): Routine {
    if (isHeld) throw new SqlError("0A000", "DECLARE … WITH HOLD: not supported");
    if (this.#state === "I")
      throw new SqlError("25P01", "DECLARE CURSOR can only be used in transaction blocks");
    if (this.#portals.has(name)) throw new SqlError("42P03", `cursor "${name}" already exists`);
    const rows = { ...(statement as SqlStatement), columns: null };
    const opened = yield* this.#openRows(rows, { ...given, resultFormats: [] });
    this.#portals.set(name, { statement, given, opened, isAtEnd: false });
    yield* send(commandComplete("DECLARE CURSOR"));
  }

  *#fetch({ kind, name, rows }: Extract<SqlAction, { readonly kind: "fetch" | "move" }>): Routine {
    const portal = this.#portalNamed(name);
    const sent = rows === 0 ? 0 : yield* this.#rows(portal, rows ?? 0, kind === "move");
    yield* send(commandComplete(`${kind.toUpperCase()} ${sent}`));
  }

  *#closePortal(name: string): Routine {
    const result = this.#portals.get(name)?.opened?.result;
    this.#portals.delete(name);
    if (result !== undefined) yield* perform({ kind: "close", result });
  }

  *#closePortals(): Routine {
    for (const name of [...this.#portals.keys()]) yield* this.#closePortal(name);
  }
}
