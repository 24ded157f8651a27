/** Hrana binds by SQLite's parameter numbers and full names. */

import { ReplicationError } from "../replication/errors.ts";
import { invalid, SqliteError } from "../sqlite/errors.ts";
import { bindValues, type Parameters, parametersOf } from "../sqlite/sql/parameters.ts";
import { StatementCache } from "../sqlite/sql/statement-cache.ts";
import { type Token, tokenize } from "../sqlite/sql/tokens.ts";
import type { SqlParams, SqlValue } from "../sqlite/values.ts";
import type { SqlText, Statement } from "./requests.ts";

/** What the repeated uses of arguments may add to a statement that is rewritten to use only `?`. */
const REPEATED_BYTES_MAX = 16 * 1024 * 1024;
const PREFIXES = [":", "@", "$", "?"];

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
  const values = valuesOf(parameters, statement, tokens[0]?.word === "explain");
  const [text, params] = bindValues(sql, parameters, values);
  if (text === sql) return [sql, params];
  batch.repeatedBytes += sizeOf(params as SqlValue[]) - sizeOf(values);
  if (batch.repeatedBytes > REPEATED_BYTES_MAX) {
    const message = `the statement was not executed: its repeated arguments exceed ${REPEATED_BYTES_MAX} bytes`;
    throw new ReplicationError("TOO_LARGE", message, { hint: "give every parameter its own name" });
  }
  return [text, params];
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
