/** Reads what this member has of a path that is new to the log. */

import { createHash } from "node:crypto";
import { createReadStream, type Stats } from "node:fs";
import { lstat, readdir, readlink } from "node:fs/promises";
import path from "node:path";
import { codeOf } from "../../runtime/node/system-error.ts";
import { FILE_LIMITS } from "../limits.ts";
import { ListedPaths } from "../listed-paths.ts";
import type { FileSettings } from "../path-rules.ts";
import type { Inventory } from "./first-copy.ts";

const DIGEST_LENGTH = 24;

export class Inventories {
  readonly #settings: FileSettings;
  /** The leader repeats its request until the operator decides. */
  readonly #digests = new Map<string, { readonly stamp: string; readonly digest: string }>();

  constructor(settings: FileSettings) {
    this.#settings = settings;
  }

  forget(): void {
    this.#digests.clear();
  }

  /**
   * @param root - need not be listed on this member
   * @param readsContent - false compares only the sizes
   * @returns undefined if the path is missing, or has only directories and empty files
   */
  async of(root: string, readsContent: boolean): Promise<Inventory | undefined> {
    const paths = new ListedPaths({ ...this.#settings, listed: [root], ...this.#localFor(root) });
    const top = paths.roots[0]?.absolute as string;
    const whole = createHash("sha256");
    const files: [string, string][] = [];
    const visit = async (file: string): Promise<void> => {
      const stats = paths.isLeftOut(file) ? undefined : await lstat(file).catch(unlessMissing);
      if (stats?.isDirectory()) {
        for (const name of (await readdir(file)).sort()) await visit(path.join(file, name));
        return;
      }
      // SQLite rebuilds the index of a WAL file.
      if (!(stats?.isFile() || stats?.isSymbolicLink()) || !stats.size || /-shm$/.test(file))
        return;
      const name = path.posix.normalize(root + file.slice(top.length));
      const digest = readsContent ? await this.#digestOf(file, stats) : `${stats.size}`;
      whole.update(`${name}\0${digest}\0`);
      if (files.length < FILE_LIMITS.inventoryFilesMax) files.push([name, digest]);
    };
    await visit(top);
    for (const side of [`${top}-wal`, `${top}-journal`])
      if (paths.isListed(side)) await visit(side);
    if (files.length === 0) return undefined;
    return { digest: whole.digest("hex"), files: Object.fromEntries(files) };
  }

  /** A path that another member lists may still be local here. */
  #localFor(root: string): Pick<FileSettings, "local"> {
    return { local: this.#settings.listed.includes(root) ? this.#settings.local : [] };
  }

  async #digestOf(file: string, stats: Stats): Promise<string> {
    if (stats.isSymbolicLink()) return `-> ${await readlink(file)}`;
    const stamp = [stats.ino, stats.size, stats.mtimeMs, stats.ctimeMs].join();
    const known = this.#digests.get(file);
    if (known?.stamp === stamp) return known.digest;
    const hash = createHash("sha256");
    for await (const chunk of createReadStream(file)) hash.update(chunk);
    const digest = hash.digest("hex").slice(0, DIGEST_LENGTH);
    this.#digests.set(file, { stamp, digest });
    return digest;
  }
}

function unlessMissing(error: unknown): undefined {
  if (codeOf(error) === "ENOENT" || codeOf(error) === "ENOTDIR") return undefined;
  throw error;
}
