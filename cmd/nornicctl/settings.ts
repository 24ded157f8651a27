import type { LoadedConfig } from "../../pkg/config/index.ts";
import { type DataDirectories, directoriesIn } from "../../pkg/data-dir/layout.ts";
import { loadApplicationSettings } from "../../pkg/wiring/settings/application-settings.ts";
import type { Io } from "./io.ts";
import { chownToDirectoryOwner } from "./owner.ts";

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
