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

export {
  formatHostPort,
  type HostPort,
  isLoopback,
  isWildcard,
  type PeerAddress,
} from "./address.js";
export { type ChangedSettings, changedSettings } from "./changed-settings.js";
export type {
  BackupConfig,
  BoltConfig,
  ClientTlsConfig,
  ClusterConfig,
  Config,
  EndpointConfig,
  HaConfig,
  LogRetentionConfig,
  RaftConfig,
  RegionConfig,
  TlsConfig,
} from "./config.js";
export { decodeText } from "./decode-text.js";
export { type Environment, nodeVariables, readEnvironment } from "./environment.js";
export { type Auth, backupUrl, type SyncFallback } from "./kinds.js";
export { type LoadedConfig, type LoadOptions, loadConfig, type Origin } from "./load.js";
export { ConfigError, type Problem, renderProblems } from "./problem.js";
export { FILE_CHARACTERS_MAX } from "./read-yaml.js";
export { renderConfig } from "./render.js";
export { SECRET_BYTES_MIN } from "./rules.js";
export { Secret } from "./secret.js";
export { LIVE_FILES, type SettingName } from "./settings.js";
