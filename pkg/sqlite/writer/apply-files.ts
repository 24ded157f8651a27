import type { Connection, Statement } from "../file/connection.ts";
import {
  CorruptFiles,
  CUT_TABLES,
  createFileTables,
  dropFileTables,
  fileTablesOf,
  type LoggedFile,
  LoggedFiles,
  lazyStatements,
} from "../file/file-tables.ts";
import type { Metadata } from "../file/metadata.ts";
import {
  CHECKSUMS_LEVEL,
  CUTS_LEVEL,
  chunksOf,
  type FileChange,
  type FileContent,
  type FilePath,
  type FilesEntry,
  type FileTotals,
  isChange,
  isRegular,
  NO_FILES,
  nameOf,
} from "../format/files.ts";
import { bytesFrom, FileContents } from "./file-contents.ts";

/** These limits decide the content of the tables, so they are formats. */
const DELETIONS_KEPT = 20_000;
const SOURCES_KEPT = 10_000;

const WRITES = {
  put: "REPLACE INTO _nornic_files VALUES (?, ?, ?, ?, ?)",
  keys: "SELECT root, path FROM _nornic_files ORDER BY log_index, root, path",
  take: "DELETE FROM _nornic_files WHERE root = ? AND path = ? RETURNING log_index, source, content",
  prune: `DELETE FROM _nornic_files WHERE (root, path) IN (SELECT root, path FROM _nornic_files
    WHERE content IS NULL ORDER BY log_index, root, path LIMIT ?) RETURNING log_index`,
  updateSource: "UPDATE _nornic_file_sources SET log_index = ? WHERE source = ?",
  addSource: "INSERT INTO _nornic_file_sources VALUES (?, ?)",
  pruneSources: `DELETE FROM _nornic_file_sources WHERE source IN (SELECT source
    FROM _nornic_file_sources ORDER BY log_index DESC LIMIT -1 OFFSET ${SOURCES_KEPT})`,
  addPart: "REPLACE INTO _nornic_file_parts VALUES (?, ?, ?)",
  part: "SELECT changes, bytes FROM _nornic_file_parts WHERE number = ?",
  dropParts: "DELETE FROM _nornic_file_parts WHERE number >= 0",
} as const;

type Take = (length: number) => Buffer;
type Version = Pick<LoggedFile, "source" | "index">;

/** Applies the entries of an application's files, in the open transaction. */
export class FileWriter {
  readonly #connection: Connection;
  readonly #metadata: Metadata;
  readonly #files: LoggedFiles;
  readonly #contents: FileContents;
  readonly #statement: (name: keyof typeof WRITES) => Statement;

  constructor(connection: Connection, metadata: Metadata) {
    this.#connection = connection;
    this.#metadata = metadata;
    this.#files = new LoggedFiles(connection, true);
    this.#contents = new FileContents(connection, this.#files);
    this.#statement = lazyStatements(connection, WRITES);
  }

  /** Whether the next entry creates tables. */
  get changesSchema(): boolean {
    const { files, level } = this.#metadata;
    return files === undefined || (level >= CUTS_LEVEL && !this.#hasNames);
  }

  /**
   * @returns the index at which each change has taken effect, or 0 if it was refused. The last entry
   *   of a cut has one result for all of its changes, and the others none.
   */
  apply(entry: FilesEntry, bytes: Buffer = Buffer.alloc(0), index: number): number[] {
    const { source, chunks, changes, cut, seeded, sweeps = false } = entry;
    // An export copies free pages too, and must not contain a deleted file.
    this.#connection.exec("PRAGMA main.secure_delete = ON");
    try {
      if (this.changesSchema) this.#createTables();
      const take = bytesFrom(bytes);
      this.#contents.addChunks(chunks, take);
      const results =
        cut && this.#hasNames
          ? this.#applyCut(cut, changes, take(bytes.length), { source, index })
          : changes.map((one) => this.#applyAlone(one, take, { source, index }));
      this.#contents.dropUnused(sweeps);
      if (results.includes(index) || seeded) this.#finish(entry, index);
      return results;
    } finally {
      this.#connection.exec("PRAGMA main.secure_delete = OFF");
    }
  }

  get #totals(): FileTotals {
    return this.#metadata.files ?? NO_FILES;
  }

  get #hasNames(): boolean {
    return this.#totals.lastId !== undefined;
  }

  #update(changes: Partial<FileTotals>): void {
    this.#metadata.files = { ...this.#totals, ...changes };
  }

  /** At level 14, each row gets its name. Where two roots have held one file, the newer row stays. */
  #createTables(): void {
    if (this.#metadata.files === undefined) {
      dropFileTables(this.#connection);
      createFileTables(this.#connection, fileTablesOf(NO_FILES));
      this.#update({});
    }
    if (this.#metadata.level < CUTS_LEVEL) return;
    createFileTables(this.#connection, CUT_TABLES);
    this.#update({ lastId: 0 });
    for (const { root, path } of this.#statement("keys").all() as FilePath[]) {
      const row = this.#statement("take").raw().get(root, path) as unknown[];
      const older = this.#files.get({ root, path });
      this.#contents.replace(older?.content, undefined);
      if (older !== undefined) this.#count(older.content, -1);
      this.#statement("put").run("", nameOf({ root, path }), ...row);
    }
  }

  #applyAlone(change: FileChange, take: Take, version: Version): number {
    const before = this.#files.get(change);
    if ((before?.index ?? 0) !== change.base) {
      const isRepeated =
        before?.source === version.source &&
        JSON.stringify(before.content ?? null) === JSON.stringify(change.content);
      return isRepeated ? before.index : 0;
    }
    if (change.patch || !this.#hasChunks(change)) return 0;
    this.#put(change, take, version);
    return version.index;
  }

  #applyCut(
    { number, part, isLast }: NonNullable<FilesEntry["cut"]>,
    changes: readonly FileChange[],
    bytes: Buffer,
    version: Version,
  ): number[] {
    const { source } = version;
    const last = this.#totals.cut?.source === source ? this.#totals.cut : undefined;
    if (last !== undefined && last.number > number) return [0];
    if (last?.number === number && last.index !== undefined) return [last.index];
    if (last?.number !== number) this.#statement("dropParts").run();
    if (!isLast) {
      this.#statement("addPart").run(part, JSON.stringify(changes), bytes);
      this.#update({ cut: { source, number } });
      return [];
    }
    const partAt = (at: number): readonly [readonly FileChange[], Buffer] | undefined => {
      if (at === part) return [changes, bytes];
      const row = this.#statement("part").raw().get(at) as [string, Buffer] | undefined;
      return row && [parseChanges(row[0]), row[1]];
    };
    const fits = (one: FileChange): boolean =>
      (this.#files.get(one)?.index ?? 0) === one.base && this.#hasChunks(one);
    let isValid = true;
    for (let at = 0; isValid && at <= part; at += 1) isValid = partAt(at)?.[0].every(fits) === true;
    for (let at = 0; isValid && at <= part; at += 1) {
      const [ofPart = [], payload = bytes] = partAt(at) ?? [];
      const take = bytesFrom(payload);
      for (const one of ofPart) this.#put(one, take, version);
    }
    if (part > 0) this.#statement("dropParts").run();
    const index = isValid ? version.index : 0;
    this.#update({ cut: { source, number, index } });
    return [index];
  }

  #hasChunks({ content, patch }: FileChange): boolean {
    const hashes = patch ? patch.chunks.map(([, hash]) => hash) : chunksOf(content);
    return hashes.every((hash) => this.#files.hasChunk(hash));
  }

  #put(change: FileChange, take: Take, { source, index }: Version): void {
    const before = this.#files.get(change);
    let content = change.content ?? undefined;
    if (change.patch && content) {
      const patched = { ...content, pieces: before?.content?.pieces ?? this.#split(before, index) };
      const patching = {
        name: nameOf(change),
        before: before?.content,
        content: patched,
        patch: change.patch,
        index,
        hasChecksums: this.#metadata.level >= CHECKSUMS_LEVEL,
      };
      this.#contents.patch(patching, take);
      content = patched;
    } else this.#contents.replace(before?.content, content);
    const key = this.#hasNames ? ["", nameOf(change)] : [change.root, change.path];
    this.#statement("put").run(...key, index, source, content ? JSON.stringify(content) : null);
    if (before !== undefined) this.#count(before.content, -1);
    this.#count(content, 1);
  }

  #split(before: LoggedFile | undefined, index: number): NonNullable<FileContent["pieces"]> {
    const id = (this.#totals.lastId ?? 0) + 1;
    const pieces = { id, baseIndex: before && isRegular(before.content) ? before.index : index };
    this.#update({ lastId: id });
    this.#contents.split(before?.content, pieces);
    return pieces;
  }

  #count(content: FileContent | undefined, sign: 1 | -1): void {
    const { count, bytes, deletions } = this.#totals;
    this.#update({
      count: count + (content === undefined || content.kind === "directory" ? 0 : sign),
      bytes: bytes + sign * (content?.size ?? 0),
      deletions: deletions + (content === undefined ? sign : 0),
    });
  }

  #finish({ source, seeded = [] }: FilesEntry, index: number): void {
    if (this.#statement("updateSource").run(index, source).changes === 0) {
      this.#statement("addSource").run(source, index);
      this.#statement("pruneSources").run();
    }
    const { roots, deletions, prunedIndex } = this.#totals;
    const excess = deletions - DELETIONS_KEPT;
    // Pruning reads the whole table, so it takes half of the deletions at once.
    const count = excess + DELETIONS_KEPT / 2;
    const pruned = excess > 0 ? (this.#statement("prune").pluck().all(count) as number[]) : [];
    this.#update({
      index,
      roots: [...new Set([...roots, ...seeded])],
      deletions: deletions - pruned.length,
      prunedIndex: pruned.reduce((a, b) => Math.max(a, b), prunedIndex),
    });
  }
}

function parseChanges(json: string): FileChange[] {
  try {
    const changes: FileChange[] = JSON.parse(json);
    if (changes.every(isChange)) return changes;
  } catch {
    // The entry was valid, so any other text is corrupt.
  }
  throw new CorruptFiles("a stored part of a cut is malformed");
}
