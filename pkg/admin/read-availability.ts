import type { Config } from "../config/index.ts";
import type { Health, Replicator } from "../replication/index.ts";
import { isLocalLevel } from "../replication/replicator.ts";

/** Reads wait for an election, so a proxy should not drop every member during one. */
const ELECTIONS_AWAITED = 3;
/** Below the interval of a proxy's checks, which is also their timeout. */
const CONFIRMATION_TIMEOUT_MS = 800;
/** How long a check waits for a follower's read. A slower one continues in the background. */
const FOLLOWER_WAIT_MS = 250;

/** Whether a node that has caught up can serve a read that names no level. */
export type CanRead = (health: Health) => Promise<boolean>;

export function readAvailability(
  { mode, cluster, raft }: Config,
  replicator: Pick<Replicator, "read">,
): CanRead {
  const level = cluster.readConsistency;
  const succeeds = (timeoutMs?: number): Promise<boolean> =>
    replicator.read(level, { timeoutMs }).then(
      () => true,
      () => false,
    );
  let isReading = false;
  let hasFailed = false;

  /** A slow read is no failure, so that load takes no follower out of a proxy. */
  const followerCanRead = async (): Promise<boolean> => {
    if (!isReading) {
      isReading = true;
      void succeeds().then((isOk) => {
        hasFailed = !isOk;
        isReading = false;
      });
    }
    return (await succeeds(FOLLOWER_WAIT_MS)) || !hasFailed;
  };

  return async (health) => {
    // Its data no longer changes.
    if (health.problems.some(({ code }) => code === "removed")) return false;
    if (mode === "standalone" || isLocalLevel(level)) return true;
    if (health.leaderId === null)
      return mode !== "ha_standby" && health.lagMs < ELECTIONS_AWAITED * raft.electionTimeoutMs;
    if (level === "ALL") return succeeds(CONFIRMATION_TIMEOUT_MS);
    if (health.isLeader) return true;
    // A primary without its lease still names itself.
    return health.leaderId === health.nodeId
      ? succeeds(CONFIRMATION_TIMEOUT_MS)
      : followerCanRead();
  };
}
