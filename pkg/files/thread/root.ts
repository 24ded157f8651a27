import { closeSync, openSync, type Stats } from "node:fs";
import path from "node:path";
import type { FileLock } from "../../runtime/index.js";
import { takeKernelLock } from "../../runtime/node/kernel-lock.js";
import { statOf } from "../disk/read-disk.js";
import { type ListedPath, OWN_PREFIX } from "../listed-paths.js";

export const ABSENT = "absent";

/** A listed path on this member's disk. Its lock file excludes other members, and identifies it. */
export class Root implements ListedPath {
  readonly name: string;
  readonly absolute: string;
  /** Why nothing is published or written here. */
  defect: "shared" | "replaced" | undefined;
  /** The directory is the recorded one, and no other member has led since it was last compared. */
  isTrusted = false;
  /** Of the listed directory, or the one that has the listed file. Open, so that its inode is not reused. */
  #directory: { readonly path: string; readonly inode: number; readonly fd: number } | undefined;
  #lock: { readonly file: string; readonly held: FileLock | undefined } | undefined;

  constructor({ name, absolute }: ListedPath) {
    this.name = name;
    this.absolute = absolute;
  }

  /** Differs for a copy of the directory, as in a new container. */
  get identity(): string {
    if (this.#directory === undefined) return ABSENT;
    const lock = this.#lock && statOf(this.#lock.file);
    return [this.#directory.inode, lock?.ino, lock?.mtimeMs].join(" ");
  }

  /** False if the directory has disappeared, or is another one. */
  get isInPlace(): boolean {
    const directory = this.#directory;
    return directory === undefined || statOf(directory.path)?.ino === directory.inode;
  }

  /** Locks the path once it exists. @returns whether its identity has changed */
  attach(stats: Stats | undefined = statOf(this.absolute)): boolean {
    const hasLock = this.#lock?.held === undefined || statOf(this.#lock.file) !== undefined;
    if (stats === undefined || (this.#directory !== undefined && hasLock)) return false;
    this.detach();
    const isDirectory = stats.isDirectory();
    const directory = isDirectory ? this.absolute : path.dirname(this.absolute);
    const suffix = isDirectory ? "" : `-${path.basename(this.absolute)}`;
    const file = path.join(directory, `${OWN_PREFIX}lock${suffix}`);
    try {
      const inode = statOf(directory)?.ino ?? 0;
      this.#directory = { path: directory, inode, fd: openSync(directory, "r") };
      this.#lock = { file, held: takeKernelLock(file) };
      if (this.#lock.held === undefined) this.defect = "shared";
    } catch {
      // The first read or write of a file there reports the cause.
    }
    return true;
  }

  detach(): void {
    this.#lock?.held?.release();
    if (this.#directory !== undefined) closeSync(this.#directory.fd);
    this.#lock = undefined;
    this.#directory = undefined;
    this.defect = undefined;
  }
}
