/**
 * Loads and validates the configuration of a node.
 *
 * One table, `SETTINGS`, defines every setting; the loader, the reference page and the JSON schema
 * derive from it. `loadConfig` collects strings from the file, the environment, flags and options
 * (in rising precedence), parses each by its kind, checks the constraints between settings and
 * returns a frozen `Config`.
 *
 * All problems are reported at once, secrets never appear in output, and only `readText` does I/O.
 */

export { formatHostPort, type HostPort, isWildcard } from "./address.js";
export { changedSettings } from "./changed-settings.js";
export type { Config, EndpointConfig } from "./config.js";
export { type Environment, nodeVariables, readEnvironment } from "./environment.js";
export { backupUrl } from "./kinds.js";
export { type LoadedConfig, type LoadOptions, loadConfig } from "./load.js";
export {
  ConfigError,
  MachineNotListedError,
  type Problem,
  problemOf,
  renderProblems,
} from "./problem.js";
export { renderConfig } from "./render.js";
export { SECRET_BYTES_MIN } from "./rules.js";
export { Secret } from "./secret.js";
export type { SettingName } from "./settings.js";
