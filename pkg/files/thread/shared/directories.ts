/** The listed paths on this member's disk: where each file is, and whether they are still the same. */

import { readdirSync, type Stats } from "node:fs";
import path from "node:path";
import { ReplicationError } from "../../../replication/errors.ts";
import { type FilePath, nameOf, pathBelow } from "../../../sqlite/format/files.ts";
import { unitOf } from "../../core/cut.ts";
import { mountIdOf, readMounts } from "../../disk/mounts.ts";
import { statOf } from "../../disk/read-disk.ts";
import { isInside, type ListedPaths } from "../../listed-paths.ts";
import type { FileRecord } from "./record.ts";
import { ABSENT, Root } from "./root.ts";

export interface Place extends FilePath {
  readonly listed: Root;
  readonly file: string;
}

export class InvalidName extends Error {
  constructor() {
    super("its name is not valid UTF-8");
  }
}

/** FS-5: what is missing below this path was not deleted. */
export class LostDirectory extends Error {
  constructor(name: string, cause: string) {
    super(
      `${name} ${cause}, so nothing was deleted, and the next start restores it from the log: move or mount a listed directory only while its member is stopped, and list the target of a link`,
    );
  }
}

export class Directories {
  readonly roots: readonly Root[];
  /** The roots that are compared now. The others are new to the log. */
  active: readonly Root[] = [];
  /** The mount points below the listed directories, and the listed files that are one. */
  mounts: ReadonlyMap<string, string>;
  readonly #paths: ListedPaths;
  readonly #record: FileRecord;
  #hasMovedRecords = false;

  /** @throws ReplicationError `INVALID` if another member has a listed path */
  constructor(paths: ListedPaths, record: FileRecord) {
    this.#paths = paths;
    this.#record = record;
    this.roots = paths.roots.map((one) => new Root(one));
    for (const root of this.roots) {
      root.poll();
      root.isTrusted = [root.identity, ABSENT].includes(record.state(stateOf(root)) ?? "");
    }
    this.refuseShared();
    this.mounts = this.#readMounts();
  }

  /** Call once the log has names: the record then follows a changed list too. */
  moveRecords(): void {
    if (this.#hasMovedRecords) return;
    this.#hasMovedRecords = true;
    const listed = new Set(this.roots.map(({ name }) => name));
    this.#record.moveRoots(listed, (at) => this.placeOf(at, this.roots));
  }

  /** Beside the identity of each root, what an instance must share with the last to continue on the disk. */
  get layout(): string {
    return JSON.stringify([this.roots.map(({ name }) => name).sort(), [...this.mounts].sort()]);
  }

  /** Another mount of the same volume lacks what the former one had not written. */
  get mountIds(): string {
    const points = [...this.roots.map(({ absolute }) => absolute), ...this.mounts.keys()];
    return points.sort().map(mountIdOf).join();
  }

  refuseShared(): void {
    const shared = this.roots.find(({ isShared }) => isShared);
    if (shared === undefined) return;
    throw new ReplicationError(
      "INVALID",
      `NORNICDB_FILES lists ${shared.name}, but another member uses the same ${shared.absolute}`,
      {
        field: "NORNICDB_FILES",
        hint: "give each member its own directory, or list a shared one in NORNICDB_LOCAL_FILES instead",
      },
    );
  }

  recordRoot(root: Root, isTrusted: boolean): void {
    root.isTrusted = isTrusted;
    this.#record.setState(stateOf(root), root.identity);
  }

  isListed(file: string): boolean {
    return this.#paths.isListed(file);
  }

  /** A listed file includes its side files. @returns undefined if the path is not replicated now */
  placeAt(file: string, roots = this.active): Place | undefined {
    const listed =
      roots.find(({ absolute }) => isInside(file, absolute)) ??
      roots.find(({ absolute }) => unitOf(file) === absolute);
    if (listed === undefined || listed.isShared || this.#paths.isLeftOut(file)) return undefined;
    const rest = file.slice(listed.absolute.length);
    if (!isInside(file, listed.absolute))
      return { root: listed.name + rest, path: "", listed, file };
    return { root: listed.name, path: rest.replace(/^\//, ""), listed, file };
  }

  /** The place of a path that may have been logged under another list. */
  placeOf(at: FilePath, roots = this.active): Place | undefined {
    const name = nameOf(at);
    for (const { name: root, absolute } of roots) {
      const below = pathBelow(root, name);
      if (below !== undefined) return this.placeAt(path.join(absolute, below), roots);
    }
    const main = roots.find((root) => pathBelow(root.name, unitOf(name)) === "");
    return main && this.placeAt(main.absolute + name.slice(unitOf(name).length), roots);
  }

  /** @returns the mount points that have changed since the last call */
  pollMounts(): string[] {
    const [before, now] = [this.mounts, this.#readMounts()];
    this.mounts = now;
    const points = new Set([...before.keys(), ...now.keys()]);
    return [...points].filter((point) => before.get(point) !== now.get(point));
  }

  close(): void {
    for (const root of this.roots) root.detach();
  }

  #readMounts(): Map<string, string> {
    const isBelow = (point: string): boolean => {
      const at = this.placeAt(point, this.roots);
      return at !== undefined && (at.path !== "" || statOf(point)?.isFile() === true);
    };
    return new Map([...readMounts()].filter(([point]) => isBelow(point)));
  }
}

const stateOf = ({ name }: Root): string => `root ${name}`;

/**
 * @param directories - those that are known to be no link or file
 * @returns undefined also if the way to it leads through a link
 * @throws Error if it cannot be looked at
 */
export function statPlace(at: Place, directories = new Set<string>()): Stats | undefined {
  const parent = path.dirname(at.file);
  if (!directories.has(parent)) {
    let above = at.file;
    for (const _ of at.path.match(/[^/]+/g) ?? []) {
      above = path.dirname(above);
      if (!statOf(above)?.isDirectory()) return undefined;
    }
    directories.add(parent);
  }
  const stats = statOf(at.file);
  const name = path.basename(at.file);
  // Node.js puts this character in place of such bytes, and then does not find the file.
  if (stats === undefined && name.includes("\ufffd") && readdirSync(parent).includes(name))
    throw new InvalidName();
  return stats;
}
