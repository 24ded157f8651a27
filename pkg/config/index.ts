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

export { formatHostPort, type HostPort, isWildcard } from "./address.ts";
export { changedSettings } from "./changed-settings.ts";
export type { Config, EndpointConfig } from "./config.ts";
export { type Environment, nodeVariables, readEnvironment } from "./environment.ts";
export { backupUrl } from "./kinds.ts";
export { type LoadedConfig, type LoadOptions, loadConfig } from "./load.ts";
export {
  ConfigError,
  MachineNotListedError,
  type Problem,
  problemOf,
  renderProblems,
} from "./problem.ts";
export { renderConfig } from "./render.ts";
export { SECRET_BYTES_MIN } from "./rules.ts";
export { Secret } from "./secret.ts";
export type { SettingName } from "./settings.ts";
