import { lstatSync, readdirSync } from "node:fs";
import { join, relative, resolve, sep } from "node:path";
import { canonicalPath } from "../runtime/node/canonical-path.ts";
import type { DataDirectories } from "./layout.ts";
import { isNodeFile } from "./node-files.ts";
import type { StoredKind } from "./stored-kinds.ts";

const contains = (directory: string, path: string): boolean =>
  (path + sep).startsWith(join(directory, sep));

/**
 * The fewest paths that hold a node's files and nothing else: its directories themselves, unless the
 * operator keeps something in them.
 * @param kept - a file that none of the paths may contain
 */
export function ownPaths(directories: DataDirectories, kind: StoredKind, kept: string): string[] {
  const dataDir = canonicalPath(resolve(directories.dataDir));
  const replicationDir = canonicalPath(resolve(directories.replicationDir));
  const keptFile = canonicalPath(kept);
  const roots = [
    ["dataDir", dataDir],
    ["replicationDir", replicationDir],
  ] as const;
  const subdirectories = kind.files.flatMap((one) =>
    typeof one === "string" ? [] : join(dataDir, one.directory),
  );
  const isOwn = (path: string): boolean =>
    !contains(path, keptFile) &&
    roots.some(([root, at]) => contains(at, path) && isNodeFile(root, relative(at, path), kind));
  const mayHoldOwn = (path: string): boolean =>
    [dataDir, replicationDir, ...subdirectories].some((one) => contains(path, one)) &&
    lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
  const collect = (path: string): string[] => {
    if (!mayHoldOwn(path)) return isOwn(path) ? [path] : [];
    const entries = readdirSync(path).map((name) => join(path, name));
    const found = entries.flatMap(collect);
    return entries.every((entry) => found.includes(entry)) ? [path] : found;
  };
  if (contains(replicationDir, dataDir)) return collect(replicationDir);
  return contains(dataDir, replicationDir)
    ? collect(dataDir)
    : [dataDir, replicationDir].flatMap(collect);
}
