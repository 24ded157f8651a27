import type { Expression } from "../parser/ast.js";
import type { ExpressionCompiler } from "./expressions.js";
import { Scope } from "./scope.js";
import { isVolatile, unflattened } from "./volatile.js";

interface Output {
  readonly sql: string;
  readonly source?: Expression;
}

/** A compiled SELECT that has ORDER BY or OFFSET. */
export interface SortedSelect {
  readonly outputs: readonly Output[];
  /** The compiled GROUP BY and ORDER BY items. */
  readonly keys: readonly string[];
  readonly scope: Scope;
  readonly compiler: ExpressionCompiler;
  readonly limits: { readonly sql: string; readonly hasOffset: boolean };
  nextName(): string;
  /** Generates the SELECT with another select list and other limits. */
  selectSql(outputs: readonly Output[], limits: string): string;
}

/**
 * PostgreSQL evaluates volatile outputs after the sort, for the rows that it skips or returns.
 * SQLite evaluates them before the sort and not for skipped rows, so
 * `SELECT pg_advisory_lock(id) FROM t ORDER BY x LIMIT 1` would lock every row's key. This moves
 * them into an outer query. An output with a subquery, an aggregate or a window function stays.
 * @returns undefined if there is no such output
 */
export function postponeVolatile(select: SortedSelect): string | undefined {
  const { outputs, keys, scope, compiler, limits } = select;
  const candidates = outputs.filter(
    ({ sql }) =>
      isVolatile(sql) &&
      !/\(SELECT |\) OVER \(/.test(sql) &&
      !keys.some((key) => key.startsWith(sql)),
  );
  if (candidates.length === 0) return undefined;
  const alias = select.nextName();
  // The inner query returns the columns that the postponed outputs name, after its own outputs.
  const passed: Output[] = [];
  const pass = (sql: string): string => {
    if (!candidates.some((output) => output.sql.includes(sql))) return "NULL";
    passed.push({ sql });
    return `${alias}.c${outputs.length + passed.length}`;
  };
  const outer = new Scope(scope.outer);
  outer.tables = scope.tables.map((table) => ({
    ...table,
    anchor: `${alias}.c1`,
    fields: table.fields.map((field) => ({ ...field, sql: pass(field.sql) })),
  }));
  outer.rowTables = outer.tables.slice(0, 1);
  const postponed = outputs.map((output) => {
    if (output.source === undefined || !candidates.includes(output)) return undefined;
    outer.aggregates = 0;
    const { sql } = compiler.compile(output.source, outer);
    return outer.aggregates === 0 ? sql : undefined;
  });
  const kept = outputs.map((output, at) =>
    postponed[at] === undefined ? output : { sql: "NULL" },
  );
  const innerLimit = limits.hasOffset || limits.sql === "" ? " LIMIT -1" : limits.sql;
  const inner = select.selectSql([...kept, ...passed], `${innerLimit} OFFSET 0`);
  const list = postponed.map((sql, at) => `${sql ?? `${alias}.c${at + 1}`} AS c${at + 1}`);
  const sql = `SELECT ${list.join(", ")} FROM (${inner}) AS ${alias}`;
  return limits.hasOffset ? `SELECT * FROM (${unflattened(sql)})${limits.sql}` : sql;
}
