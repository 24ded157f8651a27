/**
 * Content that the log lacks or has replaced. Each set is a directory with one entry for each listed
 * path, the layout in which a backup's files are restored too. Only an operator deletes a set.
 */

import {
  accessSync,
  constants,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmdirSync,
  rmSync,
} from "node:fs";
import path from "node:path";
import { syncDirectoryNow, syncFileNow } from "../../runtime/node/sync-path.ts";
import { codeOf } from "../../runtime/node/system-error.ts";
import { systemClock } from "../../runtime/node/time.ts";
import type { FileContent, FilePath } from "../../sqlite/format/files.ts";
import { statOf } from "./read-disk.ts";
import { sideFilesOf } from "./side-files.ts";
import { type ChunkSource, createParents, writeContent } from "./write-disk.ts";

/** The sets of versions that a publication has replaced, and of those that an operator has published. */
const REPLACED = "-replaced";
const PUBLISHED = "-published";
/** Files that are set aside within this time share a set. */
const SET_MS = 10_000;

export interface SetAsideFile extends FilePath {
  readonly file: string;
}

/** A listed path can be absolute or begin with `..`, so its name is escaped. */
export function rootIn(directory: string, root: string): string {
  const escaped = root.replace(/[%/]|^\.+$/g, (text) =>
    [...text].map((one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`).join(""),
  );
  return path.join(directory, escaped);
}

/** The files and links of a set or of a restored directory. */
export function filesIn(directory: string): SetAsideFile[] {
  const found: SetAsideFile[] = [];
  const visit = (root: string, relative: string, file: string): void => {
    const stats = statOf(file);
    if (stats?.isDirectory() === false) found.push({ root, path: relative, file });
    if (!stats?.isDirectory()) return;
    for (const name of readdirSync(file).sort())
      visit(root, path.posix.join(relative, name), path.join(file, name));
  };
  for (const name of readdirSync(directory).sort()) {
    const root = name.replace(/%(25|2E|2F)/g, (code) => decodeURIComponent(code));
    visit(root, "", path.join(directory, name));
  }
  return found;
}

export class SetAside {
  readonly directory: string;
  /** The files that this process has moved here. */
  movedCount = 0;
  readonly #current = new Map<string, { readonly name: string; readonly sinceMs: number }>();

  constructor(directory: string) {
    this.directory = directory;
  }

  sets(): string[] {
    return existsSync(this.directory) ? readdirSync(this.directory).sort() : [];
  }

  /** The sets whose content the log has never had. */
  unreviewedSets(): string[] {
    return this.sets().filter((name) => !isReviewed(name));
  }

  /** The file is not deleted, because a failover or a restore may drop its entry. */
  markPublished(set: string, at: SetAsideFile): void {
    const target = isReviewed(set) ? undefined : this.#freeTarget(set + PUBLISHED, at);
    if (target === undefined) return;
    if (statOf(at.file)) moveWithSideFiles(at.file, target);
    try {
      for (let one = path.dirname(at.file); one !== this.directory; one = path.dirname(one))
        rmdirSync(one);
    } catch {
      // The set has further files.
    }
  }

  /** Moves a file here, with its WAL file or journal if it is a database. */
  move(at: FilePath, file: string): string {
    const target = this.#newTarget(at, "");
    moveWithSideFiles(file, target);
    syncDirectoryNow(path.dirname(target));
    this.movedCount += 1;
    return target;
  }

  /** Writes a version from the log here. */
  async keep(at: FilePath, content: FileContent, chunkOf: ChunkSource): Promise<void> {
    const target = this.#newTarget(at, REPLACED);
    await writeContent(target, content, chunkOf, { isSynced: true });
    syncDirectoryNow(path.dirname(target));
  }

  #newTarget(at: FilePath, suffix: string): string {
    const nowMs = systemClock.wallMs();
    const current = this.#current.get(suffix);
    if (current !== undefined && nowMs - current.sinceMs < SET_MS) {
      const target = this.#freeTarget(current.name, at);
      if (target !== undefined) return target;
    }
    const time = new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, "");
    const taken = new Set(this.sets());
    let name = time + suffix;
    for (let number = 2; taken.has(name); number += 1) name = `${time}-${number}${suffix}`;
    mkdirSync(path.join(this.directory, name), { recursive: true, mode: 0o700 });
    this.#current.set(suffix, { name, sinceMs: nowMs });
    return this.#freeTarget(name, at) as string;
  }

  /** @returns undefined if the set already has a file at that path or in place of its parent */
  #freeTarget(set: string, at: FilePath): string | undefined {
    const root = rootIn(path.join(this.directory, set), at.root);
    const target = path.join(root, at.path);
    try {
      createParents(root, at.path);
    } catch (error) {
      if (codeOf(error) === "ENOTDIR") return undefined;
      throw error;
    }
    return statOf(target) === undefined ? target : undefined;
  }
}

function isReviewed(set: string): boolean {
  return set.endsWith(REPLACED) || set.endsWith(PUBLISHED);
}

/** The database goes first: a crash must not leave it in place without its WAL file. */
function moveWithSideFiles(file: string, target: string): void {
  for (const one of [file, ...sideFilesOf(file, { withJournal: true })])
    moveFile(one, target + one.slice(file.length));
}

function moveFile(file: string, target: string): void {
  try {
    renameSync(file, target);
  } catch (error) {
    if (codeOf(error) !== "EXDEV" && codeOf(error) !== "EBUSY") throw error;
    if (statOf(file)?.isDirectory()) {
      mkdirSync(target);
      for (const name of readdirSync(file))
        moveFile(path.join(file, name), path.join(target, name));
      rmdirSync(file);
      return;
    }
    try {
      cpSync(file, target, { preserveTimestamps: true, verbatimSymlinks: true });
      if (statOf(target)?.isFile()) syncFileNow(target);
      syncDirectoryNow(path.dirname(target));
      removeUnlessMounted(file);
    } catch (failure) {
      // Each retry would leave another copy.
      rmSync(target, { force: true });
      throw failure;
    }
  }
}

/** A mount point is overwritten next. */
function removeUnlessMounted(file: string): void {
  try {
    rmSync(file);
  } catch (error) {
    if (codeOf(error) !== "EBUSY") throw error;
    accessSync(file, constants.W_OK);
  }
}
