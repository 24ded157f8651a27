import type { LoadedConfig } from "../../pkg/config/index.js";
import { type DataDirectories, directoriesIn } from "../../pkg/data-dir/layout.js";
import { loadApplicationSettings } from "../../pkg/wiring/settings/application-settings.js";
import type { Io } from "./io.js";
import { chownToDirectoryOwner } from "./owner.js";

export interface SettingsOptions {
  readonly config?: string | undefined;
  readonly dataDir?: string | undefined;
}

/**
 * @param isCommand - false to check the settings as the start of a node does
 * @throws ConfigError listing every problem
 */
export function settingsFrom(
  { config, dataDir }: SettingsOptions,
  io: Io,
  isCommand = true,
): LoadedConfig {
  const loaded = loadApplicationSettings({
    env: io.env,
    flags: { "data-dir": dataDir },
    file: config,
    isCommand,
  });
  io.onExit?.(() => chownToDirectoryOwner(directoriesOf(loaded)));
  return loaded;
}

export function directoriesOf({ config }: LoadedConfig): DataDirectories {
  return directoriesIn(config);
}
