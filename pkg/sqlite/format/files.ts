/**
 * The log entries that carry an application's files. Such an entry is not a write of the database:
 * it passes the write lock, has the same effect at any index, and may be repeated.
 */

import { posix } from "node:path";
import { isSafeCount } from "../../base/index.ts";

export const FILES_LEVEL = 13;
/** Cuts, patches, and names in place of roots and paths. */
export const CUTS_LEVEL = 14;
/** Each changed block has a checksum, and replicas compare all internal tables. */
export const CHECKSUMS_LEVEL = 15;
export const FILE_CHUNK_BYTES = 256 * 1024;
export const FILE_BLOCK_BYTES = 4096;
/** SHA-256 in base64url. */
const HASH_CHARS = 43;
const KINDS = ["file", "database", "directory", "link"] as const;

export interface FileContent {
  /** Below level 14, `database` is a SQLite file that must have no side file. */
  readonly kind: (typeof KINDS)[number];
  readonly mode: number;
  readonly mtimeMs: number;
  readonly size: number;
  /** The concatenated hashes of its chunks, or the target of a link. */
  readonly data: string;
  /** Identifies the content of a patched file, whose `data` is empty. */
  readonly digest?: string;
  /** The replica's rows of a patched file. Every version from `baseIndex` on differs only by newer rows. */
  readonly pieces?: { readonly id: number; readonly baseIndex: number };
}

/** The difference from the logged version. The ranges apply after the chunks. */
export interface FilePatch {
  readonly chunks: readonly (readonly [number: number, hash: string])[];
  /** Each lies within one block. Their bytes follow those of the entry's chunks. */
  readonly ranges: readonly (readonly [offset: number, length: number])[];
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
  /** Only in a cut, which may have several for one path. */
  readonly patch?: FilePatch;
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
  /** The changes of all parts take effect with the last one, or none does. */
  readonly cut?: { readonly number: number; readonly part: number; readonly isLast: boolean };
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
  /** The last id of a patched file. Present once the tables have the form of level 14. */
  readonly lastId?: number;
  /** The last cut that has begun, with its result once it has ended. */
  readonly cut?: { readonly source: string; readonly number: number; readonly index?: number };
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
  if (!isRegular(content)) return [];
  return Array.from({ length: Math.ceil(content.data.length / HASH_CHARS) }, (_, at) =>
    content.data.slice(at * HASH_CHARS, (at + 1) * HASH_CHARS),
  );
}

/** @returns undefined beyond the last chunk, and for a patched file */
export function chunkAt({ data }: FileContent, number: number): string | undefined {
  return data.slice(number * HASH_CHARS, (number + 1) * HASH_CHARS) || undefined;
}

export function isRegular(content: FileContent | null | undefined): content is FileContent {
  return content?.kind === "file" || content?.kind === "database";
}

/** From level 14 it identifies the file, so that a changed list keeps the newest version. */
export function nameOf({ root, path }: FilePath): string {
  return posix.join(root, path).replace(/(?<=.)\/$/, "");
}

/** @returns the path of `name` below `root`, or undefined if it is elsewhere */
export function pathBelow(root: string, name: string): string | undefined {
  const top = nameOf({ root, path: "" });
  const prefix = top === "." ? "" : top.replace(/\/?$/, "/");
  if (name === top) return "";
  const path = name.slice(prefix.length);
  return name.startsWith(prefix) && isRelativePath(path) ? path : undefined;
}

const isText = (value: unknown): boolean => typeof value === "string";

export function isFilesEntry(given: unknown): given is FilesEntry {
  const { source, chunks, changes, seeded = [], cut } = Object(given);
  return (
    isText(source) &&
    (cut === undefined || [cut?.number, cut?.part].every(isSafeCount)) &&
    isListOf(seeded, isText) &&
    isListOf(chunks, (one) => Array.isArray(one) && isText(one[0]) && isSafeCount(one[1])) &&
    isListOf(changes, isChange)
  );
}

function isListOf(list: unknown, isItem: (item: unknown) => boolean): boolean {
  return Array.isArray(list) && list.every(isItem);
}

export function isChange(given: unknown): boolean {
  const { root, path, base, content, patch } = Object(given);
  if (typeof root !== "string" || !isRelativePath(path) || !isSafeCount(base)) return false;
  const { kind, mode, mtimeMs, size, data, digest, pieces } = Object(content);
  if (pieces !== undefined || isText(digest) !== (patch !== undefined)) return false;
  if (patch !== undefined && (kind !== "file" || !isPatch(patch, size))) return false;
  return (
    content === null ||
    (KINDS.includes(kind) &&
      [mode, size].every(isSafeCount) &&
      Number.isSafeInteger(mtimeMs) &&
      typeof data === "string")
  );
}

function isPatch(given: unknown, size: number): boolean {
  const { chunks, ranges } = Object(given);
  const isPair = (one: unknown): one is [number, number] =>
    Array.isArray(one) && isSafeCount(one[0]);
  const isInBlock = ([offset, length]: [number, number]): boolean =>
    isSafeCount(length) && (offset % FILE_BLOCK_BYTES) + length <= FILE_BLOCK_BYTES;
  return (
    isListOf(chunks, (one) => isPair(one) && one[0] * FILE_CHUNK_BYTES < size && isText(one[1])) &&
    isListOf(ranges, (one) => isPair(one) && isInBlock(one) && one[0] + one[1] <= size)
  );
}

/** Whether the path stays below its root. */
function isRelativePath(path: unknown): boolean {
  if (typeof path !== "string" || path.includes("\0")) return false;
  return path === "" || path.split("/").every((name) => !["", ".", ".."].includes(name));
}
