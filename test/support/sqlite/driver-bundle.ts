/** Bundled beside the threads' programs, so that one process can run the drivers on several nodes. */

import { createRequire } from "node:module";
import type { Environment } from "../../../pkg/config/index.ts";
import type { Logger } from "../../../pkg/runtime/index.ts";
import { checkDefinition } from "../../../pkg/sqlite/api/definition.ts";
import { betterSqlite3Module } from "../../../pkg/sqlite/drivers/better-sqlite3/module.ts";
import { sqlite3Module } from "../../../pkg/sqlite/drivers/sqlite3/module.ts";
import { loadSettings } from "../../../pkg/wiring/settings/load-settings.ts";
import { fileSettings } from "../../../pkg/wiring/sqlite/file-settings.ts";
import { startDriverNode } from "../../../pkg/wiring/sqlite/thread/start-driver-node.ts";

/** @param realSqlite3 - the directory of that package */
export function startDrivers(
  env: Environment,
  logger: Logger,
  isReplicated: (file: string) => boolean,
  realSqlite3: string,
) {
  const loaded = loadSettings({ env });
  const { config } = loaded;
  const settings = {
    config,
    definition: checkDefinition({}),
    files: fileSettings(loaded, config, ""),
    logger,
    warnings: [],
  };
  const { node, close } = startDriverNode({ dataDir: config.dataDir, file: "", logger, settings });
  const nodeOf = (file: string) => (isReplicated(file) ? node : undefined);
  const sqlite3 = sqlite3Module(nodeOf, () => createRequire(import.meta.url)(realSqlite3));
  return { node, close, sqlite3, Database: betterSqlite3Module(nodeOf) };
}
