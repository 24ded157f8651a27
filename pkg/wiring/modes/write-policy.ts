import { isActiveActive } from "../../config/config.ts";
import type { Config } from "../../config/index.ts";
import type { WritePolicy } from "../../replication/client/write-consistency.ts";

/**
 * Derives the extra acknowledgements that a write must wait for to satisfy
 * `cluster.write_consistency`.
 * @returns undefined if the mode's own guarantee is sufficient
 */
export function toWritePolicy(config: Config): WritePolicy | undefined {
  const { mode, ha, region, nodeId } = config;
  const level = config.cluster.writeConsistency;
  if (mode === "standalone" || level === "ONE" || level === "LOCAL_ONE") return undefined;
  if (mode === "ha_standby") {
    const standbys = ha.peer === null ? ha.peers.filter(({ id }) => id !== nodeId).length : 1;
    const replicas = level === "ALL" ? standbys : Math.floor((standbys + 1) / 2);
    // The `persisted` durability level already waits for one standby to fsync, so set `replicas`
    // only if more standbys are required.
    return { level, durability: "persisted", replicas: replicas > 1 ? replicas : undefined };
  }
  if (level !== "ALL") return undefined;
  const hasRegions = isActiveActive(config) && region.remotes.length > 0;
  return { level, durability: hasRegions ? "region" : "quorum", replicas: "all" };
}
