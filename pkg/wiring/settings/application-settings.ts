import path from "node:path";
import type { Config, LoadedConfig } from "../../config/index.ts";
import type { Purpose } from "../../config/load.ts";
import {
  type DefaultDataDir,
  defaultDataDir,
  defaultFilesDataDir,
  hasFilesDataDir,
} from "./default-data-dir.ts";
import { loadSettings, type SettingsSources } from "./load-settings.ts";

/**
 * Like `loadSettings`, for an application's node, whose data directory has another default.
 * @param directory - against which relative paths are resolved
 * @param isApplication - the node is an application's, even if no setting says so
 */
export function loadApplicationSettings(
  sources: SettingsSources & Purpose,
  directory: string = process.cwd(),
  isApplication = false,
): LoadedConfig & { readonly dataDirRisk?: string | undefined } {
  const given = loadSettings(sources);
  if (given.origins.get("data_dir")?.source !== "default") return given;
  const found = defaultOf(given.config, directory, isApplication);
  if (found === undefined) return given;
  const overrides = { ...sources.overrides, data_dir: found.dataDir };
  return { ...loadSettings({ ...sources, overrides }), dataDirRisk: found.risk };
}

function defaultOf(
  { sqliteFile, files }: Config,
  directory: string,
  isApplication: boolean,
): DefaultDataDir | undefined {
  if (sqliteFile !== undefined)
    return defaultDataDir(path.resolve(directory, sqliteFile), directory);
  if (!isApplication && files === undefined && !hasFilesDataDir(directory)) return undefined;
  return { dataDir: defaultFilesDataDir(files ?? [], directory) };
}
