import { checkRecords } from "../../integrity/check-records.js";
import { inspectContent } from "../../integrity/inspect-content.js";
import { graphModel } from "../../sqlite/graph/graph-model.js";
import { indexMaintenance } from "../../sqlite/graph/index-entries.js";
import type { SqliteModel } from "../../sqlite/model.js";
import { type RegionalOptions, strategyOf } from "../apply/open-session.js";
import { RegionalRules } from "../apply/regional-rules.js";
import { RegionContent, repairRegion } from "./region-content.js";
import { regionFile } from "./region-file.js";
import { WriterRegionLog } from "./region-log.js";
import { REGION_TABLES, SqliteRegionStore } from "./sqlite-regions.js";

/**
 * A file that holds a graph without region data is upgraded in place.
 * @param isOffline - a missing resolver fails only what merges values, and not the opening
 */
export function regionModel(
  options: RegionalOptions,
  isOffline = false,
): SqliteModel<RegionalRules> {
  return {
    name: "region",
    layout: graphModel.layout,
    tables: graphModel.tables + REGION_TABLES,
    growsFrom: { ...graphModel, tables: REGION_TABLES },
    hasLargeCommands: true,
    open: (connection) => {
      const store = new SqliteRegionStore(connection);
      store.selfRepairs = true;
      const rules = new RegionalRules(store, options, regionFile(connection, store));
      if (rules.region && !isOffline) strategyOf(rules.region.settings, options.resolver);
      return {
        rules,
        regions: new WriterRegionLog(connection, rules, options.resolver !== undefined),
        takeRepaired: () => store.repaired.splice(0),
        reload: () => {
          store.reload();
          rules.reload();
        },
        flush: () => {
          store.flush();
          rules.flush();
        },
        work: indexMaintenance(store.entries, rules),
        repair: (records) => {
          const repaired = repairRegion(connection, store, records);
          rules.reload();
          return repaired;
        },
      };
    },
    inspect: (connection, query, pause) =>
      inspectContent(new RegionContent(connection), query, pause),
    check: (connection, found, pause, indexCheck) =>
      checkRecords(new RegionContent(connection, indexCheck), found, pause),
  };
}
