/** The tables of the replica that hold an application's files. They exist from the first such entry. */

import { type FileContent, type FilePath, type FileTotals, NO_FILES } from "../format/files.js";
import type { Connection, Statement } from "./connection.js";
import { readMetadata } from "./metadata.js";

/** None has an automatic index, whose name would lack the internal prefix. */
const TABLES: Readonly<Record<string, string>> = {
  _nornic_files: `(root TEXT, path TEXT, log_index INTEGER, source TEXT,
    content TEXT, PRIMARY KEY (root, path)) WITHOUT ROWID`,
  _nornic_file_chunks: "(hash TEXT PRIMARY KEY, id INTEGER, uses INTEGER) WITHOUT ROWID",
  _nornic_file_data: "(id INTEGER PRIMARY KEY, bytes BLOB)",
  _nornic_file_sources: "(source TEXT PRIMARY KEY, log_index INTEGER) WITHOUT ROWID",
};

export const FILE_TABLES = Object.keys(TABLES);

/** An adopted or imported file may have been a replica before. */
export function dropFileTables(connection: Connection): void {
  for (const name of FILE_TABLES) connection.exec(`DROP TABLE IF EXISTS main.${name}`);
}

export function createFileTables(connection: Connection): void {
  dropFileTables(connection);
  for (const [name, columns] of Object.entries(TABLES))
    connection.exec(`CREATE TABLE main.${name} ${columns}`);
  connection.exec("CREATE INDEX main._nornic_files_by_index ON _nornic_files (log_index)");
}

/** The last change of a path. */
export interface LoggedFile {
  readonly index: number;
  readonly source: string;
  /** Undefined if it was deleted. */
  readonly content: FileContent | undefined;
}

const QUERIES = {
  file: "SELECT log_index, source, content FROM _nornic_files WHERE root = ? AND path = ?",
  all: "SELECT path FROM _nornic_files WHERE root = ?",
  below: "SELECT path FROM _nornic_files WHERE root = ? AND path > ? AND path < ?",
  since:
    "SELECT root, path FROM _nornic_files INDEXED BY _nornic_files_by_index WHERE log_index > ?",
  hasChunk: "SELECT 1 FROM _nornic_file_chunks WHERE hash = ?",
  unusedChunk: "SELECT 1 FROM _nornic_file_chunks WHERE uses = 0 LIMIT 1",
  chunk: "SELECT bytes FROM _nornic_file_chunks JOIN _nornic_file_data USING (id) WHERE hash = ?",
  source: "SELECT log_index FROM _nornic_file_sources WHERE source = ?",
} as const;

/** Reads the files of a replica. */
export class LoggedFiles {
  readonly #connection: Connection;
  readonly #statements = new Map<keyof typeof QUERIES, Statement>();
  #hasTables: boolean;

  /** @param hasTables - the open transaction has created them, and not yet saved the metadata */
  constructor(connection: Connection, hasTables = false) {
    this.#hasTables = hasTables;
    this.#connection = connection;
  }

  totals(): FileTotals {
    return readMetadata(this.#connection).files ?? NO_FILES;
  }

  get({ root, path }: FilePath): LoggedFile | undefined {
    const [row] = this.#select<[number, string, string | null]>("file", root, path);
    if (row === undefined) return undefined;
    const [index, source, json] = row;
    const content = json === null ? undefined : (JSON.parse(json) as FileContent);
    return { index, source, content };
  }

  /** The paths in and below a directory, with the deleted ones. */
  pathsBelow({ root, path }: FilePath): string[] {
    if (path === "") return this.#select<[string]>("all", root).flat();
    // In a UTF-16 database, the range has further paths.
    return this.#select<[string]>("below", root, `${path}/`, `${path}0`)
      .flat()
      .filter((one) => one.startsWith(`${path}/`));
  }

  changedSince(index: number): FilePath[] {
    return this.#select<[string, string]>("since", index).map(([root, path]) => ({ root, path }));
  }

  hasChunk(hash: string): boolean {
    return this.#select("hasChunk", hash).length > 0;
  }

  hasUnusedChunks(): boolean {
    return this.#select("unusedChunk").length > 0;
  }

  chunk(hash: string): Buffer | undefined {
    return this.#select<[Buffer]>("chunk", hash)[0]?.[0];
  }

  /** False if a restore or a failover has dropped that entry from the history. */
  includes({ source, index }: Pick<LoggedFile, "source" | "index">): boolean {
    return (this.#select<[number]>("source", source)[0]?.[0] ?? 0) >= index;
  }

  #select<Row>(name: keyof typeof QUERIES, ...params: unknown[]): Row[] {
    this.#hasTables ||= this.totals() !== NO_FILES;
    if (!this.#hasTables) return [];
    const statement = this.#statements.get(name) ?? this.#connection.prepare(QUERIES[name]).raw();
    this.#statements.set(name, statement);
    return statement.all(params) as Row[];
  }
}
