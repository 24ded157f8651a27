import type { ColumnDefinition } from "../../file/connection.ts";
import { type Parameters, replaceParameters } from "../../sql/parameters.ts";
import type { Row, SqlParam, SqlValue } from "../../values.ts";
import type { Handle } from "../better-sqlite3/handle.ts";
import { Statement } from "../better-sqlite3/statement.ts";
import { type Plan, planOf } from "../plan.ts";
import { isRewritten, originalName, type Rewritten } from "../sqlite3/quoted-strings.ts";
import { nativeArguments } from "../values.ts";

/** A new object or array, whose blobs are `Buffer`s with a memory of their own. */
export type QueryRow = Row | SqlValue[];

/** The driver refuses most calls during an iteration, so the remaining rows are read into memory. */
export function detachIterators(handle: Handle): void {
  handle.bufferIterators();
  handle.iterators.clear();
}

/** A statement whose values are given by index. Every method runs any kind of statement. */
export class Query {
  readonly plan: Plan;
  readonly #handle: Handle;
  readonly #statement: Statement;
  readonly #parameters: Parameters;
  /** Defined if the text differs from the application's. */
  readonly #rewritten: Rewritten | undefined;
  #columns: readonly ColumnDefinition[] | undefined;
  #asArrays = false;
  #asBigints = false;

  constructor(handle: Handle, plan: Plan, strings: readonly string[] = []) {
    this.#handle = handle;
    this.#rewritten = isRewritten({ plan, strings }) ? { plan, strings } : undefined;
    this.plan = plan;
    const { sql, parameters } = plan;
    // better-sqlite3 cannot bind different values to `:a` and `$a`.
    const names = [...parameters.indexes.keys()].map((name) => name.slice(1));
    const isAmbiguous = new Set(names).size < names.length;
    const text = isAmbiguous ? replaceParameters(sql, parameters, (at) => `?${at + 1}`) : sql;
    this.#statement = new Statement(handle, this, text);
    this.#parameters = isAmbiguous ? planOf(text).parameters : parameters;
  }

  get hasColumns(): boolean {
    return this.#statement.reader;
  }

  /** @param isUnused - its caller has not run it, so the schema of the `prepare` applies */
  columns(isUnused = false): ColumnDefinition[] {
    const kept = isUnused ? this.#columns : undefined;
    const columns = kept ?? (this.hasColumns ? this.#statement.columns() : []);
    if (!this.#handle.connection.hasUncommittedWrites) this.#columns = columns;
    return columns.map((column) => ({ ...column, name: this.#nameOf(column.name) }));
  }

  setFormat(asArrays: boolean, asBigints: boolean): this {
    if (!this.hasColumns) return this;
    if (asArrays !== this.#asArrays) this.#statement.raw(asArrays);
    if (asBigints !== this.#asBigints) this.#statement.safeIntegers(asBigints);
    this.#asArrays = asArrays;
    this.#asBigints = asBigints;
    return this;
  }

  /** @returns the number of rows that the statement itself has changed */
  run(values: readonly SqlParam[]): number {
    detachIterators(this.#handle);
    return this.#statement.run(...this.#arguments(values)).changes;
  }

  first(values: readonly SqlParam[]): QueryRow | undefined {
    if (!this.hasColumns) return void this.run(values);
    const row = this.#statement.get(...this.#arguments(values)) as QueryRow | undefined;
    return row && this.renamed(row);
  }

  all(values: readonly SqlParam[]): QueryRow[] {
    if (!this.hasColumns) {
      this.run(values);
      return [];
    }
    const rows = this.#statement.all(...this.#arguments(values)) as QueryRow[];
    return this.#rewritten === undefined ? rows : rows.map((row) => this.renamed(row));
  }

  /** Pass each row to `renamed`. It has its own statement, because a query may be shared. */
  iterate(values: readonly SqlParam[]): Iterator<QueryRow> {
    if (!this.hasColumns) return this.all(values).values();
    const own = new Statement(this.#handle, this, this.#statement.source);
    own.raw(this.#asArrays).safeIntegers(this.#asBigints);
    return own.iterate(...this.#arguments(values)) as Iterator<QueryRow>;
  }

  /** Restores the names that the columns had before the text was rewritten. */
  renamed(row: QueryRow): QueryRow {
    if (this.#rewritten === undefined || Array.isArray(row)) return row;
    return Object.fromEntries(Object.entries(row).map(([name, one]) => [this.#nameOf(name), one]));
  }

  #nameOf(name: string): string {
    return this.#rewritten === undefined ? name : originalName(name, this.#rewritten);
  }

  #arguments(values: readonly SqlParam[]): readonly unknown[] {
    return this.#parameters.indexes.size === 0 ? values : nativeArguments(this.#parameters, values);
  }
}
