import { isActiveActive } from "../../config/config.ts";
import type { Config } from "../../config/index.ts";
import type { SettingValues } from "../../replication/peers/shared-settings.ts";

/**
 * The settings of which only the leader's take effect, and which decide what happens to data.
 * Timings may differ between members.
 * @param resolves - whether the storage has an application-defined conflict resolver
 */
export function sharedSettingsOf(
  { mode, ha, region, backup }: Config,
  resolves: boolean,
): SettingValues {
  const common = backupSettingsOf(backup);
  if (mode === "ha_standby") {
    return {
      ...common,
      "cluster.ha.sync_mode": ha.syncMode,
      "cluster.ha.sync_fallback": ha.syncFallback.kind,
      "cluster.ha.arbiter": ha.arbiter,
      "cluster.ha.partition_policy": ha.partitionPolicy,
    };
  }
  if (!isActiveActive({ mode, region })) return common;
  const remotes = [...new Set(region.remotes.map(({ id }) => id))].sort();
  return {
    ...common,
    "cluster.region_id": region.id ?? "",
    "cluster.remote_regions": `[${remotes.join(", ")}]`,
    "cluster.conflict_strategy": resolves ? "resolver" : region.conflictStrategy,
    "cluster.cross_region_mode": region.mode,
    "cluster.cross_region_kept_changes": `${region.keptChangesMax}`,
    "cluster.region_clock_drift": `${region.clockDriftMs}ms`,
    "cluster.tombstone_retention": `${region.tombstoneMs}ms`,
  };
}

function backupSettingsOf(backup: Config["backup"]): SettingValues {
  if (backup.url === null) return { "backup.url": "unset" };
  return {
    // The members may mount one backup directory at different paths.
    "backup.url": "set",
    "backup.retention": `${backup.retentionMs / 1_000}s`,
    "backup.retain_snapshots": `${backup.snapshotsMin}`,
    "backup.append_only": `${backup.appendOnly === true}`,
    "backup.restore_if_empty": `${backup.restoreIfEmpty === true}`,
  };
}
