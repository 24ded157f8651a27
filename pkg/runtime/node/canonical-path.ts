import { readlinkSync, realpathSync } from "node:fs";
import path from "node:path";

/** Linux's limit, which also ends a cycle. */
const LINKS_MAX = 40;

/** Resolves symbolic links, also if the file or its directories do not exist. */
export function canonicalPath(file: string, links = 0): string {
  const real = attempt(() => realpathSync.native(file));
  if (real !== undefined || path.dirname(file) === file) return real ?? file;
  const directory = canonicalPath(path.dirname(file), links);
  const target = links < LINKS_MAX ? attempt(() => readlinkSync(file)) : undefined;
  if (target === undefined) return path.join(directory, path.basename(file));
  return canonicalPath(path.resolve(directory, target), links + 1);
}

function attempt(read: () => string): string | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
