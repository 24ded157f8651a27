import { closeSync, fstatSync, openSync, readlinkSync, type Stats } from "node:fs";
import path from "node:path";
import type { FileLock } from "../../../runtime/index.ts";
import { takeKernelLock } from "../../../runtime/node/kernel-lock.ts";
import { statOf } from "../../disk/read-disk.ts";
import { type ListedPath, OWN_PREFIX } from "../../listed-paths.ts";
import type { Fault } from "../../protocol.ts";

export const ABSENT = "absent";

/**
 * - `changed`: the path has appeared, has gone, or has other attributes.
 * - `removed`: its directory was removed, and may have been created again.
 * - `lost`: its directory is elsewhere, as after an unmount, or a link has taken its place.
 */
export type RootChange = "changed" | "removed" | "lost";

/** A listed path on this member's disk. Its lock file excludes other members, and identifies it. */
export class Root implements ListedPath {
  readonly name: string;
  readonly absolute: string;
  /** Another member has the lock, so nothing is published or written here. */
  isShared = false;
  /** The directory is the recorded one, and no other member has led since it was last compared. */
  isTrusted = false;
  /** Of the listed directory, or the one that has the listed file. Open, so that its inode is not reused. */
  #directory: { readonly path: string; readonly stats: Stats; readonly fd: number } | undefined;
  #lock: { readonly file: string; readonly held: FileLock | undefined } | undefined;
  #seen = "";
  #wasLockMissing = false;

  constructor({ name, absolute }: ListedPath) {
    this.name = name;
    this.absolute = absolute;
  }

  /** Differs for a copy of the directory, as in a new container. */
  get identity(): string {
    if (this.#directory === undefined) return ABSENT;
    const lock = this.#lock && statOf(this.#lock.file);
    return [this.#directory.stats.ino, lock?.ino, lock?.mtimeMs].join(" ");
  }

  /** No watch covers a listed path itself, because its parent may not exist. Locks it once it does. */
  poll(): RootChange | undefined {
    const stats = statOf(this.absolute);
    const seen = stats?.isFile() ? "file" : `${stats?.ino} ${stats?.mode}`;
    const hasChanged = seen !== this.#seen;
    this.#seen = seen;
    const change = this.#replacement(stats) ?? (hasChanged ? "changed" : undefined);
    if (change !== undefined && change !== "changed") this.detach();
    if (this.#directory === undefined && stats !== undefined) this.#attach(stats);
    return hasChanged && stats?.isSymbolicLink() ? "lost" : change;
  }

  /** The application may have emptied the directory. @returns whether the identity has changed */
  renewLock(): boolean {
    const lock = this.#lock;
    if (lock === undefined || (lock.held && statOf(lock.file))) return false;
    this.#takeLock(lock.file);
    return true;
  }

  /** A new lock file in a directory that is being emptied would make its removal fail. */
  renewLockIfStillMissing(): boolean {
    const wasMissing = this.#wasLockMissing;
    this.#wasLockMissing = !wasMissing && !(this.#lock?.held && statOf(this.#lock.file));
    return wasMissing && this.renewLock();
  }

  detach(): void {
    this.#lock?.held?.release();
    if (this.#directory !== undefined) closeSync(this.#directory.fd);
    this.#lock = undefined;
    this.#directory = undefined;
    this.isShared = false;
  }

  #replacement(stats: Stats | undefined): RootChange | undefined {
    if (this.#directory === undefined) return undefined;
    const { path: directory, stats: held, fd } = this.#directory;
    const isListed = directory === this.absolute;
    const now = isListed ? stats : statOf(directory);
    if (now?.ino === held.ino && now.dev === held.dev)
      return !isListed && stats?.isDirectory() ? "removed" : undefined;
    return isRemoved(fd) && (now ?? held).dev === held.dev ? "removed" : "lost";
  }

  #attach(stats: Stats): void {
    const isDirectory = stats.isDirectory();
    const directory = isDirectory ? this.absolute : path.dirname(this.absolute);
    const suffix = isDirectory ? "" : `-${path.basename(this.absolute)}`;
    try {
      const fd = openSync(directory, "r");
      this.#directory = { path: directory, stats: fstatSync(fd), fd };
      this.#takeLock(path.join(directory, `${OWN_PREFIX}lock${suffix}`));
    } catch {
      // The first read or write of a file there reports the cause.
    }
  }

  #takeLock(file: string): void {
    this.#lock?.held?.release();
    this.#lock = undefined;
    this.#lock = { file, held: takeKernelLock(file) };
    this.isShared = this.#lock.held === undefined;
  }
}

export function sharedFault({ name }: Root): Fault {
  const cause = "another member uses the same directory: give each member its own";
  return { kind: "skipped", path: name, cause };
}

/** An overlay file system counts no links of a directory. */
function isRemoved(fd: number): boolean {
  if (process.platform !== "linux") return true;
  return fstatSync(fd).nlink === 0 || readlinkSync(`/proc/self/fd/${fd}`).endsWith(" (deleted)");
}
