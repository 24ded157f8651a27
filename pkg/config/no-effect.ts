import { type SettingName, settingOf, type Values } from "./settings.ts";

/** CF-36: each says that the node is one of several, so it must not run alone by default. */
export const PEER_SETTINGS: readonly SettingName[] = [
  "cluster.ha.role",
  "cluster.ha.peer_addr",
  "cluster.ha.peers",
  "cluster.ha.arbiter",
  "cluster.ha.arbiter_addr",
  "cluster.raft.bootstrap",
  "cluster.raft.join",
  "cluster.raft.learner",
  "cluster.raft.peers",
  "cluster.region_id",
  "cluster.primary_region",
  "cluster.remote_regions",
];

/** Returns why the start is refused, if a setting without effect needs a mode that was not given. */
export function whyModeNeeded(name: SettingName, v: Values): string | undefined {
  if (v.witness || !PEER_SETTINGS.includes(name)) return undefined;
  const modes = settingOf(name).modes?.join(", ");
  return `is set, but NORNICDB_CLUSTER_MODE (cluster.mode) is not, so this node would run alone; set the mode (${modes}), or set standalone to ignore this setting`;
}

/** CF-38: returns why the start is refused, if a setting without effect suggests a backup. */
export function whyUrlNeeded(name: SettingName, v: Values): string | undefined {
  if (v.witness || !name.startsWith("backup.") || v["backup.url"] !== null) return undefined;
  return "is set, but NORNICDB_BACKUP_URL (backup.url) is not, so there would be no backup; set the URL, or unset this setting";
}

/**
 * Returns a warning if the setting is set but has no effect, for example in the configured mode
 * (rule CF-26); otherwise undefined. A setting at its default value never gets a warning.
 * @param v - the values of all settings
 */
export function whyNoEffect(name: SettingName, v: Values): string | undefined {
  const { kind, default: preset, modes } = settingOf(name);
  const value: unknown = v[name];
  if (value === null) return undefined;
  if (preset !== null && kind.format(value) === kind.format(kind.parse(preset))) return undefined;
  if (name === "cluster.write_consistency") return whyWeaker(v);
  if (name.startsWith("backup.")) return whyNoBackup(name, v);
  if ((name === "memory_bytes" || name === "cluster.node_from_peers") && v.witness)
    return "has no effect on a witness: set it on the nodes";
  if (modes === undefined) return undefined;
  const mode = v["cluster.mode"];
  if (!v.witness) {
    const text = `has no effect in mode ${mode}, only in ${modes.join(", ")}`;
    return modes.includes(mode) ? undefined : text;
  }
  // A witness uses only the settings that all clustered modes share.
  return modes.length > 2 ? undefined : "has no effect on a witness: set it on the nodes";
}

function whyNoBackup(name: SettingName, v: Values): string | undefined {
  const url = v["backup.url"];
  if (v.witness) return "has no effect on a witness: set it on the nodes";
  if (url === null) return "has no effect without NORNICDB_BACKUP_URL";
  if (v["backup.append_only"] && ["backup.retention", "backup.retain_snapshots"].includes(name))
    return "has no effect: the backup is append-only";
  const isUnused = name.startsWith("backup.s3.") && !url.startsWith("s3:");
  return isUnused ? "has no effect: the backup is in a directory" : undefined;
}

/** A write consistency that is weaker than the mode's guarantee has no effect. */
function whyWeaker(v: Values): string | undefined {
  const level = v["cluster.write_consistency"];
  if (level !== "ONE" && level !== "LOCAL_ONE") return undefined;
  const mode = v["cluster.mode"];
  if (mode === "raft" || mode === "multi_region") {
    return `has no effect: in mode ${mode} a write always waits for a majority`;
  }
  const syncMode = v["cluster.ha.sync_mode"];
  if (mode === "standalone" || syncMode === "async") return undefined;
  return `has no effect: in sync mode ${syncMode} a write waits for a standby`;
}
