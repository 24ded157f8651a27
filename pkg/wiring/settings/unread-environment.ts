/** CF-37: the variables that a program sets for its node, but does not pass to it. */

import {
  ConfigError,
  type LoadOptions,
  nodeVariables,
  problemOf,
  readEnvironment,
} from "../../config/index.ts";
import { PEER_SETTINGS } from "../../config/no-effect.ts";
import { environmentName, type SettingName } from "../../config/settings.ts";
import type { Logger } from "../../runtime/index.ts";

const MODE = "cluster.mode";
const LOCATIONS: readonly SettingName[] = ["data_dir", "cluster.data_dir", "backup.url"];
const REMEDY = "Pass `env: process.env` to read the environment, or `env: {}` to ignore it";

/**
 * Call if the option `env` is omitted.
 * @param overrides - the settings given in code, which would override the environment anyway
 * @param hasFile - whether a configuration file is given in code
 * @throws ConfigError if a variable decides where writes are stored, replicated or backed up
 */
export function checkUnreadEnvironment(
  overrides: NonNullable<LoadOptions["overrides"]>,
  hasFile: boolean,
  logger: Logger,
): void {
  const unread = nodeVariables(process.env);
  if (unread.length === 0) return;
  const mode = overrides[MODE] ?? readEnvironment(process.env).variables.get(environmentName(MODE));
  const ofCluster = mode === "standalone" ? [] : ([MODE, ...PEER_SETTINGS] as const);
  const decisive = [...LOCATIONS, ...ofCluster]
    .filter((name) => overrides[name] === undefined)
    .map(environmentName)
    .concat(hasFile ? [] : "NORNICDB_CONFIG")
    .filter((variable) => unread.includes(variable));
  if (decisive.length > 0) {
    const sentence = `set but not read, so writes would not be stored or replicated as configured. ${REMEDY}`;
    throw new ConfigError([problemOf(decisive.join(", "), sentence)]);
  }
  logger.log("warn", "environment_not_read", `${unread.join(", ")}: set but not read. ${REMEDY}`);
}
