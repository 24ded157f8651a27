/** Imports rows by a unique key of their table. */
import type { SqlClient } from "../database.ts";
import { shown, usageError } from "../errors.ts";
import type { ImportOptions } from "../options.ts";
import { sqlName, sqlString } from "../quoting.ts";

export interface Upsert {
  readonly table: string;
  readonly columns: readonly string[];
  readonly key: readonly string[];
  readonly keepsExisting: boolean;
}

/** The columns of the table's primary key and unique constraints. */
export async function readUniqueKeys(
  client: SqlClient,
  table: string,
): Promise<readonly (readonly string[])[]> {
  const { rows } = await client.query(
    `SELECT c.conname, a.attname FROM pg_constraint c
     JOIN pg_attribute a ON a.attrelid = c.conrelid AND a.attnum = ANY (c.conkey)
     WHERE c.conrelid = ${sqlString(table)}::regclass AND c.contype IN ('p', 'u')`,
  );
  const keys = new Map<unknown, string[]>();
  for (const [name, column] of rows) keys.set(name, [...(keys.get(name) ?? []), String(column)]);
  return [...keys.values()];
}

/**
 * @param unique - the keys of the table; undefined if it is to be created
 * @returns undefined if the rows are only inserted
 */
export function planUpsert(
  { key: given = [], existing }: ImportOptions,
  table: string,
  columns: readonly string[],
  unique: readonly (readonly string[])[] | undefined,
): Upsert | undefined {
  const [text, second] = [given].flat();
  if (text === undefined && existing === undefined) return undefined;
  if (text === undefined || second !== undefined || existing === "fail" || existing === "replace")
    throw usageError(
      "the rows of a table are matched by one key, and then updated or kept",
      "pass --key COLUMNS once, and optionally --existing keep",
    );
  const list = text.startsWith(`${table}:`) ? text.slice(table.length + 1) : text;
  const key = list.split(",").map((name) => {
    const column =
      columns.find((one) => one === name) ??
      columns.find((one) => one.toLowerCase() === name.trim().toLowerCase());
    if (column !== undefined) return column;
    throw usageError(`the file has no column ${shown(name)}`, "correct --key");
  });
  if (
    unique?.some((one) => one.length === key.length && one.every((name) => key.includes(name))) ===
    false
  )
    throw usageError(
      `the table ${table} has no unique constraint on ${list}`,
      `run ALTER TABLE ${table} ADD UNIQUE (${key.map(sqlName).join(", ")})`,
    );
  return { table, columns, key, keepsExisting: existing === "keep" };
}

/** @returns the number of rows whose key existed */
export async function upsertRows(
  client: SqlClient,
  { table, columns, key, keepsExisting }: Upsert,
  rows: readonly (readonly (string | null)[])[],
): Promise<number> {
  const tuples = rows.map(
    (row) => `(${row.map((value) => (value === null ? "NULL" : sqlString(value))).join()})`,
  );
  const insert = `INSERT INTO ${table} AS old_row (${columns.map(sqlName).join()}) OVERRIDING SYSTEM VALUE
    VALUES ${tuples.join()} ON CONFLICT (${key.map(sqlName).join()}) DO`;
  const matched = rows.length - (await client.query(`${insert} NOTHING`)).rowCount;
  const others = columns.filter((name) => !key.includes(name)).map(sqlName);
  if (matched === 0 || keepsExisting || others.length === 0) return matched;
  const assignments = others.map((name) => `${name} = excluded.${name}`);
  // Compared as text, because json has no equality and numeric's ignores the scale.
  const changes = others.map(
    (name) => `old_row.${name}::text IS DISTINCT FROM excluded.${name}::text`,
  );
  await client.query(`${insert} UPDATE SET ${assignments.join()} WHERE ${changes.join(" OR ")}`);
  return matched;
}
