import type { LogLevel } from "../../runtime/index.js";
import type { RegionNote } from "./core/index.js";

interface NoteText {
  readonly level: LogLevel;
  readonly text: string;
}

export type RegionEvent =
  | RegionNote
  | "region_promoted"
  | "region_forked"
  | "region_copied"
  | "region_recovered"
  | "region_differs"
  | "region_repaired"
  | "region_settled"
  | "region_foreign"
  | "region_unsettled"
  | "region_waits"
  | "region_clock_back"
  | "region_disagrees"
  | "region_facts_unknown";

/** The log level and message of each region event. */
export const REGION_NOTES: Readonly<Record<RegionEvent, NoteText>> = {
  region_reached: {
    level: "info",
    text: "[region] Another region answers; it gets the changes that it lacks",
  },
  region_unreachable: { level: "warn", text: "[region] Another region does not answer" },
  region_needs_copy: {
    level: "error",
    text: "[region] Another region needs a copy: the changes it lacks are no longer retained",
  },
  region_is_ahead: {
    level: "error",
    text: "[region] This region's data is an old copy: another region has changes that it lost",
  },
  region_forked: {
    level: "error",
    text: "[region] This region's history has forked: no writes until nornicctl region rejoin",
  },
  region_copied: { level: "info", text: "[region] This region has copied another region's data" },
  region_recovered: { level: "info", text: "[region] This region accepts writes again" },
  region_differs: { level: "error", text: "[region] Entities differ from those of another region" },
  region_repaired: {
    level: "warn",
    text: "[region] Entities were replaced with another region's copies",
  },
  region_refuses: { level: "error", text: "[region] Another region refuses this region's changes" },
  region_clock_ahead: {
    level: "warn",
    text: "[region] Another region's clock exceeds the drift bound",
  },
  region_clock_back: { level: "info", text: "[region] Another region's clock is in bounds again" },
  region_promoted: { level: "info", text: "[region] The promoted region has changed" },
  region_given_up: {
    level: "error",
    text: "[region] A region was given up: it gets no changes until nornicctl region readmit",
  },
  region_relayed: { level: "info", text: "[region] Relaying a third region's changes" },
  region_settled: { level: "info", text: "[region] The region's settings are in force" },
  region_foreign: {
    level: "error",
    text: "[region] This node has the data of another region: no writes until nornicctl region adopt",
  },
  region_waits: {
    level: "warn",
    text: "[region] No writes yet: a member does not answer, or does not run multi_region",
  },
  region_unsettled: {
    level: "error",
    text: "[region] The region's settings were refused: no writes until they are corrected",
  },
  region_disagrees: {
    level: "error",
    text: "[region] Another region has other settings; its changes are refused until they agree",
  },
  region_facts_unknown: { level: "warn", text: "[region] The state cannot be read now" },
};
