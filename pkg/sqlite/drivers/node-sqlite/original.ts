/**
 * The versions of Node.js differ in their options, in the values that they bind, and in their errors.
 * The running one decides every such case itself, on a database in memory.
 */

import type { Parameters } from "../../sql/parameters.ts";
import type { SqlParam } from "../../values.ts";
import { resultNumberOf } from "../adapter/result-codes.ts";
import type { Methods, NodeSqlite, RealDatabase } from "./facade.ts";

export type Options = Record<string, unknown>;

/** The methods of a statement that set its options of the same name. */
export const SETTERS = {
  readBigInts: "setReadBigInts",
  returnArrays: "setReturnArrays",
  allowBareNamedParameters: "setAllowBareNamedParameters",
  allowUnknownNamedParameters: "setAllowUnknownNamedParameters",
} as const;

export type StatementOptions = { -readonly [Name in keyof typeof SETTERS]?: boolean };

/** `sqlite3_errstr`, by primary code. */
const DESCRIPTIONS: readonly string[] = `not an error|SQL logic error||access permission denied|
query aborted|database is locked|database table is locked|out of memory|
attempt to write a readonly database|interrupted|disk I/O error|database disk image is malformed|
unknown operation|database or disk is full|unable to open database file|locking protocol||
database schema has changed|string or blob too big|constraint failed|datatype mismatch|
bad parameter or other API misuse||authorization denied||column index out of range|
file is not a database`.split(/\|\n?/);

export function sqliteError(message: string, code: string): Error {
  const errcode = resultNumberOf(code);
  const errstr =
    code === "SQLITE_ABORT_ROLLBACK"
      ? "abort due to ROLLBACK"
      : DESCRIPTIONS[errcode % 256] || "unknown error";
  return Object.assign(new Error(message), { code: "ERR_SQLITE_ERROR", errcode, errstr });
}

export function invalidState(message: string): Error {
  return Object.assign(new Error(message), { code: "ERR_INVALID_STATE" });
}

/** Lets the original validate options. @returns those that it has read, and that are set */
export function optionsReadBy(given: unknown, use: (options: unknown) => void): Options {
  const read: Options = {};
  const get = (_: object, name: string): unknown => {
    const value = Reflect.get(given as object, name);
    if (value !== undefined) read[name] = value;
    return value;
  };
  use(Object(given) === given ? new Proxy({}, { get }) : given);
  return read;
}

export class Original {
  readonly #memory: RealDatabase;

  constructor(real: NodeSqlite) {
    this.#memory = new real.DatabaseSync(":memory:");
    this.#memory.exec("CREATE TABLE t (v)");
  }

  /** Returns a function that converts a call's arguments to the value of each parameter. */
  binder(
    sql: string,
    { names, uses }: Parameters,
  ): (args: readonly unknown[], options: StatementOptions) => SqlParam[] {
    const rows = uses.map(({ start, end, index }) => `, (${index}, ${sql.slice(start, end)})`);
    // Some versions cut a text at its first NUL when they read it.
    const statement = this.#memory.prepare(
      `SELECT column1 AS at, column2 AS value, iif(typeof(column2) = 'text', CAST(column2 AS BLOB), NULL) AS text
       FROM (VALUES (NULL, NULL)${rows.join("")}) WHERE column1 IS NOT NULL`,
    );
    statement.setReadBigInts(true);
    return (args, options) => {
      for (const name of ["allowBareNamedParameters", "allowUnknownNamedParameters"] as const)
        if (name in options) (statement as unknown as Methods)[SETTERS[name]]?.(options[name]);
      const values: SqlParam[] = names.map(() => null);
      for (const { at, value, text } of statement.all(...args)) {
        const hasText = typeof value === "string" && text !== null;
        values[Number(at)] = (
          hasText ? Buffer.from(text as Uint8Array).toString() : value
        ) as SqlParam;
      }
      return values;
    };
  }

  /** Converts an integer for JavaScript, or throws. */
  numberOf(value: bigint): number {
    const number = Number(value);
    if (Number.isSafeInteger(number)) return number;
    return this.#memory.prepare("SELECT ? AS v").get(value).v as number;
  }

  rowidOf(value: bigint): number {
    if (Number.isSafeInteger(Number(value))) return Number(value);
    this.#memory.exec("DELETE FROM t");
    const insert = this.#memory.prepare("INSERT INTO t (rowid) VALUES (?)");
    return insert.run(value).lastInsertRowid as number;
  }

  /** Converts the result of an application's function for SQLite, or throws. */
  resultOf(value: unknown): unknown {
    if (value === undefined || isPlainValue(value)) return value;
    this.#memory.function("result", () => value);
    const statement = this.#memory.prepare("SELECT result() AS v");
    statement.setReadBigInts(true);
    return statement.get().v;
  }
}

/** Whether every version binds this value as better-sqlite3 does. */
export function isPlainValue(value: unknown): value is SqlParam {
  if (typeof value === "number" || typeof value === "string" || value === null) return true;
  return typeof value === "bigint"
    ? BigInt.asIntN(64, value) === value
    : value instanceof Uint8Array;
}
