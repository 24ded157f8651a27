import { networkInterfaces } from "node:os";
import { type LoadedConfig, loadConfig } from "../config/index.js";
import { readText } from "./read-text.js";

export interface SettingsSources {
  readonly env: Readonly<Record<string, string | undefined>>;
  /** By flag name without dashes: `mode`, `node-id`, `data-dir`. */
  readonly flags: Readonly<Record<string, string | undefined>>;
  /** `--config`; without it `NORNICDB_CONFIG` names the file. */
  readonly file?: string | undefined;
}

/**
 * The settings that a server would start with here.
 * @throws ConfigError with everything that is wrong, also when the file cannot be read
 */
export function loadSettings({ env, flags, file }: SettingsSources): LoadedConfig {
  const path = file ?? env.NORNICDB_CONFIG;
  const interfaces = Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter(({ internal, scopeid }) => !internal && !scopeid)
    .map(({ address }) => address);
  return loadConfig({
    env,
    flags,
    ...(path === undefined ? {} : { file: { path, text: readText(path, "--config") } }),
    interfaces,
  });
}
