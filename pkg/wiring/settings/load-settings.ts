import { resolve } from "node:path";
import { type LoadedConfig, type LoadOptions, loadConfig } from "../../config/index.ts";
import type { Purpose } from "../../config/load.ts";
import { readText } from "../../config/read-text.ts";
import { interfaceAddresses, locateHosts } from "../../runtime/node/locate-hosts.ts";

export interface SettingsSources extends Omit<LoadOptions, "file"> {
  /** The configuration file, or its path. Defaults to the file that `NORNICDB_CONFIG` names. */
  readonly file?: LoadOptions["file"] | string;
}

/**
 * Loads the settings as a server on this machine would. Precedence, highest first: override, flag,
 * environment, file, default.
 * @throws ConfigError listing every problem, including an unreadable file
 */
export function loadSettings(sources: SettingsSources & Purpose = {}): LoadedConfig {
  const { file: given, ...options } = sources;
  const { env = {}, flags } = options;
  const named = given ?? env.NORNICDB_CONFIG;
  const setting = flags === undefined ? "NORNICDB_CONFIG" : "--config";
  const file =
    typeof named === "string"
      ? { path: named, absolutePath: resolve(named), text: readText(named, setting) }
      : named;
  const interfaces = options.interfaces ?? externalAddresses();
  return loadConfig({ ...options, ...(file && { file }), interfaces }, locateHosts);
}

function externalAddresses(): readonly string[] {
  return interfaceAddresses()
    .filter(({ internal, scopeid }) => !internal && !scopeid)
    .map(({ address }) => address);
}
