/** The part of a better-sqlite3 connection that this folder uses. */
export interface SqliteConnection {
  pragma(source: string, options?: { simple: boolean }): unknown;
  exec(source: string): unknown;
  close(): unknown;
}

export function numericPragma(connection: SqliteConnection, name: string): number {
  return Number(connection.pragma(name, { simple: true }));
}

/** The size of the database file after the next checkpoint. */
export function fileBytes(connection: SqliteConnection): number {
  return numericPragma(connection, "page_count") * numericPragma(connection, "page_size");
}

/** The size without free pages. */
export function usedBytes(connection: SqliteConnection, schema = "main"): number {
  const pragma = (name: string): number => numericPragma(connection, `${schema}.${name}`);
  return (pragma("page_count") - pragma("freelist_count")) * pragma("page_size");
}
