/**
 * Rolling upgrades by format level. The node that receives the `finish upgrade` admin command
 * checks that every member supports the new level. The leader then appends a log entry that sets
 * the level, so all nodes change their apply behavior at the same log index.
 */

export { FormatLevelCache } from "./format-level-cache.ts";
export { type Founding, InitialLevel, isNewLog } from "./initial-level.ts";
export { FORMAT_QUERY, type LinkedClusters, reportedFormat, Upgrade } from "./upgrade.ts";
