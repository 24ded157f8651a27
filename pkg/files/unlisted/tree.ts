/** Walks the part of a directory tree that no setting covers. */

import { type Dirent, readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { FILES } from "../../data-dir/layout.ts";
import { canonicalPath } from "../../runtime/node/canonical-path.ts";
import { ListedPaths } from "../listed-paths.ts";
import type { FileSettings } from "../path-rules.ts";
import { attempt } from "./record.ts";

export class UnlistedTree {
  readonly #paths: ListedPaths;
  /** The node's own directories may also hold the application's files. */
  readonly #ownDirectories: readonly string[];

  constructor(settings: FileSettings) {
    this.#paths = new ListedPaths(settings);
    this.#ownDirectories = [settings.dataDir, settings.replicationDir].map((one) =>
      canonicalPath(one),
    );
  }

  /** By its name alone. */
  includes(file: string): boolean {
    return path.basename(file) !== ".git" && this.#paths.isUnlisted(file);
  }

  /** Members on one machine may keep their data in a shared working directory. */
  isOfOtherNode(directory: string): boolean {
    const hasIdentity = (one: string): boolean =>
      attempt(
        () => "diskId" in JSON.parse(readFileSync(path.join(one, FILES.identity), "utf8")),
      ) === true;
    return (
      !this.#ownDirectories.includes(directory) &&
      [directory, path.join(directory, "replication")].some(hasIdentity)
    );
  }

  /**
   * Breadth first, so that a caller that stops early leaves out only the deepest files.
   * @param enter - precedes the reading of each directory, and returns false to skip it
   */
  *files(top: string, enter: (directory: string) => boolean = () => true): Generator<string> {
    const directories = [top];
    for (const directory of directories) {
      if (!enter(directory)) continue;
      const entries: Dirent[] =
        attempt(() => readdirSync(directory, { withFileTypes: true })) ?? [];
      const mayBeNode = entries.some(({ name }) => name === FILES.identity || name === FILES.lock);
      if (mayBeNode && this.isOfOtherNode(directory)) continue;
      for (const entry of entries) {
        const file = path.join(directory, entry.name);
        if (!this.includes(file)) continue;
        if (entry.isDirectory()) directories.push(file);
        else if (entry.isFile() || entry.isSymbolicLink()) yield file;
      }
    }
  }
}
