/** Which paths are replicated, according to the settings. */

import path from "node:path";
import { isNodeFile } from "../data-dir/node-files.js";
import { STORED_SQLITE } from "../data-dir/stored-kinds.js";
import { ReplicationError } from "../replication/errors.js";
import { canonicalPath } from "../runtime/node/canonical-path.js";
import { localPattern } from "../runtime/node/local-pattern.js";

/** Temporary files and locks of the node in the application's directories. */
export const OWN_PREFIX = ".nornic-";
/** What the node keeps beside the replicated database. */
const DATABASE_SUFFIX = /^(-wal|-shm|-journal|\.(original|guard|adopted|nornic|restoring)\b.*)?$/;

/** Plain data, because it is sent to the thread. */
export interface FileSettings {
  /** Against which the listed and the local paths are resolved. */
  readonly directory: string;
  readonly listed: readonly string[];
  readonly local: readonly string[];
  /** The named database. */
  readonly database?: string | undefined;
  readonly dataDir: string;
  readonly replicationDir: string;
  /** The node's configuration, secrets and backup. */
  readonly ownPaths: readonly string[];
  readonly hasPlainBackup?: boolean;
}

export interface ListedPath {
  readonly name: string;
  /** A link in the setting is followed; those below it are not. */
  readonly absolute: string;
}

export function isInside(file: string, directory: string): boolean {
  return file === directory || file.startsWith(path.join(directory, path.sep));
}

export class ListedPaths {
  readonly roots: readonly ListedPath[];
  readonly #local: readonly RegExp[];
  readonly #ownPaths: readonly string[];
  readonly #database: string | undefined;
  readonly #dataDir: string;
  readonly #replicationDir: string;

  /** @throws ReplicationError `INVALID` if a listed path could have no effect */
  constructor(settings: FileSettings) {
    const resolve = (given: string): string =>
      canonicalPath(path.resolve(settings.directory, given));
    this.roots = settings.listed.map((name) => ({ name, absolute: resolve(name) }));
    this.#local = settings.local.map((given) => localPattern(resolve(given)));
    this.#ownPaths = settings.ownPaths.map(resolve);
    this.#database = settings.database && resolve(settings.database);
    this.#dataDir = resolve(settings.dataDir);
    this.#replicationDir = resolve(settings.replicationDir);
    for (const root of this.roots) this.#check(root);
  }

  isListed(file: string): boolean {
    return this.roots.some(({ absolute }) => isInside(file, absolute));
  }

  /** True for the node's own files and for local ones, and for everything below them. */
  isLeftOut(file: string): boolean {
    return this.#isOwn(file) || this.#local.some((pattern) => pattern.test(file));
  }

  #isOwn(file: string): boolean {
    const database = this.#database;
    const root = this.roots.find(({ absolute }) => isInside(file, absolute));
    // The application itself may be installed below node_modules.
    const names = file.slice(path.dirname(root?.absolute ?? file).length).split(path.sep);
    return (
      names.some((name) => name === "node_modules" || name.startsWith(OWN_PREFIX)) ||
      // A listed path may be a mount point, where only root can read this directory.
      (root !== undefined && isInside(file, path.join(root.absolute, "lost+found"))) ||
      (database !== undefined &&
        file.startsWith(database) &&
        DATABASE_SUFFIX.test(file.slice(database.length))) ||
      this.#ownPaths.some((own) => isInside(file, own)) ||
      this.#isInNodeDirectory(file)
    );
  }

  /** The data directory may also hold the application's files. */
  #isInNodeDirectory(file: string): boolean {
    const [dataDir, replicationDir] = [this.#dataDir, this.#replicationDir];
    if (!isInside(dataDir, replicationDir) && isInside(file, replicationDir)) return true;
    if (isInside(file, path.dirname(path.join(dataDir, STORED_SQLITE.storeFile)))) return true;
    const owns = (root: "dataDir" | "replicationDir", directory: string): boolean =>
      isInside(file, directory) && isNodeFile(root, path.relative(directory, file), STORED_SQLITE);
    return owns("dataDir", dataDir) || owns("replicationDir", replicationDir);
  }

  #check(root: ListedPath): void {
    const refuse = (cause: string, hint: string): never => {
      const message = `NORNICDB_FILES lists ${root.name}, ${cause}`;
      throw new ReplicationError("INVALID", message, { field: "NORNICDB_FILES", hint });
    };
    const outer = this.roots.find((one) => one !== root && isInside(root.absolute, one.absolute));
    if (outer !== undefined)
      refuse(`which ${outer.name} already includes`, "list only one of them");
    if (root.name.includes("*"))
      refuse("but takes no patterns", "list the directory, and exceptions in NORNICDB_LOCAL_FILES");
    if (this.#isOwn(root.absolute))
      refuse(
        "which is never replicated as a file: it is the database, node_modules, or a file of the node",
        "remove it from the list",
      );
    if (this.isLeftOut(root.absolute))
      refuse("which is also listed as local", "remove it from one of the two lists");
  }
}
