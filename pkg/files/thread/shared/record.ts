/** What this member last wrote or published, by which it tells a local change from an old version. */

import { rmSync } from "node:fs";
import { systemClock } from "../../../runtime/node/time.ts";
import { sqliteCodeOf } from "../../../sqlite/errors.ts";
import { type Connection, connect, type Statement } from "../../../sqlite/file/connection.ts";
import type { LoggedFile } from "../../../sqlite/file/file-tables.ts";
import type { FileContent, FilePath } from "../../../sqlite/format/files.ts";
import type { Stamp } from "../../disk/read-disk.ts";
import { FILE_LIMITS } from "../../limits.ts";

/** The disk had this version of the log. */
export interface RecordedVersion extends LoggedFile {
  readonly state: "written";
  /** The text of the file's stamp, if an equal one proves that the content is unchanged. */
  readonly stamp: string | undefined;
  readonly inode: number | undefined;
}

/**
 * - `overwriting`: the file is being changed in place, so it is between two versions.
 * - `corrupt`: it differs from its digest, although it has this stamp.
 *
 * Both have an index below that of their version, so that neither counts as an edit of that version.
 */
export type RecordedFile =
  | RecordedVersion
  | (Pick<LoggedFile, "index" | "source"> &
      (
        | {
            readonly state: "overwriting";
            /** See `patchStates`. */
            readonly states: readonly number[];
            /** What the file has until its size is set. */
            readonly former: FileContent | undefined;
          }
        | { readonly state: "corrupt"; readonly stamp: string | undefined }
      ));

/** A row of the record, as every release writes it. */
interface StoredFile extends LoggedFile {
  /** Empty if it proves nothing. */
  readonly stamp: string;
  readonly inode?: number | undefined;
  readonly states?: readonly number[];
  readonly former?: FileContent | undefined;
}

/** The stored content of a file that has no version. */
const NO_VERSION: FileContent = { kind: "file", mode: 0, mtimeMs: 0, size: 0, data: "patching" };

function decode(stored: StoredFile): RecordedFile {
  const { index, source, content, inode, states, former } = stored;
  const stamp = stored.stamp || undefined;
  if (content?.kind !== NO_VERSION.kind || content.data !== NO_VERSION.data)
    return { state: "written", index, source, content, stamp, inode };
  return states === undefined
    ? { state: "corrupt", index, source, stamp }
    : { state: "overwriting", index, source, states, former };
}

function encode(file: RecordedFile): StoredFile {
  const { state, ...fields } = file;
  const stamp = file.state === "overwriting" ? "" : (file.stamp ?? "");
  return { ...fields, stamp, content: file.state === "written" ? file.content : NO_VERSION };
}

/** Whether a further change could have left the stamp as it is. @param readMs - when the reading began */
export function isRacy({ changedMs }: Stamp, readMs: number): boolean {
  const { racyMs } = FILE_LIMITS;
  return changedMs > readMs - racyMs && changedMs < systemClock.wallMs() + racyMs;
}

/** @param needsRecheck - the stamp does not stand for the content, so the next scan reads the file */
export function writtenAs(
  { index, source, content }: LoggedFile,
  { text, inode }: Stamp,
  { needsRecheck }: { readonly needsRecheck: boolean },
): RecordedVersion {
  return {
    state: "written",
    index,
    source,
    content,
    stamp: needsRecheck ? undefined : text,
    inode,
  };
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
    return json === undefined ? undefined : decode(JSON.parse(json));
  }

  /** @returns undefined also if the file is between two versions, or corrupt */
  versionAt(at: FilePath): RecordedVersion | undefined {
    const file = this.get(at);
    return file?.state === "written" ? file : undefined;
  }

  /** FS-1: call before the first byte of a file is changed in place. */
  markOverwriting(
    at: FilePath,
    { index, source }: LoggedFile,
    states: readonly number[],
    former: FileContent | undefined,
  ): void {
    this.set(at, { state: "overwriting", index: index - 1, source, states, former });
  }

  markCorrupt(at: FilePath, { index, source, stamp }: RecordedVersion): void {
    this.set(at, { state: "corrupt", index: index - 1, source, stamp });
  }

  pathsBelow({ root, path }: FilePath): string[] {
    const { all, below } = this.#statements;
    return (path === "" ? all.all(root) : below.all(root, `${path}/`, `${path}0`)) as string[];
  }

  set({ root, path }: FilePath, file: RecordedFile | undefined): void {
    if (file === undefined) this.#statements.forget.run(root, path);
    else this.#statements.set.run(root, path, JSON.stringify(encode(file)));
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
