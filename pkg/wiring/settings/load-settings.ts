import { networkInterfaces } from "node:os";
import {
  type Environment,
  type LoadedConfig,
  type LoadOptions,
  loadConfig,
  readEnvironment,
} from "../../config/index.js";
import { readText } from "../../config/read-text.js";

export interface SettingsSources {
  readonly env: Environment;
  /**
   * Command-line flag values, keyed by name without the leading dashes: `mode`, `node-id`,
   * `data-dir`.
   */
  readonly flags?: LoadOptions["flags"];
  /** The value of `--config`; defaults to `NORNICDB_CONFIG`. */
  readonly file?: string | undefined;
  readonly overrides?: LoadOptions["overrides"];
}

/**
 * Loads the settings as a server on this machine would.
 * @throws ConfigError listing every problem, including an unreadable file
 */
export function loadSettings(sources: SettingsSources): LoadedConfig {
  const { env, flags, file, overrides = {} } = sources;
  const path = file ?? readEnvironment(env).variables.get("NORNICDB_CONFIG");
  const setting = flags === undefined ? "NORNICDB_CONFIG" : "--config";
  const interfaces = Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter(({ internal, scopeid }) => !internal && !scopeid)
    .map(({ address }) => address);
  return loadConfig({
    env,
    flags: flags ?? {},
    overrides,
    ...(path === undefined ? {} : { file: { path, text: readText(path, setting) } }),
    interfaces,
  });
}
