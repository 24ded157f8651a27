import Database from "better-sqlite3";

/** Corrupts stored strings directly in the SQLite file, as a faulty disk would. */
export function corruptRows(path: string, table: string, column: string, from: string, to: string) {
  const connection = new Database(path);
  const set = `UPDATE ${table} SET ${column} = replace(${column}, ?, ?) WHERE ${column} LIKE ?`;
  connection.prepare(set).run(from, to, `%${from}%`);
  connection.close();
}
