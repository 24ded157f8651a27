/**
 * The guard at an application's path once its database is replicated: a directory with a text file,
 * so that `cp` and every program without the preload fail. Below format level 15 it is that text
 * file alone, on which SQLite fails with `SQLITE_NOTADB`.
 */

import * as fs from "node:fs";
import { basename, dirname, join } from "node:path";
import { canonicalPath } from "../../../runtime/node/canonical-path.ts";
import { syncDirectoryNow, syncFileNow } from "../../../runtime/node/sync-path.ts";
import { hasCode, systemError } from "../../../runtime/node/system-error.ts";
import { isMountPoint } from "../../../runtime/node/volume.ts";
import {
  attributesOf,
  type FileAttributes,
  PERMISSION_BITS,
  PRIVATE_MODE,
  setAccess,
} from "./file-attributes.ts";

/** 0.10.0 does not recognize a guard directory. */
export const GUARD_DIRECTORY_LEVEL = 15;

/** The name in the directory, the first line and the fields are a format. */
const TEXT_NAME = "README";
const FIRST_LINE = "This is not a database: nornic-replication replicates the one that was here.\n";
const BYTES_MAX = 16 * 1024;
/** The size of a SQLite file is a multiple of this. */
const PAGE_BYTES_MIN = 512;
const JOURNALS = ["-wal", "-journal"];
const OWNER_READS = 0o400;
const OWNER_ALL = 0o700;
const ALL_READ = 0o444;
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

interface FoundGuard {
  readonly kind: "guard";
  readonly guard: Guard;
  /** `staged`: the directory is beside the path, between two renames. */
  readonly form: "file" | "directory" | "staged";
  /** What `cp` or `mv` has put into the directory, although it was meant to replace the database. */
  readonly strays: readonly string[];
}

export type PathContent =
  /** Also a file of 0 bytes, which any open creates, and an empty directory. */
  | { readonly kind: "nothing" }
  | FoundGuard
  /** `stamp` changes with every write. */
  | { readonly kind: "file"; readonly stamp: string };

/** No rename exchanges a file and a directory, so the guard has this name while the path is vacant. */
const stagedOf = (file: string): string => `${file}.guard`;

/** Reads no database, because closing a descriptor would release this process's locks on it. */
export function examinePath(file: string): PathContent {
  const found = examine(file);
  if (found.kind !== "nothing") return found;
  const staged = examine(stagedOf(canonicalPath(file)));
  if (staged.kind === "guard" && staged.form === "directory") return { ...staged, form: "staged" };
  // Another process may have completed its rename.
  return examine(file);
}

function examine(file: string): PathContent {
  const stats = statOf(file);
  if (stats === undefined) return { kind: "nothing" };
  const isDirectory = stats.isDirectory();
  try {
    // An application may give its database a mode such as 0600, which closes a directory.
    if (isDirectory && (stats.mode & OWNER_ALL) !== OWNER_ALL && hasText(file))
      setAccess(file, directoryMode(stats.mode), undefined);
    const guard = readGuard(file, stats);
    const names = isDirectory ? fs.readdirSync(file) : [];
    if (guard !== undefined) {
      const others = names.filter((name) => name !== TEXT_NAME && !name.startsWith("."));
      const strays = others.map((name) => join(file, name));
      return { kind: "guard", guard, form: isDirectory ? "directory" : "file", strays };
    }
    if ((isDirectory ? names.length : stats.size) === 0) return { kind: "nothing" };
  } catch (error) {
    if (!hasCode(error, "ENOENT") && !hasCode(error, "EISDIR")) throw error;
    // Another process is converting the guard.
    return examine(file);
  }
  const journals = JOURNALS.map((suffix) => statOf(canonicalPath(file) + suffix));
  const parts = [stats, ...journals].map((one) => one?.size && [one.ino, one.size, one.mtimeMs]);
  return { kind: "file", stamp: parts.map((part) => part || "").join() };
}

const hasText = (directory: string): boolean => fs.readdirSync(directory).includes(TEXT_NAME);

export function readGuard(file: string, stats: fs.Stats): Guard | undefined {
  const text = stats.isDirectory() ? join(file, TEXT_NAME) : file;
  const found = text === file ? stats : statOf(text);
  const mayBeGuard = found?.isFile() && found.size <= BYTES_MAX && found.size % PAGE_BYTES_MIN > 0;
  return mayBeGuard ? parseGuard(fs.readFileSync(text, "utf8")) : undefined;
}

/**
 * GF-1: puts a guard file at the path, or renews the guard that is there. It keeps any other file,
 * with its journal, under a new name. Each step leaves either that file complete at the path, or
 * the guard.
 * @returns the guard that was written
 */
export function placeGuard(path: string, given: Guard): Guard {
  const file = canonicalPath(path);
  checkNotMounted(file);
  fs.mkdirSync(dirname(file), { recursive: true });
  const found = examinePath(file);
  const { kind } = found;
  if (kind === "guard" && found.form === "staged") encloseGuard(file);
  if (kind === "nothing" && statOf(file)?.isDirectory()) fs.rmdirSync(file);
  const replaced = statOf(textFileOf(file));
  const modeHere = (replaced?.mode ?? PRIVATE_MODE) & PERMISSION_BITS;
  const guard = { ...given };
  if (kind === "file")
    Object.assign(guard, { attributes: attributesOf(file), original: keep(file) });
  else if (kind === "nothing") guard.attributes ??= { mode: modeHere, isWal: false };
  const mode = (kind === "nothing" && guard.attributes?.mode) || modeHere;
  // Members that share the path may convert the guard at any moment, so the target is chosen last.
  writeText(file, guard, { mode, owner: replaced }, () => textFileOf(file));
  removeKeptJournals(file, guard);
  syncDirectoryNow(dirname(file));
  return guard;
}

/** GF-4: turns a guard file into a guard directory. After each step, `examinePath` finds a guard. */
export function encloseGuard(path: string): void {
  const file = canonicalPath(path);
  const staged = stagedOf(file);
  const found = examinePath(file);
  if (found.kind !== "guard") return;
  try {
    if (found.form === "file") {
      checkNotMounted(file);
      const owner = fs.statSync(file);
      const mode = owner.mode & PERMISSION_BITS;
      fs.mkdirSync(staged, { recursive: true, mode: OWNER_ALL });
      writeText(file, found.guard, { mode, owner }, () => join(staged, TEXT_NAME));
      setAccess(staged, directoryMode(mode), owner);
      syncDirectoryNow(staged);
    }
    if (found.form !== "directory") {
      if (statOf(file)?.isFile()) fs.rmSync(file, { force: true });
      fs.renameSync(staged, file);
      syncDirectoryNow(dirname(file));
    }
  } catch (error) {
    // A member that shares the path was faster.
    const now = examinePath(file);
    if (now.kind !== "guard" || now.form === "file") throw error;
    if (now.form === "staged" && found.form === "staged") throw error;
    if (now.form === "staged") encloseGuard(file);
  }
  removeStaged(file);
}

/** GF-4: renames a plain file over the guard. After each step, the path has one of the two. */
export function replaceGuardBy(file: string, plain: string): void {
  if (statOf(file)?.isDirectory()) {
    removeStaged(file);
    fs.renameSync(file, stagedOf(file));
  }
  fs.renameSync(plain, file);
  syncDirectoryNow(dirname(file));
  removeStaged(file);
}

/** It deletes no directory with other content. */
function removeStaged(file: string): void {
  const found = examine(stagedOf(file));
  const isGuard = found.kind === "guard" && found.form === "directory" && found.strays.length === 0;
  if (isGuard || found.kind === "nothing")
    fs.rmSync(stagedOf(file), { recursive: true, force: true });
}

function textFileOf(file: string): string {
  return statOf(file)?.isDirectory() ? join(file, TEXT_NAME) : file;
}

/** A user who may read the file may enter the directory. */
function directoryMode(mode: number): number {
  return (mode & PERMISSION_BITS) | ((mode & ALL_READ) >> 2) | OWNER_ALL;
}

function writeText(
  file: string,
  guard: Guard,
  { mode, owner }: { readonly mode: number; readonly owner: fs.Stats | undefined },
  target: () => string,
): void {
  const temporary = `${file}.guard-${process.pid}`;
  try {
    fs.writeFileSync(temporary, textOf(guard), { flush: true, mode: PRIVATE_MODE });
    setAccess(temporary, mode | OWNER_READS, owner);
    syncDirectoryNow(dirname(file));
    fs.renameSync(temporary, target());
  } finally {
    fs.rmSync(temporary, { force: true });
  }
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

/** The attributes that the plain file gets back. They allow no access that the guard denies. */
export function plainAttributes(path: string): FileAttributes {
  const file = canonicalPath(path);
  const found = examinePath(file);
  const { attributes, original }: Partial<Guard> = found.kind === "guard" ? found.guard : {};
  const kept = `${dirname(file)}/${original}`;
  const ofOriginal = original !== undefined && fs.existsSync(kept) ? attributesOf(kept) : undefined;
  const { mode = PRIVATE_MODE, isWal = false } = attributes ?? ofOriginal ?? {};
  const allowed = [file, textFileOf(file)].map((one) => statOf(one)?.mode ?? mode);
  return { mode: allowed.reduce((both, one) => both & one, mode), isWal };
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

While this guard exists, an empty data directory does not start a new database.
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
