import type { Parameters } from "../../sql/parameters.ts";
import type { SqlParam, SqlValue } from "../../values.ts";
import type { AdapterDatabase } from "../adapter/database.ts";
import type { Query, QueryRow } from "../adapter/query.ts";
import { planOf } from "../plan.ts";
import { expandedSql } from "../scratch.ts";
import { copyBytes } from "../values.ts";
import type { Implementation, Methods } from "./facade.ts";
import {
  invalidState,
  isPlainValue,
  type Original,
  SETTERS,
  type StatementOptions,
} from "./original.ts";

export interface StatementDeps extends Implementation {
  readonly database: AdapterDatabase;
  readonly original: Original;
  /** A real statement, which validates the arguments of a method. */
  realStatement(): Methods;
}

const ITERATOR_PROTOTYPE: object = Object.getPrototypeOf(Object.getPrototypeOf([].values()));

/** The methods of `StatementSync` for the replicated file. */
export class NodeStatement implements Implementation {
  readonly #deps: StatementDeps;
  readonly query: Query;
  readonly #source: () => string;
  readonly #options: StatementOptions;
  #values: readonly SqlParam[] = [];
  #binder: ReturnType<Original["binder"]> | undefined;
  /** Counts the executions. Each invalidates the iterators of the earlier ones. */
  #executions = 0;
  #cursor: Iterator<QueryRow> | undefined;
  #isClosed = false;

  constructor(deps: StatementDeps, query: Query, source: () => string, options: StatementOptions) {
    this.#deps = deps;
    this.query = query;
    this.#source = source;
    this.#options = options;
  }

  get sourceSQL(): string {
    this.#checkOpen();
    return this.#source();
  }

  get expandedSQL(): string {
    return expandedSql(planOf(this.sourceSQL), this.#values);
  }

  get isOpen(): boolean {
    return !this.#isClosed && this.#deps.database.handle.isOpen;
  }

  refuse(method: string): never {
    return this.#deps.refuse(method);
  }

  run(...args: unknown[]): object {
    this.#bind(args).run(this.#values);
    const { changes, lastInsertRowid } = this.#deps.database.handle.connection.state;
    if (this.#options.readBigInts) return { changes: BigInt(changes), lastInsertRowid };
    return { changes, lastInsertRowid: this.#deps.original.rowidOf(lastInsertRowid) };
  }

  get(...args: unknown[]): object | undefined {
    const row = this.#bind(args).first(this.#values);
    return row && this.#convert(row);
  }

  all(...args: unknown[]): object[] {
    return this.#bind(args)
      .all(this.#values)
      .map((row) => this.#convert(row));
  }

  /** As in the original, the statement runs at the first `next()`. */
  iterate(...args: unknown[]): object {
    const query = this.#bind(args);
    const execution = this.#executions;
    let isDone = false;
    const end = (): object => {
      if (execution === this.#executions) this.#endCursor();
      isDone = true;
      return withoutPrototype({ done: true, value: null });
    };
    const next = (): object => {
      this.#checkOpen();
      if (isDone) return end();
      if (execution !== this.#executions) throw invalidState("iterator was invalidated");
      this.#cursor ??= this.#formatted().iterate(this.#values);
      const { done, value } = this.#cursor.next();
      if (done) return end();
      return withoutPrototype({ done: false, value: this.#convert(query.renamed(value)) });
    };
    const methods = { next, return: (): object => this.#checkOpen() ?? end() };
    return Object.create(Object.assign(Object.create(ITERATOR_PROTOTYPE), methods));
  }

  columns(): object[] {
    this.#checkOpen();
    return this.query
      .columns()
      .map(({ column, database, name, table, type }) =>
        withoutPrototype({ column, database, name, table, type }),
      );
  }

  setReadBigInts(isOn: unknown): void {
    this.#set("readBigInts", isOn);
  }

  setReturnArrays(isOn: unknown): void {
    this.#set("returnArrays", isOn);
  }

  setAllowBareNamedParameters(isOn: unknown): void {
    this.#set("allowBareNamedParameters", isOn);
  }

  setAllowUnknownNamedParameters(isOn: unknown): void {
    this.#set("allowUnknownNamedParameters", isOn);
  }

  close(): void {
    this.#checkOpen();
    this.dispose();
  }

  dispose(): void {
    this.#endCursor();
    this.#isClosed = true;
  }

  #set(name: keyof StatementOptions, isOn: unknown): void {
    this.#checkOpen();
    if (typeof isOn === "boolean") this.#options[name] = isOn;
    else this.#deps.realStatement()[SETTERS[name]]?.(isOn);
  }

  #checkOpen(): undefined {
    if (!this.isOpen) throw invalidState("statement has been finalized");
  }

  #endCursor(): void {
    this.#cursor?.return?.();
    this.#cursor = undefined;
  }

  #bind(args: readonly unknown[]): Query {
    this.#checkOpen();
    this.#endCursor();
    this.#executions += 1;
    const { sql, parameters } = this.query.plan;
    const allowsBareNames = this.#options.allowBareNamedParameters !== false;
    const values = plainValuesOf(parameters, args, allowsBareNames);
    if (values === undefined) {
      this.#binder ??= this.#deps.original.binder(sql, parameters);
      this.#values = this.#binder(args, this.#options);
    } else this.#values = values.map((one) => (one instanceof Uint8Array ? copyBytes(one) : one));
    return this.#formatted();
  }

  #formatted(): Query {
    const { sql } = this.query.plan;
    // better-sqlite3 assigns the properties of a row, which loses one of this name.
    const asArrays = this.#options.returnArrays === true || sql.includes("__proto__");
    return this.query.setFormat(asArrays, true);
  }

  #convert(row: QueryRow): object {
    const { original } = this.#deps;
    const hasBigints = this.#options.readBigInts === true;
    if (Array.isArray(row)) {
      const values = row.map((value) => toJavaScript(value, hasBigints, original));
      if (this.#options.returnArrays) return values;
      const entries = this.query.columns().map(({ name }, at) => [name, values[at]]);
      return withoutPrototype(Object.fromEntries(entries));
    }
    const converted = Object.create(null);
    for (const name of Object.keys(row))
      converted[name] = toJavaScript(row[name] as SqlValue, hasBigints, original);
    return converted;
  }
}

export function toJavaScript(value: SqlValue, hasBigints: boolean, original: Original): unknown {
  if (typeof value === "bigint") return hasBigints ? value : original.numberOf(value);
  if (typeof value !== "object" || value === null) return value;
  return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
}

/** Binds the usual arguments. @returns undefined if the original must decide */
function plainValuesOf(
  { names, indexes }: Parameters,
  args: readonly unknown[],
  allowsBareNames: boolean,
): readonly SqlParam[] | undefined {
  if (indexes.size === 0)
    return args.length === names.length && args.every(isPlainValue) ? args : undefined;
  const [given] = args as [Record<string, unknown>];
  if (args.length !== 1 || given?.constructor !== Object) return undefined;
  const keys = new Set(Object.keys(given));
  const values = names.map((name) => {
    if (name === null) return undefined;
    if (keys.delete(name)) return given[name];
    return allowsBareNames && keys.delete(name.slice(1)) ? given[name.slice(1)] : undefined;
  });
  const isAmbiguous = new Set(names.map((name) => name?.slice(1))).size < names.length;
  return keys.size === 0 && !isAmbiguous && values.every(isPlainValue) ? values : undefined;
}

function withoutPrototype(properties: object): object {
  return Object.assign(Object.create(null), properties);
}
