import { existsSync, realpathSync } from "node:fs";
import { basename, dirname, join, resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";
import type { Config } from "../../config/index.ts";

/** Resolves the symbolic links in the part of the path that exists. */
function realPathOf(path: string): string {
  if (existsSync(path)) return realpathSync(path);
  return dirname(path) === path ? path : join(realPathOf(dirname(path)), basename(path));
}

/** Reports a backup that would be deleted together with the node's data. */
export function locationWarnings({ dataDir, cluster }: Config, url: string): string[] {
  if (!url.startsWith("file:")) return [];
  const backup = realPathOf(fileURLToPath(url)) + sep;
  const parent = [dataDir, cluster.dataDir].find((one) =>
    backup.startsWith(realPathOf(resolve(one)) + sep),
  );
  if (parent === undefined) return [];
  return [
    `it is inside the data directory ${parent}, and is lost with it; move it and change NORNICDB_BACKUP_URL`,
  ];
}
