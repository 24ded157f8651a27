import { execFileSync } from "node:child_process";
import Database from "better-sqlite3";

/**
 * Flips one bit of `text` in the root page of an index. The database may be open.
 * @returns false, with nothing changed, if a reader keeps pages in the WAL file
 */
export function corruptIndex(file: string, index: string, text: string): boolean {
  const db = new Database(file);
  const [wal] = db.pragma("wal_checkpoint(PASSIVE)") as [{ log: number; checkpointed: number }];
  const sql =
    "SELECT (rootpage - 1) * page_size FROM sqlite_schema, pragma_page_size WHERE name = ?";
  const start = db.prepare(sql).pluck().get(index) as number;
  db.close();
  if (wal.checkpointed < wal.log) return false;
  // Closing a descriptor of the file in this process would release SQLite's locks.
  const script = `const [, file, text, start] = process.argv;
    const bytes = fs.readFileSync(file);
    const at = bytes.indexOf(text, Number(start)) + text.length - 1;
    fs.writeSync(fs.openSync(file, "r+"), Buffer.of(bytes[at] ^ 1), 0, 1, at);`;
  execFileSync(process.execPath, ["-e", script, file, text, `${start}`]);
  return true;
}
