/** The published openers of the built-in stores, which check their options. */

import { ReplicationError } from "../replication/errors.ts";
import { OptionChecker, type OptionRules } from "../replication/options/checker.ts";
import { ANY, COUNT, FUNCTION, INTERNAL, oneOf, STRING } from "../replication/options/rules.ts";
import { toLogger } from "../runtime/index.ts";
import { warningLogger } from "../runtime/node/warning-logger.ts";
import * as objects from "../storage/objects/open-object-catalogue.ts";
import * as region from "../storage/open-region-storage.ts";
import * as graph from "../storage/open-sqlite-storage.ts";
import type { SqliteStorageOptions } from "../storage/sqlite/sqlite-storage.ts";

const STORE_RULES: OptionRules<objects.ObjectCatalogueOptions> = {
  path: STRING,
  clusterId: ANY,
  logger: ANY,
  rememberedRequestsMax: COUNT,
  sizeBytesMax: COUNT,
  changeHistoryBytes: COUNT,
  diskReserveBytes: COUNT,
  timers: INTERNAL,
};

const GRAPH_RULES: OptionRules<SqliteStorageOptions> = {
  ...STORE_RULES,
  threads: oneOf(["worker", "single"]),
  onFailure: FUNCTION,
  writerProgram: INTERNAL,
  clock: INTERNAL,
};

const REGION_RULES: OptionRules<region.RegionStorageOptions> = {
  ...GRAPH_RULES,
  resolver: ANY,
  rules: INTERNAL,
  isOffline: INTERNAL,
};

function checked<Open extends (options: never) => Promise<unknown>>(
  open: Open,
  rules: typeof STORE_RULES,
): Open {
  const checker = new OptionChecker<objects.ObjectCatalogueOptions>(rules);
  const openChecked = async (given: unknown): Promise<unknown> => {
    const logger = toLogger(Object(given).logger) ?? warningLogger();
    const options = checker.check(typeof given === "string" ? { path: given } : given, logger);
    if (options.path !== undefined) return open({ ...options, logger } as never);
    throw new ReplicationError("INVALID", "path must name the store's file", { field: "path" });
  };
  return openChecked as unknown as Open;
}

/**
 * Opens the graph's store, and creates its file if it is missing. To replicate your own SQLite
 * database, use `openSqlite` of `nornic-replication/sqlite` instead.
 */
export const openSqliteStorage = checked(graph.openSqliteStorage, GRAPH_RULES);
/** Opens the graph's store for the mode `multi_region`. */
export const openRegionStorage = checked(region.openRegionStorage, REGION_RULES);
/** Opens the object catalogue, which applies commands in the calling thread. */
export const openObjectCatalogue = checked(objects.openObjectCatalogue, STORE_RULES);
