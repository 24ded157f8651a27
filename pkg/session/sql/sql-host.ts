import { ReplicationError } from "../../replication/index.js";
import {
  type Cell,
  type Column,
  ColumnTooNarrow,
  type Command,
  copyHeader,
  copyRows,
  type DdlCommand,
  dataRows,
  type Format,
  type FunctionContext,
  fromBinary,
  fromText,
  type PreparedDml,
  type PreparedQuery,
  parseStatements,
  prepareDml,
  prepareQuery,
  type RowEncoder,
  SEQUENCES,
  SqlError,
  type SqlType,
  typeInfo,
  typeModifier,
  typeOfOid,
  UnknownColumn,
  type WriteCommand,
  type WriteSet,
} from "../../sql/index.js";
import type { RowCommand, RowOverlay, SqlRows, UncommittedSteps } from "../../storage/index.js";
import { Catalogs } from "./catalogs.js";
import { ChosenRows } from "./chosen-rows.js";
import { SQL_LIMITS } from "./limits.js";
import { Notices } from "./notices.js";
import { Numbers, NumbersMissing } from "./numbers.js";
import type {
  Drawn,
  SharedNumbers,
  SqlAction,
  SqlAnswer,
  SqlArguments,
  SqlBatch,
  SqlBegun,
  SqlColumn,
  SqlEnvironment,
  SqlStatement,
  SqlWriting,
} from "./protocol.js";
import { commandOf, locksOf, stepsOf, withChosen } from "./row-steps.js";
import { NO_CHANGES, runCalling, runCopying, runDefining, runWriting } from "./run-writing.js";
import { type SqlHostParts, View } from "./view.js";
import type { Locked } from "./written-rows.js";

export interface DescribeRequest {
  readonly session: number;
  /** Its transaction has begun to read here. */
  readonly isInView: boolean;
  /** The transaction looks at the newest state with each statement. */
  readonly isRenewed: boolean;
  readonly statement: SqlStatement;
  readonly environment: SqlEnvironment;
  readonly cancel: Int32Array;
}

export interface OpenRequest extends DescribeRequest {
  readonly cursor: number;
  readonly given: SqlArguments;
}

export interface WriteRequest extends OpenRequest {
  /** What the last attempt of this statement has written does not count. */
  readonly isAgain: boolean;
  /** Rows that others have locked, if the statement is to leave them out. */
  readonly busy: readonly string[];
  /** By an attempt that has to be repeated. */
  readonly drawn: Drawn;
  /** By the sequence that they are of. */
  readonly numbers: Readonly<Record<string, SharedNumbers>>;
}

/** A transaction of a session. */
interface Transaction {
  view: View;
  /** What the last statement has written. It is kept with the next call, unless the statement runs again. */
  written: { readonly rows: WriteSet["rows"]; readonly steps: UncommittedSteps } | undefined;
}

interface Cursor {
  readonly session: number;
  readonly rows: SqlRows;
  readonly encode: RowEncoder;
  /** Messages that nobody has asked for yet: the first rows are read at once. */
  readonly ready: Buffer[];
  hasEnded: boolean;
  isFree: boolean;
  readonly view: View;
  readonly environment: SqlEnvironment;
  readonly cancel: Int32Array;
}

/** Connections that stay open for the next statement. */
const IDLE_MAX = 4;

/** Runs SQL in this thread. What it reads is one state of the data for each statement or transaction. */
export class SqlHost {
  readonly #parts: SqlHostParts;
  readonly #catalogs: Catalogs;
  readonly #idle: View[] = [];
  readonly #transactions = new Map<number, Transaction>();
  readonly #cursors = new Map<number, Cursor>();
  readonly #prepared = new Map<string, Prepared>();
  /** Of the text that came last, which has several statements as a rule if it is long. */
  #parsed: { readonly text: string; readonly commands: readonly Command[] } | undefined;
  readonly #numbers = new Numbers();
  readonly #notices = new Notices();
  readonly #chosen = new ChosenRows();
  #keys = 0;

  constructor(parts: SqlHostParts) {
    this.#parts = parts;
    this.#catalogs = new Catalogs(parts.clock);
  }

  /** Says what the statements of a text are, and looks nothing up. */
  parse(text: string): SqlAnswer<readonly SqlStatement[]> {
    return answer(() =>
      this.#commands(text).map((command, place) => toStatement(command, text, place)),
    );
  }

  describe(request: DescribeRequest): SqlAnswer<SqlStatement> {
    const { statement, environment, cancel } = request;
    return answer(() => {
      const command = this.#commandOf(statement);
      return this.#inView(request, (view) => {
        view.enter(environment, cancel);
        const rows = this.#prepare(view, command, statement);
        if (rows === undefined) return statement;
        const columns = rows.columns?.map(toColumn) ?? null;
        return {
          ...statement,
          columns,
          parameters: rows.parameters.map((type) => typeInfo(type).oid),
        };
      });
    });
  }

  open(request: OpenRequest): SqlAnswer<SqlBegun> {
    return answer(() => {
      const view = this.#enter(request) ?? this.#take();
      try {
        return this.#startAgain(view, request, () => this.#start(view, request));
      } catch (error) {
        this.#leave(view);
        throw error;
      }
    });
  }

  /** Finds out what a statement writes. A transaction keeps it; else it is given back, to be put into the log. */
  write(request: WriteRequest): SqlAnswer<SqlWriting> {
    const { session, cursor, environment, cancel } = request;
    const known = this.#transactions.get(session);
    if (known !== undefined && request.isAgain) known.written = undefined;
    return answer(() =>
      this.#inView(request, (view) => {
        const { columns, encode, tag, changes, ready } = this.#startAgain(view, request, () => {
          this.#numbers.begin(request.drawn, request.numbers);
          this.#notices.begin();
          this.#chosen.begin(request.busy);
          try {
            return this.#run(view, request);
          } finally {
            this.#numbers.end();
            this.#notices.end();
            this.#chosen.end();
          }
        });
        const steps = stepsOf(withChosen(changes, this.#chosen.rows, view.reader.rows));
        const notices = this.#notices.rows;
        const rows = [...changes.rows, ...notices];
        const transaction = this.#transactions.get(session);
        if (transaction !== undefined) transaction.written = { rows, steps };
        const ended = { session, hasEnded: true, isFree: true };
        const cursorOf = { rows: NO_ROWS, encode, ready, view, environment, cancel, ...ended };
        this.#cursors.set(cursor, cursorOf);
        const command = transaction === undefined ? commandOf(rows, steps) : undefined;
        const [patient, hurried] = [true, false].map((one) => this.#chosen.locked(one)) as [
          Locked,
          Locked,
        ];
        const { keys, shared } = locksOf(changes);
        return {
          columns,
          tag,
          locked: {
            keys: [...patient.keys, ...keys],
            shared: [...patient.shared, ...shared],
          },
          hurried,
          hasNotices: notices.length > 0,
          drawn: this.#numbers.drawn,
          command: command ?? null,
        };
      }),
    );
  }

  /** The first number of a sequence that nobody has reserved, and since when. */
  sequence(name: string): SqlAnswer<{ readonly next: bigint; readonly version: number }> {
    return answer(() => {
      const view = this.#take();
      try {
        const { data, version } = view.reader.rows.row(SEQUENCES, name);
        const [next] = JSON.parse(data ?? '["1"]') as readonly [string];
        return { next: BigInt(next), version };
      } finally {
        this.#leave(view);
      }
    });
  }

  /** All that the session's transaction has written; null: nothing. */
  changes(session: number): SqlAnswer<RowCommand | null> {
    return answer(() => {
      const { rows, ...steps } = this.#ownRows(session).all();
      return commandOf(rows, steps) ?? null;
    });
  }

  /** @param number of the savepoint, which no other one of the transaction has */
  savepoint(session: number, number: number): SqlAnswer<null> {
    return answer(() => {
      this.#ownRows(session).savepoint(number);
      return null;
    });
  }

  releaseSavepoint(session: number, number: number): void {
    this.#transactions.get(session)?.view.reader.rows.release(number);
  }

  rollBackTo(session: number, number: number): SqlAnswer<null> {
    return answer(() => {
      // Savepoints keep what was written before them.
      const transaction = this.#transactionOf({ session, isInView: true });
      if (transaction !== undefined) transaction.written = undefined;
      this.#ownRows(session).rollBackTo(number);
      return null;
    });
  }

  #ownRows(session: number): RowOverlay {
    const transaction = this.#transactionOf({ session, isInView: true }) as Transaction;
    keepWritten(transaction);
    return transaction.view.reader.rows;
  }

  #run(view: View, { statement, given }: OpenRequest) {
    const command = this.#commandOf(statement);
    const newName = (kind: string) => this.#newName(kind);
    if (command.kind === "copy-in") return runCopying(view, command, given.values, newName);
    if (command.kind === "notify") {
      view.context.notify(command.channel, command.payload);
      return { ...NOTHING_WRITTEN, tag: "NOTIFY" };
    }
    if (!isWrite(command) && command.kind !== "call") {
      const defined = runDefining(view, command as DdlCommand, newName);
      return { ...NOTHING_WRITTEN, ...defined };
    }
    const prepared = this.#prepare(view, command, statement) as Exclude<Prepared, undefined>;
    const columns = prepared.columns?.map(toColumn) ?? null;
    checkSame(statement.columns, columns);
    const formats = formatsOf(given.resultFormats, columns?.length ?? 0, "result columns");
    const named = argumentsOf(prepared.parameters, given, view.context);
    const encode = dataRows(prepared.columns ?? [], formats, view.context);
    const { rows, ...written } =
      "write" in prepared
        ? runWriting(view, prepared, named, newName)
        : runCalling(view, prepared, named);
    return { ...written, columns, encode, ready: [...rows].map(encode) };
  }

  /** Rows that are made one after the other have names that grow. */
  #newName(kind: string): string {
    const { clock, random } = this.#parts;
    this.#keys = (this.#keys + 1) % KEYS_MAX;
    const order = clock.wallMs() * KEYS_MAX + this.#keys;
    const unique = Buffer.from(random.bytes(5)).toString("hex");
    return kind + order.toString(36).padStart(11, "0") + unique;
  }

  /** Until no value is wider than its column: nobody has seen a row yet. */
  #startAgain<T>(view: View, { cursor, environment, cancel }: OpenRequest, start: () => T): T {
    view.enter(environment, cancel);
    for (;;) {
      try {
        return start();
      } catch (error) {
        this.#cursors.get(cursor)?.rows.close();
        this.#cursors.delete(cursor);
        if (!(error instanceof ColumnTooNarrow) || !this.#catalogs.columns.widen(error))
          throw error;
      }
    }
  }

  /** @param rowsMax - 0: as many as a batch holds */
  next(id: number, rowsMax: number): SqlAnswer<SqlBatch> {
    return answer(() => {
      const cursor = this.#cursors.get(id);
      if (cursor === undefined) throw new SqlError("34000", "the statement has ended");
      if (!cursor.hasEnded) cursor.view.enter(cursor.environment, cursor.cancel);
      try {
        return this.#read(id, cursor, rowsMax);
      } catch (error) {
        this.close(id);
        if (!(error instanceof ColumnTooNarrow)) throw error;
        this.#catalogs.columns.widen(error);
        const hint = "run the statement again: from now on the column holds them";
        throw new SqlError("40001", error.message, { hint });
      }
    });
  }

  close(id: number): void {
    const cursor = this.#cursors.get(id);
    if (cursor === undefined) return;
    this.#cursors.delete(id);
    this.#free(cursor);
  }

  /** What is still ready needs no connection. */
  #free(cursor: Cursor): void {
    cursor.rows.close();
    if (!cursor.isFree) this.#leave(cursor.view);
    cursor.isFree = true;
  }

  /** What the session writes from here on is kept, and its statements read one state unless they are renewed. */
  begin(session: number): SqlAnswer<null> {
    return answer(() => {
      if (!this.#transactions.has(session))
        this.#transactions.set(session, { view: this.#take(), written: undefined });
      return null;
    });
  }

  /** Lets go of the state that the session's transaction has looked at last, not of what it has written. */
  rest(session: number): void {
    const transaction = this.#transactions.get(session);
    if (transaction === undefined) return;
    this.#closeAll(session);
    transaction.view.reader.rest();
  }

  end(session: number): void {
    const transaction = this.#transactions.get(session);
    if (transaction === undefined) return;
    this.#transactions.delete(session);
    this.#closeAll(session);
    this.#leave(transaction.view);
  }

  #closeAll(session: number): void {
    for (const [id, cursor] of [...this.#cursors]) if (cursor.session === session) this.close(id);
  }

  /** Lets go of the file, which is about to be replaced; what is read fails at its next rows. */
  release(): void {
    for (const id of [...this.#cursors.keys()]) this.close(id);
    const views = [...this.#transactions.values()].map(({ view }) => view);
    for (const view of [...this.#idle, ...views]) view.reader.close();
    this.#idle.length = 0;
    this.#transactions.clear();
    // Versions count anew in another history.
    this.#prepared.clear();
    this.#catalogs.forget();
  }

  /** @returns undefined outside of a transaction */
  #transactionOf({
    session,
    isInView,
  }: Pick<DescribeRequest, "session" | "isInView">): Transaction | undefined {
    const transaction = this.#transactions.get(session);
    if (transaction !== undefined || !isInView) return transaction;
    const hint = "roll back and begin again";
    throw new SqlError("40001", "the data was restored from a copy during the transaction", {
      hint,
    });
  }

  /** @returns where a statement of the session's transaction looks, until `#leave`; undefined: it has none */
  #enter(request: DescribeRequest): View | undefined {
    const transaction = this.#transactionOf(request);
    if (transaction === undefined) return undefined;
    if (request.isRenewed) this.#renew(transaction);
    keepWritten(transaction);
    transaction.view.users += 1;
    return transaction.view;
  }

  /** The newest state comes behind the transaction's own rows. Statements whose rows are still read keep theirs. */
  #renew(transaction: Transaction): void {
    const { view } = transaction;
    if (view.users === 1) {
      view.reader.rest();
      view.reader.begin();
      return;
    }
    transaction.view = this.#take();
    transaction.view.reader.rows.takeOver(view.reader.rows);
    this.#leave(view);
  }

  #inView<T>(request: DescribeRequest, run: (view: View) => T): T {
    const view = this.#enter(request) ?? this.#take();
    try {
      return run(view);
    } finally {
      this.#leave(view);
    }
  }

  #commands(text: string): readonly Command[] {
    if (this.#parsed?.text !== text) {
      const commands = parseStatements(text).map(({ command }) => command);
      this.#parsed = { text, commands };
    }
    return this.#parsed.commands;
  }

  #commandOf({ text, place }: SqlStatement): Command {
    return this.#commands(text)[place] as Command;
  }

  #take(): View {
    const view = this.#idle.pop() ?? this.#newView();
    view.users = 1;
    try {
      view.reader.begin();
    } catch (error) {
      view.reader.close();
      throw error;
    }
    return view;
  }

  #newView(): View {
    const drawn = { numbers: this.#numbers, notices: this.#notices, chosen: this.#chosen };
    return new View(this.#parts, this.#catalogs, drawn);
  }

  #leave(view: View): void {
    view.users -= 1;
    if (view.users > 0) return;
    view.reader.end();
    if (this.#idle.length < IDLE_MAX) this.#idle.push(view);
    else view.reader.close();
  }

  #prepare(
    view: View,
    command: Command,
    { text, place, types }: Pick<SqlStatement, "text" | "place" | "types">,
  ): Prepared | undefined {
    const { catalog: relations, stamp } = view.look();
    const key = `${stamp} ${place} ${types.join()} ${text}`;
    const known = this.#prepared.get(key);
    if (known !== undefined) return known;
    const given = types.map((oid) => {
      const type = typeOfOid(oid);
      if (type !== undefined) return type;
      throw new SqlError("0A000", `a parameter of the type ${oid}: not supported`);
    });
    try {
      const parts = { relations, text: view.context, types: given };
      const rows = isWrite(command) ? prepareDml(command, parts) : prepareQuery(command, parts);
      if (this.#prepared.size >= SQL_LIMITS.statementsKept) this.#prepared.clear();
      if (rows !== undefined && text.length <= KEPT_CHARS_MAX) this.#prepared.set(key, rows);
      return rows;
    } catch (error) {
      if (!this.#isThere(error, view)) throw error;
      return this.#prepare(view, command, { text, place, types });
    }
  }

  /** Looks for a label that may be new, and through all nodes for a property that no sampled one has. */
  #isThere(error: unknown, view: View): boolean {
    if (error instanceof UnknownColumn)
      return this.#catalogs.columns.find(view.reader, error.column);
    if (!(error instanceof SqlError) || error.code !== "42P01") return false;
    const { columns } = this.#catalogs;
    const { generation } = columns;
    columns.look(view.reader);
    return columns.generation !== generation;
  }

  #start(view: View, request: OpenRequest): SqlBegun {
    const { session, cursor: id, statement, given, environment, cancel } = request;
    const command = this.#commandOf(statement);
    const prepared = this.#prepare(view, command, statement) as PreparedQuery | undefined;
    if (prepared === undefined) throw new SqlError("XX000", "the statement gives no rows");
    const columns = prepared.columns.map(toColumn);
    checkSame(statement.columns, columns);
    const isCopy = command.kind === "copy";
    const formats = formatsOf(given.resultFormats, columns.length, "result columns");
    const rows = view.reader.query(
      prepared.sql,
      argumentsOf(prepared.parameters, given, view.context),
    );
    const options = isCopy ? command.options : undefined;
    const cursor: Cursor = {
      rows,
      encode:
        options === undefined
          ? dataRows(prepared.columns, formats, view.context)
          : copyRows(prepared.columns, options, view.context),
      ready: [],
      hasEnded: false,
      isFree: false,
      session,
      view,
      environment,
      cancel,
    };
    this.#cursors.set(id, cursor);
    const head = options?.hasHeader
      ? copyHeader(prepared.columns, options, view.context)
      : undefined;
    return view.withSettingChanges((settingChanges) => {
      // A statement that changes settings runs to its end, so that the session gets all changes at once.
      const needsMore = (size: number) => size < SQL_LIMITS.batchBytes || settingChanges.length > 0;
      for (let size = 0; needsMore(size) && !cursor.hasEnded; ) size += readRow(cursor);
      const isWhole = cursor.hasEnded && settingChanges.length === 0;
      return {
        columns,
        head,
        settingChanges,
        whole: isWhole ? this.#read(id, cursor, 0) : undefined,
      };
    });
  }

  #read(id: number, cursor: Cursor, rowsMax: number): SqlBatch {
    const parts: Buffer[] = [];
    let size = 0;
    while (size < SQL_LIMITS.batchBytes && (rowsMax === 0 || parts.length < rowsMax)) {
      if (cursor.ready.length === 0 && !cursor.hasEnded) readRow(cursor);
      const message = cursor.ready.shift();
      if (message === undefined) break;
      parts.push(message);
      size += message.length;
    }
    const isLast = cursor.hasEnded && cursor.ready.length === 0;
    if (isLast) this.close(id);
    // Of its own: a small buffer shares memory, all of which would go along to another thread.
    const bytes = new Uint8Array(Buffer.concat(parts));
    return { bytes, rows: parts.length, isLast };
  }
}

/** @returns the size of its message; 0 at the end */
function readRow(cursor: Cursor): number {
  const row = cursor.rows.next();
  if (row === undefined) {
    cursor.hasEnded = true;
    return 0;
  }
  const message = cursor.encode(row);
  cursor.ready.push(message);
  return message.length;
}

function keepWritten(transaction: Transaction): void {
  const { view, written } = transaction;
  transaction.written = undefined;
  if (written !== undefined) view.reader.rows.keep(written.rows, written.steps);
}

type Prepared = PreparedQuery | PreparedDml;

const NOTHING_WRITTEN = {
  changes: NO_CHANGES,
  columns: null,
  encode: () => Buffer.alloc(0),
  ready: [],
};
const NO_ROWS: SqlRows = { next: () => undefined, close: () => {} };
/** Names made within one millisecond. */
const KEYS_MAX = 1_024;
/** Longer statements are not kept: they are rarely asked twice. */
const KEPT_CHARS_MAX = 20_000;

const isWrite = (command: Command): command is WriteCommand =>
  command.kind === "insert" || command.kind === "update" || command.kind === "delete";

const OTHER_WRITES: readonly Command["kind"][] = [
  "create-table",
  "create-schema",
  "drop-schema",
  "create-index",
  "create-view",
  "drop-view",
  "alter-table",
  "call",
  "notify",
  "copy-in",
  "drop-table",
  "drop-index",
  "truncate",
  "comment",
  "rename-index",
  "create-extension",
  "maintain",
];

function toStatement(command: Command, text: string, place: number): SqlStatement {
  const isWriting = isWrite(command) || OTHER_WRITES.includes(command.kind);
  const { select: _, ...rest } = { select: undefined, ...command };
  const needsWriteAccess =
    command.kind === "call" ? command.needsWriteAccess : command.kind !== "notify";
  const action = (
    isWriting ? { kind: "write", what: command.kind, needsWriteAccess } : rest
  ) as SqlAction;
  return { action, text, place, types: [], columns: null, parameters: [] };
}

/** Clients read rows by what they were told of them. */
function checkSame(told: readonly SqlColumn[] | null, now: readonly SqlColumn[] | null): void {
  if (told === null || now === null) return;
  const isSame =
    told.length === now.length && told.every((one, at) => one.typeOid === now[at]?.typeOid);
  if (!isSame)
    throw new SqlError("0A000", "cached plan must not change result type", {
      hint: "prepare the statement again: properties with other types were written",
    });
}

function toColumn({ name, type, modifiers = [] }: Column): SqlColumn {
  const { oid, size } = typeInfo(type);
  return { name, typeOid: oid, typeSize: size, typeModifier: typeModifier(type, modifiers) };
}

/** None: all texts; one: for all. */
function formatsOf(given: readonly Format[], count: number, what: string): readonly Format[] {
  if (given.length <= 1) return Array(count).fill(given[0] ?? 0);
  if (given.length === count) return given;
  throw new SqlError("08P01", `${given.length} formats for ${count} ${what}`);
}

function argumentsOf(
  types: readonly SqlType[],
  { values, formats }: SqlArguments,
  context: FunctionContext,
): Record<string, Cell> {
  if (values.length !== types.length) {
    const message = `bind message supplies ${values.length} parameters, but the statement requires ${types.length}`;
    throw new SqlError("08P01", message);
  }
  const all = formatsOf(formats, types.length, "parameters");
  const named: Record<string, Cell> = {};
  for (const [at, type] of types.entries()) {
    const value = values[at] as Uint8Array | null;
    const bytes = value && Buffer.from(value.buffer, value.byteOffset, value.byteLength);
    const read =
      all[at] === 1
        ? fromBinary
        : (text: Buffer) => fromText(context.encoding.decode(text), type, context);
    named[`p${at + 1}`] = bytes && read(bytes, type, context);
  }
  return named;
}

/** What SQL refuses crosses as data; anything else is an error of its own. */
function answer<T>(run: () => T): SqlAnswer<T> {
  try {
    return { value: run() };
  } catch (error) {
    if (error instanceof NumbersMissing) {
      const { sequence, drawn, from } = error;
      return { missing: { sequence, drawn, from } };
    }
    if (error instanceof SqlError) {
      const { code, message, details } = error;
      return { failed: { code, message, details } };
    }
    const failed = ofSqlite(error);
    if (failed === undefined || error instanceof ReplicationError) throw error;
    return { failed };
  }
}

/** What SQLite itself finds wrong while it runs. */
function ofSqlite(error: unknown) {
  const { code, message } = Object(error) as { readonly code?: unknown; readonly message?: string };
  if (typeof code !== "string" || !code.startsWith("SQLITE_")) return undefined;
  const text = message ?? code;
  const of = (state: string) => ({ code: state, message: text, details: {} });
  if (/integer overflow/.test(text)) return of("22003");
  if (/too big|too large|too many|too deep|parser stack/.test(text)) return of("54001");
  if (code === "SQLITE_NOMEM") return of("53200");
  if (code === "SQLITE_FULL") return of("53100");
  return of("XX000");
}
