/** Which paths the settings list, and which they leave out. The preload loads this at every start. */

import { existsSync, statSync } from "node:fs";
import path from "node:path";
import { canonicalPath } from "../runtime/node/canonical-path.ts";

/** Temporary files and locks of the node in the application's directories. */
export const OWN_PREFIX = ".nornic-";
export const SIDE_SUFFIX = /-(wal|shm|journal)$/;

/** Plain data, because it is sent to the thread and to the preload. */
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
  /** The mounts below listed paths that were read-only at the start. They are local. */
  readonly mounted?: readonly string[];
  /** A standalone node that restores its backup on a new disk loses unlisted files, as a cluster does. */
  readonly restoresIfEmpty?: boolean;
  readonly hasPlainBackup?: boolean;
  readonly home?: string;
  /** Absolute directories that are local without a setting. */
  readonly localByDefault?: readonly string[];
}

export interface ListedPath {
  readonly name: string;
  /** A link in the setting is followed; those below it are not. */
  readonly absolute: string;
}

/** Both paths are normalized. */
export function isInside(file: string, directory: string): boolean {
  if (!file.startsWith(directory)) return false;
  return (file[directory.length] ?? path.sep) === path.sep || directory.endsWith(path.sep);
}

/** A local pattern without a slash, which matches a name anywhere outside the listed paths. */
export function isNamePattern(given: string): boolean {
  return given.includes("*") && !/[\\/]/.test(given);
}

const literal = (text: string): string => text.replace(/[^\w]/g, "\\$&");
const SEP = literal(path.sep);
const END = `(?:$|${SEP})`;
const start = (absolute: string): string => literal(absolute.replace(/[\\/]$/, ""));
/** An expression for a path and everything below it. */
const tree = (absolute: string): string => start(absolute) + END;
const anyOf = (sources: readonly string[]): RegExp =>
  new RegExp(`^(?:${sources.join("|") || "(?!)"})`, "s");

/** The expressions for one listed path, or for everything outside them. */
interface Scope {
  readonly own: RegExp;
  readonly local: RegExp;
}

export class PathRules {
  readonly roots: readonly ListedPath[];
  readonly #scopes: readonly (ListedPath & Scope)[];
  readonly #outside: Scope;
  readonly #directory: string;
  /** What the settings make local outside the listed paths, without the defaults. */
  readonly #setLocal: RegExp;
  /** Every path that a setting or a default names. */
  readonly #named: readonly string[];

  constructor(settings: FileSettings) {
    const resolve = (given: string): string =>
      canonicalPath(path.resolve(settings.directory, given));
    const directory = resolve(".");
    const database = settings.database ? [resolve(settings.database)] : [];
    const names = settings.local
      .filter(isNamePattern)
      .map((given) => given.split("*").map(literal).join(`[^${SEP}]*`) + END);
    const local = settings.local.filter((given) => !isNamePattern(given)).map(resolve);
    const byDefault = [...(settings.localByDefault ?? []), "node_modules"].map(resolve);
    // An application that lives inside the temporary directory keeps its data there.
    const homes = [settings.home ?? ".", ...database.map(path.dirname)].map(resolve);
    const exceptHomes = (outer: string): string =>
      [directory, ...homes.filter((one) => one !== outer)]
        .filter((one) => isInside(one, outer))
        .map((one) => `(?!${tree(one)})`)
        .join("");
    const pattern = (one: string): string => tree(one).replaceAll("\\*", ".*");
    const defaults = byDefault.map((one) => exceptHomes(one) + tree(one));
    const own = [
      ...[...settings.ownPaths.map(resolve), ...(settings.mounted ?? [])].map(tree),
      ...database.map(
        (one) =>
          `${literal(one)}(?:-wal|-shm|-journal|${SEP}.*|\\.(?:original|guard|adopted|nornic|restoring)\\b.*)?$`,
      ),
    ];
    const below = (prefix: string, name: string): string => `${prefix}(?:.*${SEP})?${name}`;
    this.roots = settings.listed.map((name) => ({ name, absolute: resolve(name) }));
    // A setting applies inside a listed path only if it is spelled with it: `*.log` would also
    // leave out the write-ahead log of LevelDB.
    this.#scopes = this.roots.map((root) => ({
      ...root,
      own: anyOf([
        ...own,
        below(start(path.dirname(root.absolute)) + SEP, literal(OWN_PREFIX)),
        // A listed path may be a mount point, where only root can read this directory.
        tree(path.join(root.absolute, "lost+found")),
      ]),
      local: anyOf([
        ...local
          .filter((one) => one !== root.absolute && isInside(one, root.absolute))
          .map(pattern),
        ...defaults.filter((one) => !anyOf([one]).test(root.absolute)),
      ]),
    }));
    const fromDirectory = `(?:${start(directory)}${SEP}|(?!${tree(directory)}))`;
    const named = [...local.map(pattern), ...names.map((one) => below(fromDirectory, one))];
    this.#directory = directory;
    this.#setLocal = anyOf(named);
    this.#outside = {
      own: anyOf([...own, below(fromDirectory, literal(OWN_PREFIX))]),
      local: anyOf([...named, ...defaults]),
    };
    this.#named = [...this.roots.map((one) => one.absolute), ...database, ...local, ...byDefault];
  }

  /** A listed file includes its `-wal`, `-shm` and `-journal`. */
  isListed(file: string): boolean {
    return this.#scopeOf(file) !== this.#outside;
  }

  /** True for the node's own files and for local ones, and for everything below them. */
  isLeftOut(file: string): boolean {
    const { own, local } = this.#scopeOf(file);
    if (own.test(file)) return true;
    if (!SIDE_SUFFIX.test(file)) return local.test(file);
    // A side file is local exactly if its database is.
    const main = file.replace(SIDE_SUFFIX, "");
    return local.test(main) || (local.test(file) && !existsSync(main));
  }

  /** A database below the working directory is never local by a default, as one in `node_modules`. */
  isUnlisted(file: string, isDatabase = false): boolean {
    if (this.isListed(file)) return false;
    if (!this.isLeftOut(file)) return true;
    const isBelow = this.#directory !== path.sep && isInside(file, this.#directory);
    return isDatabase && isBelow && !this.#outside.own.test(file) && !this.#setLocal.test(file);
  }

  /** Whether the directory must exist for a listed or local path to exist. */
  leadsToNamed(directory: string): boolean {
    return this.#named.some((one) => isInside(one, directory));
  }

  #scopeOf(file: string): Scope {
    for (const scope of this.#scopes) if (isInside(file, scope.absolute)) return scope;
    if (!SIDE_SUFFIX.test(file)) return this.#outside;
    const main = file.replace(SIDE_SUFFIX, "");
    const scope = this.#scopes.find(({ absolute }) => absolute === main);
    const isFile = scope && !(existsSync(main) && statSync(main).isDirectory());
    return isFile ? scope : this.#outside;
  }
}
