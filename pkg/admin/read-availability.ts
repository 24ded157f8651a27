import type { Config } from "../config/index.js";
import { problemsOf } from "../replication/health/earlier-releases.js";
import type { Health, Replicator } from "../replication/index.js";

/** Reads wait for an election, so a proxy should not drop every member during one. */
const ELECTIONS_AWAITED = 3;
/** Below the interval of a proxy's checks, which is also their timeout. */
const CONFIRMATION_TIMEOUT_MS = 800;

/** Whether a node that has caught up can serve a read that names no level. */
export type CanRead = (health: Health) => Promise<boolean>;

export function readAvailability(
  { mode, cluster, raft }: Config,
  replicator: Pick<Replicator, "read">,
): CanRead {
  const level = cluster.readConsistency;
  return async (health) => {
    // Its data no longer changes.
    if (problemsOf(health).some(({ code }) => code === "removed")) return false;
    if (mode === "standalone" || level === "ONE" || level === "LOCAL_ONE") return true;
    if (health.leaderId === null)
      return mode !== "ha_standby" && health.lagMs < ELECTIONS_AWAITED * raft.electionTimeoutMs;
    if (level !== "ALL") return true;
    // Only the leader knows whether every member responds.
    return replicator.read(level, { timeoutMs: CONFIRMATION_TIMEOUT_MS }).then(
      () => true,
      () => false,
    );
  };
}
