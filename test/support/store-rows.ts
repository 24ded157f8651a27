import Database from "better-sqlite3";

/** Every row of every table of a store, in the order of its rowids or its primary key. */
export function storeRows(path: string): Record<string, unknown[]> {
  const file = new Database(path);
  try {
    const names = "SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY name";
    const rowsOf = (table: string) =>
      file.prepare(`SELECT * FROM "${table}" NOT INDEXED`).raw().all();
    const tables = file.prepare(names).pluck().all() as string[];
    return Object.fromEntries(tables.map((table) => [table, rowsOf(table)]));
  } finally {
    file.close();
  }
}

/** The version number in a store, which holds its layout and format level. */
export function storeFormat(path: string): unknown {
  const file = new Database(path);
  try {
    return file.prepare("SELECT value FROM meta WHERE key = 'format'").pluck().get();
  } finally {
    file.close();
  }
}
