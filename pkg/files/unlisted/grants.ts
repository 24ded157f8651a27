/** WR-4: what the kernel must let an instance write, and where that includes unlisted paths. */

import { appendFileSync, mkdirSync, type Stats, statSync } from "node:fs";
import path from "node:path";
import { FILES, sqliteFile } from "../../data-dir/layout.ts";
import { canonicalPath } from "../../runtime/node/canonical-path.ts";
import { type FileSettings, isInside, isNamePattern, PathRules } from "../path-rules.ts";
import { attempt, isSqliteFile, type WritePolicy } from "./record.ts";

/** The default local directories that are created if they are missing. The others are dropped. */
const CREATED = /\/\.(cache|npm)$/;

export interface Grants {
  /** Existing files, and directories with everything below them. */
  readonly granted: readonly string[];
  /** The granted directories that also hold unlisted paths. */
  readonly opened: readonly string[];
  /** The granted directories whose parents are not. */
  readonly pinned: readonly string[];
}

const statOf = (file: string): Stats | undefined => attempt(() => statSync(file));

/** Landlock cannot allow one new name without allowing the whole tree of its directory. */
function existingParent(file: string): string {
  const parent = path.dirname(file);
  return statOf(parent)?.isDirectory() || parent === file ? parent : existingParent(parent);
}

export function isAllLocal({ local }: FileSettings): boolean {
  return local.some((one) => ["*", "/", "/*"].includes(one));
}

/** Creates the directories and files that must exist to be granted. */
export function grantsOf({ settings, journal }: WritePolicy): Grants {
  const rules = new PathRules(settings);
  const resolve = (given: string): string => canonicalPath(path.resolve(settings.directory, given));
  const directory = resolve(".");
  const database = settings.database ? [resolve(settings.database)] : [];
  const ofListed = rules.roots.map(({ absolute }) =>
    statOf(absolute)?.isDirectory() ? absolute : existingParent(absolute),
  );
  const ofLocal = settings.local.map((given) => {
    if (isNamePattern(given)) return directory;
    const file = resolve(given);
    if (file.includes("*")) return existingParent(file.replace(/\*.*/s, "*"));
    // A database needs its journal.
    return statOf(file) && !isSqliteFile(file) ? file : existingParent(file);
  });
  const defaults = [...(settings.localByDefault ?? []), "node_modules"].map(resolve);
  for (const one of defaults) if (CREATED.test(one)) attempt(() => mkdirSync(one, 0o700));
  attempt(() => {
    mkdirSync(path.dirname(journal), { recursive: true, mode: 0o700 });
    appendFileSync(journal, "", { mode: 0o600 });
  });
  const own = [
    journal,
    path.join(settings.dataDir, FILES.local),
    path.dirname(sqliteFile(settings)),
  ];
  const existing = [...defaults, ...own.map(resolve)].filter(statOf);
  const granted = [
    ...new Set([...ofListed, ...ofLocal, ...database.map(existingParent), ...existing]),
  ];
  const directories = granted.filter((one) => statOf(one)?.isDirectory());
  const isWritable = (file: string): boolean => directories.some((one) => isInside(file, one));
  // An application may live inside the temporary directory.
  const homes = [directory, resolve(settings.home ?? ".")].filter(isWritable);
  const named = directories.filter((one) => !existing.includes(one));
  return {
    granted,
    opened: [...new Set([...homes, ...named])].filter((one) => rules.isUnlisted(one)),
    pinned: directories.filter((one) => !isWritable(path.dirname(one))),
  };
}
