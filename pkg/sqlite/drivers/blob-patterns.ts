/** LIKE and GLOB on blobs, for every driver except better-sqlite3; see `sql/blob-patterns.ts`. */

import { notReplicable, sqliteCodeOf } from "../errors.ts";
import { type Connection, selectColumn } from "../file/connection.ts";
import { type DeclaredColumn, matchBlobsAsText, tablesOfPatterns } from "../sql/blob-patterns.ts";
import { tokenize } from "../sql/tokens.ts";
import type { DriverConnection } from "./connection.ts";
import { type Plan, planOf } from "./plan.ts";
import type { Steps } from "./protocol.ts";
import type { ReplicaFile } from "./replica-file.ts";
import { type Callers, findCallers, reachedBy } from "./schema-callers.ts";

/** The handles of a file share this, because a client may open one for each transaction. */
const schemas = new WeakMap<ReplicaFile, Callers & { readonly version: unknown }>();

/**
 * @returns the plan to run in place of the given one
 * @throws ReplicationError `INVALID` if the statement reaches a stored definition that matches blobs
 */
export function* withBlobsAsText(connection: DriverConnection, plan: Plan): Steps<Plan> {
  if (!plan.needsSchema) return plan;
  const tables = tablesOfPatterns(plan.sql);
  // This brings the reader's schema up to date if it lacks one of the tables.
  if (tables !== undefined) yield* connection.compile(plan);
  if (plan.kind !== "ddl") yield* checkDefinitions(connection, plan);
  if (tables === undefined) return plan;
  const columns: DeclaredColumn[] = [];
  for (const table of tables) {
    try {
      columns.push(...(yield* connection.compile(planOf(selectAll(table)), true)).columns());
    } catch (error) {
      ignoreMissing(error);
    }
  }
  const sql = matchBlobsAsText(plan.sql, columns);
  return sql === plan.sql ? plan : planOf(sql);
}

function* checkDefinitions(connection: DriverConnection, { sql, kind }: Plan): Steps<void> {
  const { file } = connection.node;
  yield* file.enterForSchema();
  const schema = connection.thenLeave(() => callersIn(file, connection.reader.connection));
  const callers = schema[kind === "read" ? "read" : "write"];
  const tokens = callers.size > 0 ? tokenize(sql) : [];
  const object = tokens[0]?.word === "pragma" ? undefined : reachedBy(tokens, callers);
  if (object === undefined) return;
  throw notReplicable(
    `LIKE or GLOB on a blob column, as in the ${object},`,
    "the statement was not run, because the node's SQLite would match no blob; drop that object and create it again, with CAST(column AS TEXT)",
  );
}

function callersIn(file: ReplicaFile, reader: Connection): Callers {
  const [version] = selectColumn(reader, "PRAGMA schema_version");
  const known = schemas.get(file);
  if (known !== undefined && known.version === version) return known;
  const columnsOf = (table: string): DeclaredColumn[] => {
    try {
      return reader.prepare(selectAll(table)).columns();
    } catch (error) {
      return ignoreMissing(error);
    }
  };
  const callers = findCallers(reader, ({ type, name, sql }) => {
    const columns = tablesOfPatterns(sql)?.flatMap(columnsOf);
    return columns && matchBlobsAsText(sql, columns) !== sql ? `${type} ${name}` : undefined;
  });
  schemas.set(file, { ...callers, version });
  return callers;
}

const selectAll = (table: string): string => `SELECT * FROM ${table}`;

/** The name may be that of a common table expression, or of a table that is about to be created. */
function ignoreMissing(error: unknown): [] {
  if (sqliteCodeOf(error) === "SQLITE_ERROR") return [];
  throw error;
}
