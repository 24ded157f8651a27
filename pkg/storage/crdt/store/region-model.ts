import { checkRecords } from "../../integrity/check-records.ts";
import { inspectContent } from "../../integrity/inspect-content.ts";
import { graphModel } from "../../sqlite/graph/graph-model.ts";
import { indexMaintenance } from "../../sqlite/graph/index-entries.ts";
import type { SqliteModel } from "../../sqlite/model.ts";
import { type RegionalOptions, strategyOf } from "../apply/open-session.ts";
import { RegionalRules } from "../apply/regional-rules.ts";
import { RegionContent, repairRegion } from "./region-content.ts";
import { regionFile } from "./region-file.ts";
import { WriterRegionLog } from "./region-log.ts";
import { REGION_TABLES, SqliteRegionStore } from "./sqlite-regions.ts";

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
