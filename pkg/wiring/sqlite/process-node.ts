/** The one node of a process that uses the drivers. It starts when the file is first opened. */

import { writeFileSync } from "node:fs";
import path from "node:path";
import { isMainThread } from "node:worker_threads";
import type { Config, LoadedConfig } from "../../config/index.js";
import type { Logger } from "../../runtime/index.js";
import {
  beforeEndingSignal,
  beforeProcessExit,
  writeStandardError,
} from "../../runtime/node/host-process.js";
import { pinoLogger } from "../../runtime/node/logger.js";
import { warningLogger } from "../../runtime/node/warning-logger.js";
import { checkDefinition } from "../../sqlite/definition.js";
import { withHint } from "../../sqlite/drivers/errors.js";
import type { DriverNode } from "../../sqlite/drivers/node.js";
import { SQLITE_KIND } from "../kinds/sqlite.js";
import { loadApplicationSettings } from "../settings/application-settings.js";
import { toConfig } from "../settings/config-sources.js";
import { fromStartDirectory, START_DIRECTORY } from "./preload/start-directory.js";
import { recordOtherOpen, recordReplicatedOpen } from "./preload/unopened-file.js";
import { isSamePath, pathOf, replicatedFile } from "./replicated-path.js";
import { startDriverNode } from "./start-driver-node.js";

let node: DriverNode | undefined;

/**
 * @returns undefined if the real driver must open this name
 * @throws Error if the name may be the replicated file, and this thread cannot serve it
 */
export function nodeOf(filename: string): DriverNode | undefined {
  const opened = pathOf(filename);
  if (opened === undefined) return undefined;
  const file = replicatedFile();
  if (file === undefined)
    throw new Error(
      `NORNICDB_SQLITE_FILE is not set: set it to the file to replicate, such as ${opened}`,
    );
  if (!isSamePath(opened, file)) {
    recordOtherOpen(path.resolve(opened));
    return undefined;
  }
  recordReplicatedOpen();
  // A worker receives no signals, and terminating it would end the node in the middle of a write.
  if (!isMainThread)
    throw new Error(
      `${file} is replicated, and a worker thread cannot open it: use the main thread, or a libSQL client with NORNICDB_HRANA_ADDR`,
    );
  node ??= start(file);
  return node;
}

function start(file: string): DriverNode {
  const loaded = loadApplicationSettings({ env: process.env }, START_DIRECTORY);
  const logger = loggerOf(loaded);
  if (loaded.dataDirWarning) logger.log("warn", "configuration_doubtful", loaded.dataDirWarning);
  // `toConfig` would report the log level as unused.
  const { NORNICDB_LOG_LEVEL: _level, ...env } = process.env;
  const settings = { data_dir: loaded.config.dataDir };
  const config = forNode(toConfig({ env, settings, logger }, SQLITE_KIND));
  const definition = { ...checkDefinition({ from: file }), isApplicationFile: true };
  const started = startDriverNode(config, definition, {
    logger,
    origins: loaded.origins,
    // Until then the thread may be blocked, and only the default action of a signal can end it.
    onReady() {
      createPlaceholder(file);
      beforeEndingSignal(stop);
    },
  });
  const stop = (): boolean => {
    try {
      started.closeBlocking();
      return true;
    } catch (error) {
      writeStandardError(`nornic-replication: The stop failed: ${withHint(error as Error)}\n`);
      return false;
    }
  };
  beforeProcessExit(stop);
  return started.node;
}

/** Makes the directories absolute. A node warns of `sqliteFile`, which only this module uses. */
function forNode({ sqliteFile: _used, ...config }: Config): Config {
  const cluster = { ...config.cluster, dataDir: fromStartDirectory(config.cluster.dataDir) };
  return { ...config, cluster, dataDir: fromStartDirectory(config.dataDir) };
}

/** Both loggers write synchronously, because the application's thread blocks while it waits. */
function loggerOf({ config, origins }: LoadedConfig): Logger {
  if (origins.get("log.level")?.source !== "default")
    return pinoLogger({ level: config.log.level }).logger;
  return warningLogger((message, { code, detail }) =>
    writeStandardError(`nornic-replication: [${code}] ${message}${detail ? ` ${detail}` : ""}\n`),
  );
}

/** Creates an empty file, as SQLite does. Applications take a missing one for a new installation. */
function createPlaceholder(file: string): void {
  try {
    writeFileSync(file, "", { flag: "wx" });
  } catch {
    // The file exists, or its directory is missing or read-only. The node needs neither.
  }
}
