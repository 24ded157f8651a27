import { types } from "node:util";
import { systemClock } from "../../../runtime/node/time.ts";
import type { ColumnDefinition } from "../../file/connection.ts";
import type { SqlParam, SqlValue } from "../../values.ts";
import type { AdapterDatabase } from "../adapter/database.ts";
import type { Query, QueryRow } from "../adapter/query.ts";
import { copyBytes } from "../values.ts";
import { addonError } from "./errors.ts";

/** Which results have a duration in the application's version. */
export type Timings = Readonly<Record<"inRun" | "inGet", boolean>>;

interface Owner {
  readonly timings: Timings;
  use(): AdapterDatabase;
  refuse(name: string): never;
}

/** The methods have the names of the addon's functions, which pass this object as `this`. */
export class LibsqlStatement {
  readonly #database: Owner;
  /** Undefined if the text has no statement. */
  readonly #query: Query | undefined;
  /** A parameter keeps its value until a call gives it another. */
  readonly #values: SqlParam[];
  #isUnused = true;
  #isRaw = false;
  #hasSafeIntegers: boolean;

  constructor(database: Owner, query: Query | undefined, hasSafeIntegers: boolean) {
    this.#database = database;
    this.#query = query;
    this.#values = query?.plan.parameters.names.map(() => null) ?? [];
    this.#hasSafeIntegers = hasSafeIntegers;
  }

  refuse(name: string): never {
    return this.#database.refuse(name);
  }

  statementIsReader(): boolean {
    return this.#query?.hasColumns === true;
  }

  statementRaw(isRaw: unknown): void {
    if (!this.statementIsReader())
      throw new Error("The raw() method is only for statements that return data");
    this.#isRaw = checkBoolean(isRaw);
  }

  statementSafeIntegers(isOn: unknown): void {
    this.#hasSafeIntegers = checkBoolean(isOn);
  }

  statementColumns(): ColumnDefinition[] {
    this.#database.use();
    return this.#query?.columns(this.#isUnused) ?? [];
  }

  statementRun(params: unknown): object {
    const startMs = systemClock.monotonicMs();
    const changes = this.#bind(params).run(this.#values);
    const { lastInsertRowid } = this.#database.use().handle.connection.state;
    const timing = this.#database.timings.inRun && { duration: secondsSince(startMs) };
    return { changes, ...timing, lastInsertRowid: Number(lastInsertRowid) };
  }

  statementGet(params: unknown): QueryRow | undefined {
    const startMs = systemClock.monotonicMs();
    const row = this.#bind(params).first(this.#values);
    if (row === undefined || this.#isRaw || !this.#database.timings.inGet) return row;
    return Object.assign(row, { _metadata: { duration: secondsSince(startMs) } });
  }

  /** The original reports a failure with the rows, where its JavaScript converts the error. */
  statementRowsSync(params: unknown): LibsqlRows {
    const query = this.#bind(params);
    try {
      return new LibsqlRows(query.all(this.#values).values());
    } catch (error) {
      return new LibsqlRows([].values(), { error });
    }
  }

  async statementRowsAsync(params: unknown): Promise<LibsqlRows> {
    return this.statementRowsSync(params);
  }

  /** No statement runs while JavaScript can call this. */
  statementInterrupt(): void {}

  #bind(params: unknown): Query {
    if (Object(params) !== params) throw new TypeError("failed to downcast any to object");
    const names = this.#query?.plan.parameters.names ?? [];
    const given = Array.isArray(params) ? params : names.map((name) => named(params, name));
    const values = Array.from(given, toValue);
    for (let at = 0; at < Math.min(values.length, names.length); at += 1)
      this.#values[at] = values[at];
    if (this.#query === undefined) throw addonError("not an error", "SQLITE_OK");
    this.#database.use();
    this.#isUnused = false;
    return this.#query.setFormat(this.#isRaw, this.#hasSafeIntegers);
  }
}

export class LibsqlRows {
  readonly rows: Iterator<QueryRow>;
  readonly failure: { readonly error: unknown } | undefined;

  constructor(rows: Iterator<QueryRow>, failure?: { readonly error: unknown }) {
    this.rows = rows;
    this.failure = failure;
  }

  /** Fills the page from its start. Versions before 0.3.18 pass none, and take one row. */
  rowsNext(page: unknown[] = [undefined]): unknown {
    if (this.failure !== undefined) throw this.failure.error;
    for (let at = 0; at < page.length; at += 1) {
      const { done, value: row } = this.rows.next();
      if (done) break;
      page[at] = Array.isArray(row) ? row : withArrayBuffers(row);
    }
    return page[0];
  }
}

function withArrayBuffers(row: Record<string, SqlValue | ArrayBufferLike>): object {
  for (const name of Object.keys(row)) {
    const value = row[name];
    if (ArrayBuffer.isView(value)) row[name] = copyBytes(value).buffer;
  }
  return row;
}

function named(params: unknown, name: string | null): unknown {
  if (name === null) throw new TypeError("The parameter ? has no name: pass an array of values");
  return Reflect.get(params as object, name.slice(1));
}

function toValue(value: unknown): SqlParam {
  if (typeof value === "number" || typeof value === "string") return value;
  if (value === null || value === undefined) return null;
  if (types.isUint8Array(value) || types.isFloat32Array(value)) return copyBytes(value);
  if (typeof value !== "bigint")
    throw new Error("SQLite3 can only bind numbers, strings, bigints, buffers, and null");
  const truncated = BigInt.asIntN(64, value);
  if (truncated === value) return value;
  throw new RangeError(`Loss of precision reading BigInt (${truncated})`);
}

export function checkBoolean(value: unknown): boolean {
  if (typeof value !== "boolean") throw new TypeError("failed to downcast any to boolean");
  return value;
}

const secondsSince = (startMs: number): number => (systemClock.monotonicMs() - startMs) / 1000;
