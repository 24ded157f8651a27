/** Reads the arguments that every entry point takes: where the settings come from, and options. */

import { existsSync } from "node:fs";
import { resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";
import {
  type Config,
  ConfigError,
  type Environment,
  type LoadedConfig,
  type LoadOptions,
  problemOf,
  renderProblems,
} from "../../config/index.ts";
import { reloadConfig } from "../../config/load.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { DEFAULT_LIMITS, type ReplicationLimits } from "../../replication/limits.ts";
import { OptionChecker, type OptionRules } from "../../replication/options/checker.ts";
import {
  ANY,
  COUNT,
  INTERNAL,
  matching,
  OBJECT,
  withMethods,
} from "../../replication/options/rules.ts";
import { type Logger, silentLogger, toLogger, type WithAnyLogger } from "../../runtime/index.ts";
import { warningLogger } from "../../runtime/node/warning-logger.ts";
import { FILES_VARIABLE } from "../../runtime/node/writer-mark.ts";
import { configForKind } from "../kinds/check-kind.ts";
import type { StateKind } from "../kinds/state-kind.ts";
import type { CreateReplicatorOptions } from "../replicator-options.ts";
import { checkDataDir } from "./check-data-dir.ts";
import { loadSettings, type SettingsSources } from "./load-settings.ts";
import { checkUnreadEnvironment } from "./unread-environment.ts";
import { refuseVolatileData } from "./volatile-data.ts";

/** Where an embedded node takes its settings from. `dataDir` and `settings` override `env`. */
export interface ConfigSources {
  /**
   * Usually `process.env`. Its `NORNICDB_` variables and the file named by `NORNICDB_CONFIG` are
   * read as `nornicd` reads them. If omitted, the environment is not read, and a variable that sets
   * the mode, peers, data directory, backup or configuration file is an error.
   */
  readonly env?: Environment | undefined;
  /** The data directory; created if missing. Default: `NORNICDB_DATA_DIR`, then `./data`. */
  readonly dataDir?: string | undefined;
  /** Any setting by its name, such as `{ "cluster.mode": "raft" }`. */
  readonly settings?: LoadOptions["overrides"];
}

/** The options of every entry point. They may be passed in the source or after it. */
export type OpenOptions = ConfigSources & WithAnyLogger<CreateReplicatorOptions>;

/** The data directory, options, or the result of `loadConfig` or its `config`. */
export type NodeSource<Options = OpenOptions> = string | URL | Options | Config | LoadedConfig;

/** Both arguments of an entry point, merged and checked. */
export interface NodeArguments
  extends ConfigSources,
    CreateReplicatorOptions,
    Partial<LoadedConfig> {
  readonly logger: Logger;
}

interface Sources extends NodeArguments {
  /** The caller replicates the setting `files`, or refuses it. */
  readonly takesFiles?: boolean;
}

const isConfig = (value: unknown): value is Config => "logKeeping" in Object(value);

const SOURCE_RULES: OptionRules<ConfigSources> = {
  env: { ...OBJECT, aliases: ["environment"] },
  dataDir: {
    expected: "the path of a directory",
    parse: (value) => {
      if (typeof value === "string") return value;
      return Object(value).protocol === "file:" ? fileURLToPath(value as URL) : undefined;
    },
    aliases: ["dataDirectory"],
  },
  settings: { ...OBJECT, aliases: ["overrides"] },
};

const NODE_RULES: OptionRules<NodeArguments> = {
  ...SOURCE_RULES,
  logger: ANY,
  metrics: withMethods("an object with counter, gauge and histogram methods", "counter"),
  limits: OBJECT,
  network: withMethods("an object with connect and listen methods", "connect", "listen"),
  config: { ...INTERNAL, ...matching("a configuration from loadConfig", isConfig) },
  values: INTERNAL,
  origins: INTERNAL,
  warnings: INTERNAL,
};

const LIMITS = new OptionChecker<Partial<ReplicationLimits>>(
  Object.fromEntries(
    Object.keys(DEFAULT_LIMITS).map((name) => [name, COUNT]),
  ) as OptionRules<ReplicationLimits>,
  optionError,
);

/**
 * @param own - the rules of the options that only this entry point has
 * @throws ConfigError for an unknown or invalid option
 */
export function readArguments<Own extends object>(
  source: unknown,
  more: unknown,
  own: OptionRules<Own>,
): NodeArguments & Own {
  const rules = { ...NODE_RULES, ...own } as OptionRules<NodeArguments & Own>;
  const first = toOptions(source, rules);
  const second = toOptions(more, rules);
  const given = { ...second, ...first, ...withoutUndefined(second) };
  if (first.settings && second.settings) given.settings = { ...first.settings, ...second.settings };
  const fallback = toLogger(given.logger) ?? warningLogger();
  const options = new OptionChecker<NodeArguments & Own>(rules, optionError).check(given, fallback);
  if (options.dataDir !== undefined) checkDataDir(options.dataDir, options.dataDir !== source);
  const logger = toLogger(options.logger) ?? fallback;
  if (!options.config && !options.env) checkUnreadEnvironment(overridesOf(options), false, logger);
  return { ...options, logger, limits: withoutUndefined(LIMITS.check(options.limits, logger)) };
}

function toOptions(source: unknown, rules: object): Partial<NodeArguments> {
  if (source === undefined || source === null) return {};
  if (typeof source !== "object" || "href" in source || Symbol.iterator in source)
    return { dataDir: source as string };
  if ("then" in source) throw optionError("source", "is a promise; await it first");
  if (!isConfig(source)) return source;
  // A configuration that was spread beside options. It has a `dataDir` and a `bolt` of its own.
  const { dataDir: _dataDir, bolt: _bolt, ...fields } = source;
  const options = Object.entries(fields).filter(([name]) => name in rules);
  return { ...Object.fromEntries(options), config: source };
}

function withoutUndefined<T extends object>(object: T): T {
  return Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined)) as T;
}

function optionError(setting: string, sentence: string): ConfigError {
  return new ConfigError([problemOf(setting, sentence)]);
}

function overridesOf({ dataDir, settings }: ConfigSources): NonNullable<LoadOptions["overrides"]> {
  return {
    ...(dataDir !== undefined && { data_dir: dataDir }),
    ...withoutUndefined(settings ?? {}),
  };
}

const LOAD_OPTIONS = new OptionChecker<SettingsSources & ConfigSources>(
  { ...SOURCE_RULES, overrides: OBJECT, flags: OBJECT, file: ANY, interfaces: OBJECT },
  optionError,
);

/**
 * Loads the settings without opening a node. Precedence, highest first: `overrides` (or `settings`
 * and `dataDir`), `flags`, `env`, `file` (by default that of `NORNICDB_CONFIG`), the defaults.
 * @throws ConfigError listing every problem, including an unreadable file
 * @example
 * ```ts
 * import { loadConfig } from "nornic-replication";
 *
 * const { config, warnings } = loadConfig({ env: process.env });
 * console.log(config.mode, config.dataDir, warnings);
 * ```
 */
export function loadConfig(given: SettingsSources & Omit<ConfigSources, "env"> = {}): LoadedConfig {
  const options = LOAD_OPTIONS.check(given, warningLogger());
  const overrides = { ...overridesOf(options), ...options.overrides };
  if (!options.env) checkUnreadEnvironment(overrides, options.file !== undefined, silentLogger);
  return loadSettings({ ...options, overrides });
}

/** The origins of the settings are unknown for a configuration that the application has built. */
export type NodeConfig = Pick<LoadedConfig, "config"> & Partial<LoadedConfig>;

/**
 * Loads the configuration and reports its warnings.
 * @throws ConfigError with every invalid setting
 */
export function loadSources(given: Sources): NodeConfig {
  const loaded = given.config
    ? override(given.config, given)
    : loadSettings({ env: given.env ?? {}, overrides: overridesOf(given) });
  if (!given.takesFiles) refuseListedFiles(loaded.config);
  checkVolatileData(loaded, given.logger);
  if (!reportsWarnings(given)) return loaded;
  for (const problem of loaded.warnings ?? [])
    given.logger.log("warn", "configuration_doubtful", renderProblems([problem]));
  warnOfUnused(loaded, /^log\./, "the library logs to its option `logger`", given);
  return loaded;
}

/** Under `run`, the program inherits the setting of the node that replicates its files. */
function refuseListedFiles({ files }: Config): void {
  if (files === undefined || process.env[FILES_VARIABLE]) return;
  throw new ReplicationError(
    "INVALID",
    "NORNICDB_FILES cannot be used with a node that the program opens itself, because that node replicates no files",
    {
      field: "NORNICDB_FILES",
      hint: "start the program with nornic-replication run; or remove the setting, and keep the files in the database or in shared storage",
    },
  );
}

/** A deployment usually replaces the working directory, and Next.js runs inside its build output. */
function checkVolatileData({ config, origins }: NodeConfig, logger: Logger): void {
  const directory = resolve(config.dataDir);
  const isInBuild = directory.split(sep).includes(".next");
  const isDefault = origins?.get("data_dir")?.source === "default";
  if (!isInBuild && !(isDefault && process.env.NODE_ENV === "production")) return;
  const cause = isInBuild
    ? `is ${directory}, which the next build deletes`
    : `is not set in production, and a deployment may replace the default, ${directory}`;
  const risk = `${cause}; set it to an absolute path outside the application`;
  refuseVolatileData(risk, existsSync(directory), logger);
}

/** An application that passes only the `config` of `loadConfig` has received the warnings. */
function reportsWarnings({ config, warnings }: NodeArguments): boolean {
  return config === undefined || warnings !== undefined;
}

function override(config: Config, given: NodeArguments): NodeConfig {
  const overrides = overridesOf(given);
  const loaded = reloadConfig(config, overrides);
  const ignored = [...(given.env ? ["env"] : []), ...(loaded ? [] : Object.keys(overrides))];
  if (ignored.length > 0)
    throw optionError(
      ignored.join(", "),
      "cannot change this configuration; pass it to loadConfig",
    );
  return loaded ?? { config };
}

export function warnOfUnused(
  { origins, values }: NodeConfig,
  settings: RegExp,
  reason: string,
  given: NodeArguments,
): void {
  const names = [...(origins ?? [])]
    .filter(([name, { source }]) => settings.test(name) && source !== "default")
    .filter(([name]) => values?.[name] !== false)
    .map(([, { detail }]) => detail);
  if (names.length === 0 || !reportsWarnings(given)) return;
  given.logger.log(
    "warn",
    "configuration_doubtful",
    `${names.join(", ")}: has no effect: ${reason}`,
  );
}

/**
 * Loads the configuration of a node without client listeners.
 * @throws ConfigError with every invalid setting
 * @throws ReplicationError `INVALID` if `kind` does not support the mode
 */
export function toConfig(given: Sources, kind?: StateKind): Config {
  const loaded = loadSources(given);
  const config = kind ? configForKind(kind, loaded.config) : loaded.config;
  const reason = "only openGraph and nornicd serve and authenticate clients";
  const servesHrana = loaded.config.hrana !== undefined && kind?.servesHrana === true;
  if (!servesHrana) {
    const scope = "it applies only to the clients of openGraph, nornicd and hrana.addr";
    warnOfUnused(loaded, /^(memory_bytes|query\.(timeout|slow_threshold))$/, scope, given);
  }
  if (loaded.config.admin === undefined && !servesHrana) {
    const remedy = "for health routes, metrics and nornicctl, set NORNICDB_ADMIN_ADDR";
    warnOfUnused(loaded, /^(auth|import_dir|(http|bolt|sql|tls)\.)/, `${reason}; ${remedy}`, given);
  } else {
    const unused = /^(import_dir|http\.(enabled|(advertise_)?addr)|(bolt|sql)\.)/;
    warnOfUnused(loaded, unused, reason, given);
  }
  return config;
}
