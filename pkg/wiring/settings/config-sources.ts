import {
  type Config,
  ConfigError,
  type Environment,
  type LoadedConfig,
  type LoadOptions,
  loadConfig,
  nodeVariables,
  renderProblems,
} from "../../config/index.js";
import type { Logger } from "../../runtime/index.js";
import { loadSettings } from "./load-settings.js";

/** Where an embedded node takes its settings from. `dataDir` and `settings` override `env`. */
export interface ConfigSources {
  /**
   * Usually `process.env`. Its `NORNICDB_` variables and the file named by `NORNICDB_CONFIG` are
   * read as `nornicd` reads them. If omitted, the environment is ignored, and a warning lists the
   * `NORNICDB_` variables that are set.
   */
  readonly env?: Environment | undefined;
  /** The data directory; created if missing. */
  readonly dataDir?: string | undefined;
  /** Any setting by its name, such as `{ "cluster.mode": "raft" }`. */
  readonly settings?: LoadOptions["overrides"];
}

const SOURCES = ["env", "dataDir", "settings"];

/**
 * Loads the configuration and reports its warnings.
 * @throws ConfigError with every invalid setting
 */
export function loadSources(sources: ConfigSources, logger: Logger | undefined): LoadedConfig {
  const { env, dataDir, settings } = sources;
  const dataDirSetting = settings?.data_dir ?? dataDir;
  const overrides = {
    ...settings,
    ...(dataDirSetting === undefined ? {} : { data_dir: dataDirSetting }),
  };
  const unread = env === undefined ? nodeVariables(process.env) : [];
  if (unread.length > 0) {
    const text = `${unread.join(", ")}: set but not read. Pass \`env: process.env\` to read the environment, or \`env: {}\` to ignore it`;
    warn(logger, "environment_not_read", text);
  }
  const loaded = env === undefined ? loadConfig({ overrides }) : loadSettings({ env, overrides });
  for (const problem of loaded.warnings) {
    warn(logger, "configuration_doubtful", renderProblems([problem]));
  }
  warnOfUnused(loaded, /^log\./, "the library logs to its option `logger`", logger);
  return loaded;
}

export function warnOfUnused(
  { origins, values }: LoadedConfig,
  settings: RegExp,
  reason: string,
  logger: Logger | undefined,
): void {
  const given = [...origins]
    .filter(([name, { source }]) => settings.test(name) && source !== "default")
    .filter(([name]) => values[name] !== false)
    .map(([, { detail }]) => detail);
  if (given.length === 0) return;
  warn(logger, "configuration_doubtful", `${given.join(", ")}: has no effect: ${reason}`);
}

/**
 * Loads the configuration of a node without client listeners.
 * @throws ConfigError for invalid settings, or if `source` has a key that `ConfigSources` does not
 * define
 */
export function toConfig(source: Config | ConfigSources, logger: Logger | undefined): Config {
  if ("logKeeping" in source) return source;
  const sentence = `is not one of ${SOURCES.join(", ")}. Settings belong in \`settings\`, other options in the last argument; of loadConfig's result, pass \`config\``;
  const problems = Object.keys(source)
    .filter((key) => !SOURCES.includes(key))
    .map((setting) => ({ setting, given: null, allowed: null, nearest: null, sentence }));
  if (problems.length > 0) throw new ConfigError(problems.slice(0, 1));
  const loaded = loadSources(source, logger);
  const reason = "only openGraph and nornicd serve and authenticate clients";
  if (loaded.config.admin === undefined) {
    const remedy = "for health routes, metrics and nornicctl, set NORNICDB_ADMIN_ADDR";
    warnOfUnused(
      loaded,
      /^(auth|import_dir|(http|bolt|sql|tls)\.)/,
      `${reason}; ${remedy}`,
      logger,
    );
  } else {
    warnOfUnused(
      loaded,
      /^(import_dir|http\.(enabled|(advertise_)?addr)|(bolt|sql)\.)/,
      reason,
      logger,
    );
  }
  return loaded.config;
}

/**
 * Logs a warning. Without a logger, emits a process warning, which Node.js prints to standard
 * error.
 */
export function warn(logger: Logger | undefined, event: string, message: string): void {
  if (logger === undefined) process.emitWarning(message, { type: "NornicWarning", code: event });
  else logger.log("warn", event, message);
}
