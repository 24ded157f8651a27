import type { ConnectionResult } from "../../api/connection.ts";
import { notReplicable } from "../../errors.ts";
import type { ColumnDefinition, Statement as NativeStatement } from "../../file/connection.ts";
import type { Row, SqlParam, SqlValue } from "../../values.ts";
import type { Compiled } from "../connection.ts";
import { firstStatement, type Plan, planOf } from "../plan.ts";
import type { Steps } from "../protocol.ts";
import { expandedSql } from "../scratch.ts";
import { arraysOf, nativeArguments, objectsOf, wellFormedArgument } from "../values.ts";
import { toggleOf, valuesOf } from "./arguments.ts";
import { Handle } from "./handle.ts";
import { Cursor, StatementIterator } from "./iterator.ts";

type RowMode = "flat" | "pluck" | "expand" | "raw";
type Method = "run" | "get" | "all";

interface RunResult {
  readonly changes: number;
  readonly lastInsertRowid: number | bigint;
}

/** The `Statement` of better-sqlite3. */
export class Statement {
  readonly reader: boolean;
  readonly readonly: boolean;
  readonly source: string;
  readonly database: object;
  readonly #handle: Handle;
  readonly #plan: Plan;
  #native: NativeStatement | undefined;
  /** Whether `#native` has the row mode and the integer mode. */
  #isConfigured = false;
  #mode: RowMode = "flat";
  #hasSafeIntegers: boolean;
  #bound: SqlParam[] | undefined;
  #isIterating = false;

  /** @param use - `pragma` returns rows even without columns; `explain` needs no values */
  constructor(handle: Handle, database: object, source: string, use?: "pragma" | "explain") {
    if (!(handle instanceof Handle))
      throw new TypeError("Statements can only be constructed by the db.prepare() method");
    this.#handle = handle;
    this.#hasSafeIntegers = handle.hasSafeIntegers;
    const [plan, compiled] = handle.block(this.#compile(source));
    this.#plan = plan;
    if (plan.isReusable && "database" in compiled) this.#native = compiled as NativeStatement;
    if (use === "explain") this.#bound = plan.parameters.names.map(() => null);
    this.reader = compiled.reader || use === "pragma";
    this.readonly = compiled.readonly;
    this.source = source;
    this.database = database;
  }

  get busy(): boolean {
    return this.#isIterating;
  }

  run(...args: unknown[]): RunResult {
    this.#checkIdle(this.#handle.isUnsafe);
    const { changes } = this.#call("run", args) as RunResult;
    const { lastInsertRowid } = this.#handle.connection.state;
    return {
      changes,
      lastInsertRowid: this.#hasSafeIntegers ? lastInsertRowid : Number(lastInsertRowid),
    };
  }

  get(...args: unknown[]): unknown {
    this.#checkQuery();
    return this.#call("get", args);
  }

  all(...args: unknown[]): unknown[] {
    this.#checkQuery();
    return this.#call("all", args) as unknown[];
  }

  iterate(...args: unknown[]): IterableIterator<unknown> {
    this.#checkQuery();
    const handle = this.#handle;
    const values = this.#values(args);
    const source = this.#isLocal()
      ? (this.#read(
          "iterate",
          nativeArguments(this.#plan.parameters, values),
        ) as IterableIterator<unknown>)
      : (): unknown[] => this.#execute("all", values) as unknown[];
    const onStart = (): void => handle.trace(this.#plan, values);
    const onEnd = (): void => {
      this.#isIterating = false;
    };
    this.#isIterating = true;
    return new StatementIterator(this, new Cursor({ handle, source, onStart, onEnd }));
  }

  bind(...args: unknown[]): this {
    if (this.#bound !== undefined)
      throw new TypeError("The bind() method can only be invoked once per statement object");
    this.#checkIdle(true);
    this.#bound = this.#values(args);
    return this;
  }

  pluck(...args: unknown[]): this {
    return this.#setMode("pluck", args);
  }

  expand(...args: unknown[]): this {
    return this.#setMode("expand", args);
  }

  raw(...args: unknown[]): this {
    return this.#setMode("raw", args);
  }

  safeIntegers(...args: unknown[]): this {
    this.#beforeConfiguring();
    this.#hasSafeIntegers = toggleOf(args);
    return this;
  }

  columns(): ColumnDefinition[] {
    this.#checkReturnsData("columns");
    this.#handle.checkUsable();
    return this.#handle.block(this.#columns());
  }

  toString(): string {
    return this.#bound && this.#handle.isOpen ? expandedSql(this.#plan, this.#bound) : this.source;
  }

  *#compile(source: string): Steps<readonly [Plan, Compiled]> {
    const { text, hasMore } = firstStatement(source);
    if (text === undefined) throw new RangeError("The supplied SQL string contains no statements");
    const plan = planOf(text);
    const compiled = yield* this.#handle.connection.compile(plan);
    if (hasMore) throw new RangeError("The supplied SQL string contains more than one statement");
    return [plan, compiled];
  }

  *#columns(): Steps<ColumnDefinition[]> {
    const columns = (yield* this.#handle.connection.compile(this.#plan)).columns();
    if (columns[0]?.table !== undefined) return columns;
    throw notReplicable(
      "columns() or expand() after a schema change in the same transaction",
      "upgrade the leader",
    );
  }

  #call(method: Method, args: readonly unknown[]): unknown {
    if (this.#isLocal() && this.#bound === undefined && this.#handle.verbose === undefined)
      return this.#read(method, args.map(wellFormedArgument));
    const values = this.#values(args);
    this.#handle.trace(this.#plan, values);
    return this.#execute(method, values);
  }

  #isLocal(): boolean {
    const { connection } = this.#handle;
    return !connection.isInTransaction && connection.isLocal(this.#plan);
  }

  /** Runs a local read. It avoids `DriverConnection.execute`, which would double a point read's time. */
  #read(method: Method | "iterate", args: readonly unknown[]): unknown {
    const { file } = this.#handle.connection.node;
    if (!file.tryEnter()) this.#handle.block(file.enterAfterBarrier());
    try {
      return this.#handle.exclusively(() => this.#local()[method](...args));
    } finally {
      file.leave();
    }
  }

  #execute(method: Method, values: readonly SqlParam[]): unknown {
    const handle = this.#handle;
    const plan = this.#plan;
    if (plan.kind !== "read") handle.bufferIterators();
    const needsOrigins = this.#mode === "expand" && method !== "run";
    const origins = needsOrigins ? handle.block(this.#columns()) : [];
    const local = (): unknown => this.#local()[method](...nativeArguments(plan.parameters, values));
    const convert = (result: ConnectionResult): unknown => {
      if (method === "run") return result;
      const rows = this.#rowsOf(result, origins);
      return method === "get" ? rows[0] : rows;
    };
    const rowsMax = method === "get" ? 1 : undefined;
    return handle.block(handle.connection.execute({ plan, values, rowsMax, local, convert }));
  }

  #local(): NativeStatement {
    const { reader } = this.#handle.connection;
    if (this.#native?.database !== reader.connection || !this.#plan.isReusable) {
      this.#native = reader.prepare(this.#plan.localSql as string);
      this.#isConfigured = false;
    }
    const native = this.#native;
    if (this.#isConfigured) return native;
    native.safeIntegers(this.#hasSafeIntegers);
    if (this.#mode !== "flat") native[this.#mode]();
    else if (native.reader) native.raw().raw(false);
    this.#isConfigured = true;
    return native;
  }

  #rowsOf(result: ConnectionResult, origins: readonly ColumnDefinition[]): unknown[] {
    if (this.#mode === "flat") return objectsOf(result, this.#hasSafeIntegers);
    const rows = arraysOf(result, this.#hasSafeIntegers);
    if (this.#mode === "raw") return rows;
    return rows.map((row) => (this.#mode === "pluck" ? row[0] : expanded(row, origins)));
  }

  #values(args: readonly unknown[]): SqlParam[] {
    if (this.#bound === undefined) return valuesOf(this.#plan.parameters, args);
    if (args.length > 0) throw new TypeError("This statement already has bound parameters");
    return this.#bound;
  }

  #setMode(mode: RowMode, args: readonly unknown[]): this {
    this.#checkReturnsData(mode);
    this.#beforeConfiguring();
    if (toggleOf(args)) this.#mode = mode;
    else if (this.#mode === mode) this.#mode = "flat";
    return this;
  }

  #beforeConfiguring(): void {
    this.#handle.checkNotBusy();
    this.#checkNotIterating();
    this.#isConfigured = false;
  }

  #checkReturnsData(method: string): void {
    if (!this.reader)
      throw new TypeError(`The ${method}() method is only for statements that return data`);
  }

  #checkQuery(): void {
    if (!this.reader) throw new TypeError("This statement does not return data. Use run() instead");
    this.#checkIdle(true);
  }

  #checkIdle(allowsIterators: boolean): void {
    this.#handle.checkUsable();
    this.#checkNotIterating();
    this.#handle.checkNotBusy(allowsIterators);
  }

  #checkNotIterating(): void {
    if (this.#isIterating) throw new TypeError("This statement is busy executing a query");
  }
}

/** Groups the values by their table. Expressions belong to `$`. */
function expanded(
  row: readonly SqlValue[],
  origins: readonly ColumnDefinition[],
): Record<string, Row> {
  const tables = new Map<string, Row>();
  for (const [at, { name, table }] of origins.entries())
    tables.set(table ?? "$", Object.assign(tables.get(table ?? "$") ?? {}, { [name]: row[at] }));
  return Object.fromEntries(tables);
}
