import type { AnyReplicator } from "../../../replication/client/index.js";

/** The topic and its response are a peer format. */
const TOPIC = "sqlite is primary";
const PRIMARY_WAIT_MS = 1_000;

/**
 * libSQL clients send no bookmark, so a standby must catch up with its primary before each read to
 * show them their own writes. Without a primary, it serves the data that it has.
 */
export function standbyBarrier(replicator: AnyReplicator): () => Promise<void> {
  const { memberCalls } = replicator;
  memberCalls.serve(TOPIC, () => replicator.isLeader());
  return async () => {
    if (replicator.isLeader() || replicator.leaderId() === null) return;
    try {
      await replicator.read("LEADER", { timeoutMs: PRIMARY_WAIT_MS });
    } catch {
      const replies = await memberCalls.call<boolean>(null, TOPIC, {}, PRIMARY_WAIT_MS);
      // If the primary responds, the standby is only slow, and its data would be stale.
      if (replies.some((one) => "value" in one && one.value)) await replicator.read("LEADER");
    }
  };
}
