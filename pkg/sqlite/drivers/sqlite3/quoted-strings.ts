/**
 * In the SQLite of the package `sqlite3`, a double-quoted name that matches no column is a string.
 * The node's SQLite rejects it, so it is rewritten. SQLite's own errors decide which ones are strings.
 */

import { withoutConversions } from "../../sql/blob-patterns.ts";
import { type Token, tokenize } from "../../sql/tokens.ts";
import { withBlobsAsText } from "../blob-patterns.ts";
import type { Compiled, DriverConnection } from "../connection.ts";
import { DRIVER_LIMITS } from "../limits.ts";
import { type Plan, planOf } from "../plan.ts";
import type { Steps } from "../protocol.ts";
import { scratch } from "../scratch.ts";

const UNRESOLVED = /^no such column: "(.*)" - should this be a string literal in single-quotes\?$/s;

export interface Prepared {
  readonly plan: Plan;
  readonly compiled: Compiled;
  /** The strings that were rewritten. */
  readonly strings: readonly string[];
}

/** Also applies `withBlobsAsText`. */
export function* prepare(connection: DriverConnection, source: string): Steps<Prepared> {
  const prepared = yield* withStrings(connection, source);
  const plan = yield* withBlobsAsText(connection, prepared.plan);
  if (plan === prepared.plan) return prepared;
  return { plan, strings: prepared.strings, compiled: yield* connection.compile(plan) };
}

function* withStrings(connection: DriverConnection, source: string): Steps<Prepared> {
  const strings: string[] = [];
  const probe = { connection, left: DRIVER_LIMITS.quoteProbesMax };
  for (let sql = source; ; probe.left -= 1) {
    try {
      const plan = planOf(sql);
      return { plan, strings, compiled: yield* compile(connection, plan, sql !== source) };
    } catch (error) {
      const text = unresolvedIn(error);
      const token = text === undefined ? undefined : yield* locate(probe, sql, text);
      if (text === undefined || token === undefined) throw error;
      // After an `x`, the literal would be a blob.
      const space = /\w/.test(sql[token.start - 1] ?? "") ? " " : "";
      sql = replace(sql, [token], space + quote(text, "'"));
      strings.push(text);
    }
  }
}

/** The local reader skips a table's CHECK constraints, so an empty database compiles them too. */
function* compile(connection: DriverConnection, plan: Plan, isRepeated: boolean): Steps<Compiled> {
  const compiled = yield* connection.compile(plan, isRepeated);
  const table = /\bcheck\b/i.test(plan.sql) ? yield* tableOf(connection, plan.sql) : undefined;
  try {
    if (table !== undefined) scratch().prepare(table);
  } catch (error) {
    if ((error as Error).message.startsWith("no such column: ")) throw error;
  }
  return compiled;
}

/** Returns a `CREATE TABLE` with the constraints that a statement defines. */
function* tableOf(connection: DriverConnection, sql: string): Steps<string | undefined> {
  const tokens = tokenize(sql).filter(({ word }) => word !== ";");
  if (tokens[0]?.word === "create") return sql;
  const add = tokens[3]?.word === "." ? 5 : 3;
  if (tokens[0]?.word !== "alter" || tokens[add]?.word !== "add") return undefined;
  const name = sql.slice(tokens[add - 1]?.start, tokens[add - 1]?.end);
  const first = tokens[tokens[add + 1]?.word === "column" ? add + 2 : add + 1];
  const existing = yield* connection.compile(planOf(`SELECT * FROM ${name}`));
  const columns = existing.columns().map((column) => quote(column.name, '"'));
  return `CREATE TABLE ${name} (${columns}, ${sql.slice(first?.start, tokens.at(-1)?.end)})`;
}

export type Rewritten = Pick<Prepared, "plan" | "strings">;

/** Whether its result columns need `originalName`. */
export function isRewritten({ plan, strings }: Rewritten): boolean {
  return strings.length > 0 || withoutConversions(plan.sql) !== plan.sql;
}

/** Returns the name that a result column would have had in the original statement. */
export function originalName(name: string, { strings }: Rewritten): string {
  return strings.reduce(
    (all, text) => all.split(quote(text, "'")).join(quote(text, '"')),
    withoutConversions(name),
  );
}

/** Finds the occurrence that SQLite cannot resolve: only with it in backticks does the error change. */
function* locate(
  probe: { readonly connection: DriverConnection; left: number },
  sql: string,
  text: string,
): Steps<Token | undefined> {
  const quoted = quote(text, '"');
  let candidates = tokenize(sql).filter(({ start, end }) => sql.slice(start, end) === quoted);
  for (; candidates.length > 0 && probe.left > 0; probe.left -= 1) {
    const half = candidates.slice(0, Math.ceil(candidates.length / 2));
    try {
      yield* compile(probe.connection, planOf(replace(sql, half, quote(text, "`"))), true);
      return undefined;
    } catch (error) {
      if (unresolvedIn(error) === text) candidates = candidates.slice(half.length);
      else if ((error as Error).message !== `no such column: ${text}`) throw error;
      else if (half.length === 1) return half[0];
      else candidates = half;
    }
  }
  return undefined;
}

function unresolvedIn(error: unknown): string | undefined {
  return UNRESOLVED.exec((error as Error).message)?.[1];
}

function quote(text: string, mark: string): string {
  return mark + text.replaceAll(mark, mark + mark) + mark;
}

function replace(sql: string, tokens: readonly Token[], text: string): string {
  return tokens.reduceRight(
    (all, { start, end }) => all.slice(0, start) + text + all.slice(end),
    sql,
  );
}
