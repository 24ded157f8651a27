/**
 * Rolling upgrades by format level, the version of the rules by which log entries are applied. On
 * `finish upgrade`, the receiving node checks that every member supports the new level, and the
 * leader appends a `level` entry. All nodes therefore change their apply behavior at the same log
 * index.
 */

export { FormatLevelCache } from "./format-level-cache.js";
export { type LinkedClusters, type MemberResponse, Upgrade, type UpgradeDeps } from "./upgrade.js";
