/** What this member last wrote or published, by which it tells a local change from an old version. */

import { rmSync } from "node:fs";
import { systemClock } from "../../../runtime/node/time.ts";
import { sqliteCodeOf } from "../../../sqlite/errors.ts";
import { type Connection, connect, type Statement } from "../../../sqlite/file/connection.ts";
import type { FileContent, FilePath } from "../../../sqlite/format/files.ts";
import type { Stamp } from "../../disk/read-disk.ts";
import { FILE_LIMITS } from "../../limits.ts";

export interface RecordedFile {
  readonly index: number;
  readonly source: string;
  readonly content?: FileContent | undefined;
  /** See `stampToRecord`. */
  readonly stamp: string;
  /** During a patch in place: see `patchStates`. */
  readonly states?: readonly number[];
  /** During a patch in place: what the file has until its size is set. */
  readonly former?: FileContent | undefined;
}

/** The recorded content of a file that is being changed in place, or was found corrupt. */
export const NO_VERSION: FileContent = {
  kind: "file",
  mode: 0,
  mtimeMs: 0,
  size: 0,
  data: "patching",
};

/** A stamp that does not stand for the content yet matches no file, but still has the inode. */
export function stampToRecord({ text, changedMs }: Stamp, readMs = systemClock.wallMs()): string {
  const { racyMs } = FILE_LIMITS;
  // The reading was at some time from `readMs` until now.
  const isRacy = changedMs > readMs - racyMs && changedMs < systemClock.wallMs() + racyMs;
  return isRacy ? doubted(text) : text;
}

export const doubted = (stamp: string): string => stamp.replace(/^\d+/, "?");

export function inodeOf(recorded: RecordedFile | undefined): number | undefined {
  return Number(/^[\d?]+ (\d+)/.exec(recorded?.stamp ?? "")?.[1]) || undefined;
}

const SCHEMA = `PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;
  CREATE TABLE IF NOT EXISTS files (root TEXT, path TEXT, json TEXT, PRIMARY KEY (root, path)) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS state (name TEXT PRIMARY KEY, value TEXT) WITHOUT ROWID`;

const STATEMENTS = {
  get: "SELECT json FROM files WHERE root = ? AND path = ?",
  all: "SELECT path FROM files WHERE root = ?",
  below: "SELECT path FROM files WHERE root = ? AND path > ? AND path < ?",
  roots: "SELECT DISTINCT root FROM files",
  lastIndex: "SELECT coalesce(max(json ->> 'index'), 0) FROM files",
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

  /** The highest index of any version. */
  lastIndex(): number {
    return this.#statements.lastIndex.get() as number;
  }

  /** Keeps what is known of a file when the list changes. */
  moveRoots(listed: ReadonlySet<string>, placeOf: (at: FilePath) => FilePath | undefined): void {
    const roots = (this.#statements.roots.all() as string[]).filter((root) => !listed.has(root));
    this.atOnce(() => {
      for (const at of roots.flatMap((root) => this.#placesOf(root))) {
        const [to, file] = [placeOf(at), this.get(at)];
        if (to === undefined || to.root === at.root || file === undefined) continue;
        this.set(at, undefined);
        if (file.index > (this.get(to)?.index ?? 0)) this.set(to, file);
      }
    });
  }

  /** A full disk only costs the record, and the next scan then compares the content. */
  atOnce(work: () => void): void {
    try {
      this.#connection.transaction(work)();
    } catch (error) {
      if (!/^SQLITE_(FULL|IOERR)/.test(sqliteCodeOf(error) ?? "")) throw error;
    }
  }

  state(name: string): string | undefined {
    return this.#statements.getState.get(name) as string | undefined;
  }

  setState(name: string, value: string): void {
    if (this.state(name) !== value) this.#statements.setState.run(name, value);
  }

  /** It also survives the loss of the volume's cache. */
  setStateDurably(name: string, value: string): void {
    if (this.state(name) === value) return;
    this.#connection.exec("PRAGMA synchronous = FULL");
    try {
      this.#statements.setState.run(name, value);
    } finally {
      this.#connection.exec("PRAGMA synchronous = NORMAL");
    }
  }

  close(): void {
    this.#connection.close();
  }

  #placesOf(root: string): FilePath[] {
    return this.pathsBelow({ root, path: "" }).map((path) => ({ root, path }));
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
