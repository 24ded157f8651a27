/**
 * The file at an application's path once its database is replicated. It is plain text, so that every
 * program without the preload fails with `SQLITE_NOTADB`, including SQLite's backup.
 */

import * as fs from "node:fs";
import { basename, dirname } from "node:path";
import { canonicalPath } from "../../../runtime/node/canonical-path.js";
import { syncDirectoryNow, syncFileNow } from "../../../runtime/node/sync-path.js";
import { hasCode, systemError } from "../../../runtime/node/system-error.js";
import { isMountPoint } from "../../../runtime/node/volume.js";
import {
  attributesOf,
  type FileAttributes,
  PERMISSION_BITS,
  PRIVATE_MODE,
  setAccess,
} from "./file-attributes.js";

/** The first line and the fields are a format. */
const FIRST_LINE = "This is not a database: nornic-replication replicates the one that was here.\n";
const BYTES_MAX = 16 * 1024;
/** The size of a SQLite file is a multiple of this. */
const PAGE_BYTES_MIN = 512;
const JOURNALS = ["-wal", "-journal"];
const OWNER_READS = 0o400;
const STICKY = 0o1000;

export interface Guard {
  /** The id of the database; undefined if the node did not know it yet. */
  readonly history: string | undefined;
  readonly dataDir: string;
  /** The name under which the file that was here is kept. */
  readonly original?: string | undefined;
  /** Those of the plain file. Release 0.8.0 did not record them. */
  readonly attributes?: FileAttributes | undefined;
}

export type PathContent =
  /** Also a file of 0 bytes, which any open creates. */
  | { readonly kind: "nothing" }
  | { readonly kind: "guard"; readonly guard: Guard }
  /** `stamp` changes with every write. */
  | { readonly kind: "file"; readonly stamp: string };

/** Reads no database, because closing a descriptor would release this process's locks on it. */
export function examinePath(file: string): PathContent {
  const stats = statOf(file);
  if (stats === undefined || stats.size === 0) return { kind: "nothing" };
  const guard = readGuard(file, stats);
  if (guard !== undefined) return { kind: "guard", guard };
  const journals = JOURNALS.map((suffix) => statOf(canonicalPath(file) + suffix));
  const parts = [stats, ...journals].map((one) => one?.size && [one.ino, one.size, one.mtimeMs]);
  return { kind: "file", stamp: parts.map((part) => part || "").join() };
}

export function readGuard(file: string, stats: fs.Stats): Guard | undefined {
  const mayBeGuard = stats.isFile() && stats.size <= BYTES_MAX && stats.size % PAGE_BYTES_MIN > 0;
  return mayBeGuard ? parseGuard(fs.readFileSync(file, "utf8")) : undefined;
}

/**
 * GF-1: puts a guard file at the path, and keeps a file that is there, with its journal, under a new
 * name. Each step leaves either that file complete at the path, or the guard file.
 * @returns the guard that was written
 */
export function placeGuard(path: string, given: Guard): Guard {
  const file = canonicalPath(path);
  checkNotMounted(file);
  fs.mkdirSync(dirname(file), { recursive: true });
  const { kind } = examinePath(file);
  const replaced = statOf(file);
  const modeHere = (replaced?.mode ?? PRIVATE_MODE) & PERMISSION_BITS;
  const guard = { ...given };
  if (kind === "file")
    Object.assign(guard, { attributes: attributesOf(file), original: keep(file) });
  else if (kind === "nothing") guard.attributes ??= { mode: modeHere, isWal: false };
  const mode = (kind === "nothing" && guard.attributes?.mode) || modeHere;
  const temporary = `${file}.guard-${process.pid}`;
  try {
    fs.writeFileSync(temporary, textOf(guard), { flush: true, mode: PRIVATE_MODE });
    setAccess(temporary, mode | OWNER_READS, replaced);
    syncDirectoryNow(dirname(file));
    fs.renameSync(temporary, file);
  } finally {
    fs.rmSync(temporary, { force: true });
  }
  removeKeptJournals(file, guard);
  syncDirectoryNow(dirname(file));
  return guard;
}

/** Completes `placeGuard`: with the original's WAL file beside it, SQLite could open a guard file. */
export function removeKeptJournals(path: string, { original }: Guard): void {
  if (original === undefined) return;
  const file = canonicalPath(path);
  for (const suffix of JOURNALS) {
    const [left, kept] = [file, `${dirname(file)}/${original}`].map((one) => statOf(one + suffix));
    if (left !== undefined && left.size === kept?.size) fs.rmSync(file + suffix);
  }
  if (!fs.existsSync(`${file}-wal`)) fs.rmSync(`${file}-shm`, { force: true });
}

/** @throws the reason why `placeGuard` would fail */
export function checkGuardable(path: string): void {
  const file = canonicalPath(path);
  checkNotMounted(file);
  fs.rmdirSync(fs.mkdtempSync(`${file}.original-journal`));
  const directory = fs.statSync(dirname(file));
  const mayRename = [0, directory.uid, statOf(file)?.uid].includes(process.geteuid?.() ?? 0);
  if (directory.mode & STICKY && !mayRename)
    throw systemError("EPERM", "another user owns it, and its directory has the sticky bit");
}

/**
 * A container can mount a single file, which no rename replaces.
 * @throws Error with code `EBUSY`
 */
export function checkNotMounted(path: string): void {
  if (isMountPoint(canonicalPath(path))) throw systemError("EBUSY", "it is a mount point");
}

/** The attributes that the plain file gets back. They allow no access that the guard file denies. */
export function plainAttributes(path: string): FileAttributes {
  const file = canonicalPath(path);
  const found = examinePath(file);
  const { attributes, original }: Partial<Guard> = found.kind === "guard" ? found.guard : {};
  const kept = `${dirname(file)}/${original}`;
  const ofOriginal = original !== undefined && fs.existsSync(kept) ? attributesOf(kept) : undefined;
  const { mode = PRIVATE_MODE, isWal = false } = attributes ?? ofOriginal ?? {};
  return { mode: mode & (statOf(file)?.mode ?? mode), isWal };
}

/** @returns the new name */
function keep(file: string): string {
  const suffixes = [...JOURNALS.filter((suffix) => fs.existsSync(file + suffix)), ""];
  for (let number = 1; ; number += 1) {
    const kept = `${file}.original${number > 1 ? `.${number}` : ""}`;
    // An interrupted attempt has left links to the same files.
    const isLinked = (suffix: string): boolean =>
      statOf(kept + suffix)?.ino === statOf(file + suffix)?.ino;
    const isTaken = (suffix: string): boolean => fs.existsSync(kept + suffix) && !isLinked(suffix);
    if (["", ...JOURNALS].some(isTaken)) continue;
    for (const suffix of suffixes) if (!isLinked(suffix)) linkOrCopy(file + suffix, kept + suffix);
    return basename(kept);
  }
}

function linkOrCopy(from: string, to: string): void {
  try {
    fs.linkSync(from, to);
  } catch (error) {
    if (hasCode(error, "EEXIST")) throw error;
    fs.copyFileSync(from, to, fs.constants.COPYFILE_EXCL | fs.constants.COPYFILE_FICLONE);
    syncFileNow(to);
  }
}

function textOf({ history, dataDir, original, attributes }: Guard): string {
  const plain = attributes && {
    permissions: attributes.mode.toString(8),
    "journal mode": attributes.isWal ? "wal" : "delete",
  };
  const fields = Object.entries({ history, "data directory": dataDir, original, ...plain })
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name}: ${JSON.stringify(value)}\n`);
  const text = `${FIRST_LINE}
${fields.join("")}
To run a program on the database:  nornic-replication run --once -- COMMAND
For a plain copy:                  nornicctl sqlite export FILE
To replace its content:            nornicctl sqlite import FILE
To put it back here, for good:     nornicctl sqlite leave

While this file exists, an empty data directory does not start a new database.
`;
  return Buffer.byteLength(text) % PAGE_BYTES_MIN > 0 ? text : `${text}\n`;
}

function parseGuard(text: string): Guard | undefined {
  if (!text.startsWith(FIRST_LINE)) return undefined;
  const field = (name: string): string | undefined => {
    const value = new RegExp(`^${name}: ("(?:[^"\\\\]|\\\\["\\\\nrt])*")$`, "m").exec(text)?.[1];
    return value && JSON.parse(value);
  };
  const [history, dataDir = "", original] = ["history", "data directory", "original"].map(field);
  const mode = Number.parseInt(field("permissions") ?? "", 8);
  const isWal = field("journal mode") === "wal";
  return { history, dataDir, original, attributes: mode >= 0 ? { mode, isWal } : undefined };
}

function statOf(file: string): fs.Stats | undefined {
  try {
    return fs.statSync(file, { throwIfNoEntry: false });
  } catch (error) {
    if (hasCode(error, "ENOTDIR") || hasCode(error, "ENAMETOOLONG")) return undefined;
    throw error;
  }
}
