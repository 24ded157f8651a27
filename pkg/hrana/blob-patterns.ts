/** libSQL's own server matches blobs with LIKE and GLOB; see `sqlite/sql/blob-patterns.ts`. */

import type { ConnectionResult, Description } from "../sqlite/api/connection.ts";
import { sqliteCodeOf } from "../sqlite/errors.ts";
import {
  type DeclaredColumn,
  hasPattern,
  matchBlobsAsText,
  tablesOfPatterns,
  withoutConversions,
} from "../sqlite/sql/blob-patterns.ts";
import type { BoundStatement } from "./parameters.ts";

/** The statements must not change the schema, except for the last one. */
export async function withBlobsAsText(
  statements: readonly BoundStatement[],
  describe: (sql: string) => Promise<Description>,
): Promise<BoundStatement[]> {
  const described = new Map<string, readonly DeclaredColumn[]>();
  const rewritten: BoundStatement[] = [];
  for (const statement of statements) {
    const tables = hasPattern(statement.tokens) ? tablesOfPatterns(statement.sql) : undefined;
    for (const table of tables ?? [])
      if (!described.has(table)) described.set(table, await columnsOf(table, describe));
    const columns = tables?.flatMap((table) => described.get(table) ?? []);
    rewritten.push(
      columns ? { ...statement, sql: matchBlobsAsText(statement.sql, columns) } : statement,
    );
  }
  return rewritten;
}

export function withOriginalNames(result: ConnectionResult): ConnectionResult {
  const columns = result.columns.map((one) => ({ ...one, name: withoutConversions(one.name) }));
  return { ...result, columns };
}

async function columnsOf(
  table: string,
  describe: (sql: string) => Promise<Description>,
): Promise<DeclaredColumn[]> {
  try {
    const { columns } = await describe(`SELECT * FROM ${table}`);
    return columns.map(({ name, declaredType }) => ({ name, type: declaredType }));
  } catch (error) {
    // The name may be that of a common table expression, or of a table that is about to be created.
    if (sqliteCodeOf(error) === "SQLITE_ERROR") return [];
    throw error;
  }
}
