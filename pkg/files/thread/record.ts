/** What this member last wrote or published, by which it tells a local change from an old version. */

import { rmSync } from "node:fs";
import { sqliteCodeOf } from "../../sqlite/errors.js";
import { type Connection, connect, type Statement } from "../../sqlite/file/connection.js";
import type { FileContent, FilePath } from "../../sqlite/format/files.js";

export interface RecordedFile {
  readonly index: number;
  readonly source: string;
  readonly content?: FileContent | undefined;
  /** Empty if the file must be read again. */
  readonly stamp: string;
}

const SCHEMA = `PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;
  CREATE TABLE IF NOT EXISTS files (root TEXT, path TEXT, json TEXT, PRIMARY KEY (root, path)) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS state (name TEXT PRIMARY KEY, value TEXT) WITHOUT ROWID`;

const STATEMENTS = {
  get: "SELECT json FROM files WHERE root = ? AND path = ?",
  all: "SELECT path FROM files WHERE root = ?",
  below: "SELECT path FROM files WHERE root = ? AND path > ? AND path < ?",
  set: "REPLACE INTO files VALUES (?, ?, ?)",
  forget: "DELETE FROM files WHERE root = ? AND path = ?",
  getState: "SELECT value FROM state WHERE name = ?",
  setState: "REPLACE INTO state VALUES (?, ?)",
} as const;

/** The loss of a record is safe: a file without one is set aside unless it equals the log's. */
export class FileRecord {
  readonly #connection: Connection;
  readonly #statements: Record<keyof typeof STATEMENTS, Statement>;

  constructor(file: string) {
    const connection = open(file);
    const prepared = Object.entries(STATEMENTS).map(([name, sql]) => {
      const statement = connection.prepare(sql);
      return [name, statement.reader ? statement.pluck() : statement];
    });
    this.#connection = connection;
    this.#statements = Object.fromEntries(prepared);
  }

  get({ root, path }: FilePath): RecordedFile | undefined {
    const json = this.#statements.get.get(root, path) as string | undefined;
    return json === undefined ? undefined : JSON.parse(json);
  }

  pathsBelow({ root, path }: FilePath): string[] {
    const { all, below } = this.#statements;
    return (path === "" ? all.all(root) : below.all(root, `${path}/`, `${path}0`)) as string[];
  }

  set({ root, path }: FilePath, file: RecordedFile | undefined): void {
    if (file === undefined) this.#statements.forget.run(root, path);
    else this.#statements.set.run(root, path, JSON.stringify(file));
  }

  state(name: string): string | undefined {
    return this.#statements.getState.get(name) as string | undefined;
  }

  setState(name: string, value: string): void {
    if (this.state(name) !== value) this.#statements.setState.run(name, value);
  }

  close(): void {
    this.#connection.close();
  }
}

function open(file: string): Connection {
  const connection = connect(file, "write");
  try {
    return connection.exec(SCHEMA);
  } catch (error) {
    connection.close();
    if (!/^SQLITE_(CORRUPT|NOTADB)/.test(sqliteCodeOf(error) ?? "")) throw error;
    for (const suffix of ["", "-wal"]) rmSync(file + suffix, { force: true });
    return connect(file, "write").exec(SCHEMA);
  }
}
