import { existsSync } from "node:fs";
import type { Config, Environment, LoadedConfig } from "../../config/index.ts";
import { sqliteFile as replicaFile } from "../../data-dir/layout.ts";
import type { FileSettings } from "../../files/listed-paths.ts";
import type { Logger } from "../../runtime/index.ts";
import { pinoLogger } from "../../runtime/node/logger.ts";
import { type CheckedDefinition, checkDefinition } from "../../sqlite/api/definition.ts";
import { invalid } from "../../sqlite/errors.ts";
import { SQLITE_KIND } from "../kinds/sqlite.ts";
import { loadApplicationSettings } from "../settings/application-settings.ts";
import { toConfig } from "../settings/config-sources.ts";
import { refuseVolatileData } from "../settings/volatile-data.ts";
import { clientVariables } from "./client-variables.ts";
import { fileSettings } from "./file-settings.ts";
import { standardErrorLogger } from "./standard-error-logger.ts";
import { fromStartDirectory, START_DIRECTORY } from "./start-directory.ts";

export interface ApplicationSettings {
  readonly config: Config;
  readonly definition: CheckedDefinition;
  readonly files: FileSettings;
  /** No output waits for the files. */
  readonly isFilesAsync?: boolean;
  readonly logger: Logger;
  /** Those about the settings. Only the process that starts the node logs them. */
  readonly warnings: readonly Parameters<Logger["log"]>[];
}

/**
 * The settings of an application's node, with absolute paths.
 * @throws ConfigError with every invalid setting
 */
export function applicationSettings(
  env: Environment,
): ApplicationSettings & { readonly isLogLevelSet: boolean } {
  const loaded = loadApplicationSettings({ env }, START_DIRECTORY, true);
  const { sqliteFile, dataDir } = loaded.config;
  if (sqliteFile === undefined) checkWithoutDatabase(loaded.config);
  const warnings: Parameters<Logger["log"]>[] = [];
  const collector: Logger = { log: (...line) => void warnings.push(line), child: () => collector };
  if (loaded.dataDirRisk)
    refuseVolatileData(loaded.dataDirRisk, existsSync(replicaFile({ dataDir })), collector);
  // `toConfig` would report the log level as unused.
  const { NORNICDB_LOG_LEVEL: _level, ...others } = env;
  const sources = { env: others, settings: { data_dir: dataDir }, logger: collector };
  const from = sqliteFile && fromStartDirectory(sqliteFile);
  const config = forNode(toConfig({ ...sources, takesFiles: true }, SQLITE_KIND));
  return {
    config,
    files: fileSettings(loaded, config, from),
    isFilesAsync: loaded.values.files_sync_mode === "async",
    definition: {
      ...checkDefinition({ from }),
      isApplicationFile: from !== undefined,
      hasOnlyFiles: from === undefined,
      isTrial: env.NORNIC_TRIAL === "1",
    },
    logger: loggerOf(loaded),
    isLogLevelSet: loaded.origins.get("log.level")?.source !== "default",
    warnings,
  };
}

function checkWithoutDatabase({ mode, files, hrana }: Config): void {
  if (files === undefined && mode !== "standalone")
    throw invalid(
      "nothing would be replicated: list the application's data in NORNICDB_FILES, or name its database in NORNICDB_SQLITE_FILE. To find the paths, run it once in standalone mode, and then nornicctl doctor",
    );
  if (hrana !== undefined)
    throw invalid(
      "NORNICDB_HRANA_ADDR serves only the database in NORNICDB_SQLITE_FILE, which is not set: set that variable, or remove the address",
    );
}

/** The variables of a process that uses the running node, and never starts one. */
export function clientEnvironment({
  config,
  definition,
  files,
}: Pick<ApplicationSettings, "config" | "definition" | "files">): Record<string, string> {
  return clientVariables({ dataDir: config.dataDir, file: definition.from }, files);
}

/** Makes the directories absolute. A node warns of `sqliteFile` and `files`, which only this module uses. */
function forNode({ sqliteFile: _used, files: _listed, ...config }: Config): Config {
  const cluster = { ...config.cluster, dataDir: fromStartDirectory(config.cluster.dataDir) };
  return { ...config, cluster, dataDir: fromStartDirectory(config.dataDir) };
}

/** Both loggers write synchronously, because the application's thread blocks while it waits. */
function loggerOf({ config, origins }: LoadedConfig): Logger {
  if (origins.get("log.level")?.source === "default") return standardErrorLogger();
  return pinoLogger({ level: config.log.level }).logger;
}
