import path from "node:path";
import type { LoadedConfig } from "../../config/index.js";
import { defaultDataDir } from "./default-data-dir.js";
import { loadSettings, type SettingsSources } from "./load-settings.js";

/**
 * Like `loadSettings`, for the node behind `sqlite_file`, whose data directory has another default.
 * @param directory - against which relative paths are resolved
 */
export function loadApplicationSettings(
  sources: SettingsSources,
  directory: string = process.cwd(),
): LoadedConfig & { readonly dataDirRisk?: string | undefined } {
  const given = loadSettings(sources);
  const { sqliteFile } = given.config;
  if (sqliteFile === undefined || given.origins.get("data_dir")?.source !== "default") return given;
  const { dataDir, risk } = defaultDataDir(path.resolve(directory, sqliteFile), directory);
  const overrides = { ...sources.overrides, data_dir: dataDir };
  return { ...loadSettings({ ...sources, overrides }), dataDirRisk: risk };
}
