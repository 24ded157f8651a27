/** Hrana binds by SQLite's parameter numbers and full names. better-sqlite3 exposes neither. */

import { ReplicationError } from "../replication/errors.js";
import { invalid, SqliteError } from "../sqlite/errors.js";
import { StatementCache } from "../sqlite/sql/statement-cache.js";
import { type Token, tokenize } from "../sqlite/sql/tokens.js";
import type { SqlParams, SqlValue } from "../sqlite/values.js";
import type { SqlText, Statement } from "./requests.js";

/** `SQLITE_MAX_VARIABLE_NUMBER` */
export const PARAMETERS_MAX = 32_766;
/** What the repeated uses of arguments may add to a statement that is rewritten to use only `?`. */
const REPEATED_BYTES_MAX = 16 * 1024 * 1024;
const PREFIXES = [":", "@", "$", "?"];

interface Parameters {
  /** By index, from 0. Null for `?`, and for a number that the statement does not use. */
  readonly names: readonly (string | null)[];
  readonly indexes: ReadonlyMap<string, number>;
  readonly uses: readonly {
    readonly start: number;
    readonly end: number;
    readonly index: number;
  }[];
}

export function parametersOf(sql: string, tokens: readonly Token[]): Parameters {
  const names: (string | null)[] = [];
  const indexes = new Map<string, number>();
  const uses: Parameters["uses"][number][] = [];
  const numbered = /\?\d*/y;
  for (const { word, start, end } of tokens) {
    if (!/^(\?|[:@$#].)/.test(word)) continue;
    numbered.lastIndex = start;
    const name = numbered.exec(sql)?.[0] ?? sql.slice(start, end);
    const index = /^\?\d/.test(name)
      ? Number(name.slice(1)) - 1
      : (indexes.get(name) ?? names.length);
    if (index < 0 || index >= PARAMETERS_MAX)
      throw new SqliteError(
        "SQLITE_ERROR",
        `SQL variables are numbered from 1 to ${PARAMETERS_MAX}`,
      );
    while (names.length <= index) names.push(null);
    uses.push({ start, end: start + name.length, index });
    if (name === "?") continue;
    names[index] ??= name;
    indexes.set(name, index);
  }
  return { names, indexes, uses };
}

export interface BoundStatement {
  readonly sql: string;
  readonly params: SqlParams;
  readonly tokens: readonly Token[];
  readonly wantsRows: boolean;
}

export function resolveSql(sql: SqlText): string {
  if (typeof sql === "string") return sql;
  throw invalid(`sql_id ${sql} is not stored: send store_sql first`);
}

interface Parsed {
  readonly tokens: readonly Token[];
  readonly parameters: Parameters;
}

/** Tokens take many times the memory of their text, so only short statements are cached. */
const CACHED_SIZE_MAX = 300;
const recentStatements = new StatementCache<Parsed>();

function parse(sql: string): Parsed {
  const tokens = tokenize(sql);
  const parsed = { tokens, parameters: parametersOf(sql, tokens) };
  const size = sql.length + parsed.parameters.names.length;
  return size <= CACHED_SIZE_MAX ? recentStatements.add(sql, parsed) : parsed;
}

/** Binds the statements of a batch, of which those with the same text share their tokens. */
export function bindStatements(statements: readonly Statement[]): BoundStatement[] {
  const batch: Batch = { texts: new Map(), repeatedBytes: 0 };
  return statements.map((statement) => bindStatement(statement, batch));
}

interface Batch {
  readonly texts?: Map<string, Parsed>;
  repeatedBytes: number;
}

export function bindStatement(
  statement: Statement,
  batch: Batch = { repeatedBytes: 0 },
): BoundStatement {
  const text = resolveSql(statement.sql);
  const parsed = batch.texts?.get(text) ?? recentStatements.get(text) ?? parse(text);
  batch.texts?.set(text, parsed);
  const [sql, params] = bindArguments(text, parsed, statement, batch);
  return { sql, params, tokens: parsed.tokens, wantsRows: statement.wantsRows };
}

/** Returns the statement and its arguments in a form that better-sqlite3 binds. */
function bindArguments(
  sql: string,
  { tokens, parameters }: Parsed,
  statement: Statement,
  batch: Batch,
): readonly [string, SqlParams] {
  const { names, indexes, uses } = parameters;
  const values = valuesOf(parameters, statement, tokens[0]?.word === "explain");
  if (indexes.size === 0) return [sql, values];
  const named = new Map(names.map((name, index) => [name?.slice(1), values[index]]));
  if (named.size === names.length && !named.has(undefined)) return [sql, Object.fromEntries(named)];
  // Only as a last resort, because the text of an expression is also the name of its column.
  const pieces = uses.map(({ start }, at) => sql.slice(uses[at - 1]?.end ?? 0, start));
  const repeated = uses.map(({ index }) => values[index]);
  batch.repeatedBytes += sizeOf(repeated) - sizeOf(values);
  if (batch.repeatedBytes > REPEATED_BYTES_MAX) {
    const message = `the statement was not executed: its repeated arguments exceed ${REPEATED_BYTES_MAX} bytes`;
    throw new ReplicationError("TOO_LARGE", message, { hint: "give every parameter its own name" });
  }
  return [[...pieces, sql.slice(uses.at(-1)?.end)].join("?"), repeated];
}

function sizeOf(values: readonly (SqlValue | undefined)[]): number {
  const lengthOf = (value: unknown): number =>
    typeof value === "string" || Buffer.isBuffer(value) ? value.length : 0;
  return values.reduce<number>((sum, value) => sum + 8 + lengthOf(value), 0);
}

function valuesOf(
  { names, indexes, uses }: Parameters,
  { args, namedArgs }: Statement,
  isExplain: boolean,
): SqlValue[] {
  if (args.length > names.length)
    throw mismatch(`the statement has ${names.length} parameters, but ${args.length} arguments`);
  const values = [...args];
  for (const [name, value] of namedArgs) {
    const matches = ["", ...PREFIXES].flatMap((prefix) => indexes.get(prefix + name) ?? []);
    if (matches.length === 0) throw mismatch(`the statement has no parameter named ${name}`);
    for (const index of matches) values[index] = value;
  }
  if (isExplain) return names.map((_, index) => values[index] ?? null);
  const missing = uses.find(({ index }) => values[index] === undefined);
  if (missing === undefined) return values;
  throw mismatch(`parameter ${names[missing.index] ?? missing.index + 1} has no argument`);
}

function mismatch(message: string): SqliteError {
  return new SqliteError("SQLITE_RANGE", message);
}
