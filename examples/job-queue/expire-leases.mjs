import { setTimeout as sleep } from "node:timers/promises";

const INTERVAL_MS = 200;
/** A longer interruption counts as an outage. */
const OUTAGE_MS = 2_000;

/**
 * The leader's task. Time passes during an outage, but no worker can complete its job, so every
 * lease starts again when the task does: after an election, a restart or a failed command.
 */
export async function expireLeases(node, { apply, signal }) {
  const by = node.replicator.nodeId();
  for (
    let checkedMs = Number.NEGATIVE_INFINITY;
    ;
    await sleep(INTERVAL_MS, undefined, { signal })
  ) {
    const hasLeases = await node.read(({ leased }) => leased.size > 0, { level: "ONE" });
    // The process may also have been suspended, and still lead.
    const op = performance.now() - checkedMs > OUTAGE_MS ? "renew" : "expire";
    checkedMs = performance.now();
    // The timeout keeps an `expire` from waiting out an outage.
    if (hasLeases) await apply({ op, by }, { timeoutMs: OUTAGE_MS });
  }
}
