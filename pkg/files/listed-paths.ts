/** Which paths are replicated, according to the settings and the node's own table of files. */

import path from "node:path";
import { isNodeFile } from "../data-dir/node-files.ts";
import { STORED_SQLITE } from "../data-dir/stored-kinds.ts";
import { ReplicationError } from "../replication/errors.ts";
import { canonicalPath } from "../runtime/node/canonical-path.ts";
import { type FileSettings, isInside, type ListedPath, PathRules } from "./path-rules.ts";

export { type FileSettings, isInside, type ListedPath, OWN_PREFIX } from "./path-rules.ts";

export class ListedPaths extends PathRules {
  readonly #dataDir: string;
  readonly #replicationDir: string;
  readonly #storeDir: string;

  /** @throws ReplicationError `INVALID` if a listed path could have no effect */
  constructor(settings: FileSettings) {
    super(settings);
    const resolve = (given: string): string =>
      canonicalPath(path.resolve(settings.directory, given));
    this.#dataDir = resolve(settings.dataDir);
    this.#replicationDir = resolve(settings.replicationDir);
    this.#storeDir = path.dirname(path.join(this.#dataDir, STORED_SQLITE.storeFile));
    const local = settings.local.map(resolve);
    for (const root of this.roots) this.#check(root, local, resolve("node_modules"));
  }

  override isLeftOut(file: string): boolean {
    return super.isLeftOut(file) || this.#isInNodeDirectory(file);
  }

  override isUnlisted(file: string, isDatabase = false): boolean {
    return super.isUnlisted(file, isDatabase) && !this.#isInNodeDirectory(file);
  }

  /** The data directory may also hold the application's files. */
  #isInNodeDirectory(file: string): boolean {
    const [dataDir, replicationDir] = [this.#dataDir, this.#replicationDir];
    if (!isInside(dataDir, replicationDir) && isInside(file, replicationDir)) return true;
    const owns = (root: "dataDir" | "replicationDir", directory: string): boolean =>
      isInside(file, directory) && isNodeFile(root, path.relative(directory, file), STORED_SQLITE);
    return (
      isInside(file, this.#storeDir) ||
      owns("dataDir", dataDir) ||
      owns("replicationDir", replicationDir)
    );
  }

  #check(root: ListedPath, local: readonly string[], modules: string): void {
    const refuse = (cause: string, hint: string): never => {
      const message = `NORNICDB_FILES lists ${root.name}, ${cause}`;
      throw new ReplicationError("INVALID", message, { field: "NORNICDB_FILES", hint });
    };
    const outer = this.roots.find((one) => one !== root && isInside(root.absolute, one.absolute));
    if (outer !== undefined)
      refuse(`which ${outer.name} already includes`, "list only one of them");
    if (root.name.includes("*"))
      refuse("but takes no patterns", "list the directory, and exceptions in NORNICDB_LOCAL_FILES");
    if (local.includes(root.absolute))
      refuse("which is also listed as local", "remove it from one of the two lists");
    if (root.absolute === modules || this.isLeftOut(root.absolute))
      refuse(
        "which is never replicated as a file: it is the named database, node_modules, or a file of the node",
        "remove it from the list",
      );
  }
}
