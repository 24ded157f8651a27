import { existsSync, readdirSync } from "node:fs";
import { extname, join, resolve } from "node:path";
import { sh } from "../../../pkg/base/shell.ts";
import type { LoadedConfig } from "../../../pkg/config/index.ts";
import { walDirectory } from "../../../pkg/data-dir/layout.ts";
import { directoriesOf } from "../settings.ts";
import type { Finding } from "./finding.ts";

/** The launcher keeps its nodes below `./data`, which a node of the default settings would use. */
export function checkLauncher(loaded: LoadedConfig): Finding[] {
  const directories = directoriesOf(loaded);
  const { dataDir } = directories;
  if (loaded.config.mode !== "standalone" || existsSync(walDirectory(directories))) return [];
  const [file] = [dataDir, ...namesIn(dataDir).map((name) => join(dataDir, name))]
    .flatMap((parent) => namesIn(parent).map((name) => join(parent, name)))
    .filter((one) => extname(one) === ".env" && hasLog(one.slice(0, -".env".length)));
  if (file === undefined) return [];
  const detail = `${dataDir} holds the nodes of the launcher, and none was examined`;
  const next = `examine each with its settings: ${sh`(set -a; . ${resolve(file)}; npx nornicctl doctor)`}`;
  return [{ name: "launcher", status: "unknown", detail, next }];
}

function hasLog(dataDir: string): boolean {
  return existsSync(walDirectory({ replicationDir: join(dataDir, "replication") }));
}

function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory).sort();
  } catch {
    return [];
  }
}
