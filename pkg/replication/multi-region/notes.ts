import { type EventTexts, error, info, recorded, warn } from "../mode/events.ts";
import type { RegionNote } from "./core/index.ts";

export type RegionEvent =
  | RegionNote
  | "region_promoted"
  | "region_forked"
  | "region_copied"
  | "region_past_retention"
  | "region_merging"
  | "region_merged"
  | "region_recovered"
  | "region_differs"
  | "region_repaired"
  | "region_settled"
  | "region_removed"
  | "region_foreign"
  | "region_unsettled"
  | "region_waits"
  | "region_clock_back"
  | "region_disagrees"
  | "region_facts_unknown";

/** The log level and message of each region event. */
export const REGION_EVENTS: EventTexts<RegionEvent> = {
  region_reached: info("[region] Another region answers; it gets the changes that it lacks"),
  region_unreachable: warn("[region] Another region does not answer"),
  region_is_ahead: error(
    "[region] This region's data is an old copy: another region has changes that it lost",
  ),
  region_forked: recorded(
    error("[region] This region's history has forked: no writes until nornicctl region rejoin"),
  ),
  region_copied: recorded(info("[region] This region has copied another region's data")),
  region_past_retention: recorded(
    warn("[region] Changes that a region lacks were dropped; it will merge this region's state"),
  ),
  region_merging: info("[region] Fetching another region's state to merge it"),
  region_merged: recorded(info("[region] The merge of another region's state is committed")),
  region_recovered: info("[region] This region accepts writes again"),
  region_differs: error("[region] Entities differ from those of another region"),
  region_repaired: recorded(warn("[region] Entities were replaced with another region's copies")),
  region_refuses: recorded(error("[region] Another region refuses this region's changes")),
  region_clock_ahead: warn("[region] Another region's clock exceeds the drift bound"),
  region_clock_back: info("[region] Another region's clock is in bounds again"),
  region_promoted: recorded(info("[region] The promoted region has changed")),
  region_relayed: info("[region] Relaying a third region's changes"),
  region_settled: info("[region] The region's settings are in force"),
  region_removed: warn("[region] A region is removed: no more changes are exchanged with it"),
  region_foreign: error(
    "[region] This node has the data of another region: no writes until nornicctl region adopt",
  ),
  region_waits: warn(
    "[region] No writes yet: a member does not answer, or does not run multi_region",
  ),
  region_unsettled: error(
    "[region] The region's settings were refused: no writes until they are corrected",
  ),
  region_disagrees: error(
    "[region] Another region has other settings; its changes are refused until they agree",
  ),
  region_facts_unknown: warn("[region] The state cannot be read now"),
};
