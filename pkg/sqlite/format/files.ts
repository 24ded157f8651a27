/**
 * The log entries that carry an application's files. Such an entry is not a write of the database:
 * it passes the write lock, has the same effect at any index, and may be repeated.
 */

import { isSafeCount } from "../../base/index.js";

export const FILES_LEVEL = 13;
export const FILE_CHUNK_BYTES = 256 * 1024;
/** SHA-256 in base64url. */
const HASH_CHARS = 43;
const KINDS = ["file", "database", "directory", "link"] as const;

export interface FileContent {
  /** `database` is a consistent copy of another SQLite file. */
  readonly kind: (typeof KINDS)[number];
  readonly mode: number;
  readonly mtimeMs: number;
  readonly size: number;
  /** The concatenated hashes of its chunks, or the target of a link. */
  readonly data: string;
}

export interface FilePath {
  /** The listed path, as the setting spells it. */
  readonly root: string;
  /** Below the root, with `/` between its names; empty for the root itself. */
  readonly path: string;
}

export interface FileChange extends FilePath {
  /** The change takes effect only if the path's last change has this index, or 0 if it has none. */
  readonly base: number;
  /** Null deletes the file. */
  readonly content: FileContent | null;
}

export interface FilesEntry {
  /** A random id of the sender. No sender writes in two histories, so it identifies one. */
  readonly source: string;
  /** The hash and the size of each chunk that follows the command's JSON. */
  readonly chunks: readonly (readonly [hash: string, size: number])[];
  readonly changes: readonly FileChange[];
  /** The roots whose first files all present members have supplied. */
  readonly seeded?: readonly string[];
  /** Deletes the chunks that no file uses. */
  readonly sweeps?: boolean;
}

/** The state of the replica's files, in its metadata. */
export interface FileTotals {
  /** Of the last entry that has changed a file or a root. */
  readonly index: number;
  readonly roots: readonly string[];
  /** Of the files and links. */
  readonly count: number;
  readonly bytes: number;
  /** The deleted paths that are still recorded, and the last deletion that no longer is. */
  readonly deletions: number;
  readonly prunedIndex: number;
}

export const NO_FILES: FileTotals = {
  index: 0,
  roots: [],
  count: 0,
  bytes: 0,
  deletions: 0,
  prunedIndex: 0,
};

export function chunksOf(content: FileContent | null | undefined): string[] {
  if (content?.kind !== "file" && content?.kind !== "database") return [];
  return Array.from({ length: Math.ceil(content.data.length / HASH_CHARS) }, (_, at) =>
    content.data.slice(at * HASH_CHARS, (at + 1) * HASH_CHARS),
  );
}

export function isFilesEntry(given: unknown): given is FilesEntry {
  const { source, chunks, changes, seeded = [] } = Object(given);
  const isText = (value: unknown): boolean => typeof value === "string";
  return (
    isText(source) &&
    isListOf(seeded, isText) &&
    isListOf(chunks, (one) => Array.isArray(one) && isText(one[0]) && isSafeCount(one[1])) &&
    isListOf(changes, isChange)
  );
}

function isListOf(list: unknown, isItem: (item: unknown) => boolean): boolean {
  return Array.isArray(list) && list.every(isItem);
}

function isChange(given: unknown): boolean {
  const { root, path, base, content } = Object(given);
  if (typeof root !== "string" || !isRelativePath(path) || !isSafeCount(base)) return false;
  const { kind, mode, mtimeMs, size, data } = Object(content);
  return (
    content === null ||
    (KINDS.includes(kind) &&
      [mode, size].every(isSafeCount) &&
      Number.isSafeInteger(mtimeMs) &&
      typeof data === "string")
  );
}

/** Whether the path stays below its root. */
export function isRelativePath(path: unknown): boolean {
  if (typeof path !== "string" || path.includes("\0")) return false;
  return path === "" || path.split("/").every((name) => !["", ".", ".."].includes(name));
}
