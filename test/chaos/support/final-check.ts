import { setTimeout as sleep } from "node:timers/promises";
import type { Clients } from "./clients.ts";
import type { ChaosCluster, JsonResponse, RaftNode } from "./raft-cluster.ts";

const TRIES_MAX = 20;
const TRY_MS = 250;

/** The result of a run. Tests expect `problems` to be empty. */
export interface FinalCheck {
  readonly problems: readonly string[];
  readonly acknowledged: number;
  readonly text: string;
}

/**
 * Stops the load and checks every running node: all hold the same data, each acknowledged element
 * is present once, the digest matches the rows, and no term had two leaders.
 */
export async function finalCheck(cluster: ChaosCluster, clients: Clients): Promise<FinalCheck> {
  await clients.stop();
  const problems: string[] = [];
  const history = await clients.nextEpoch(0);
  if (history.verdict !== "linearizable") problems.push(history.text);
  const index = await cluster.converged();
  const contents = new Set<string>();
  let found = 0;
  for (const node of cluster.running()) {
    const { set, all } = await clients.inspect(node);
    contents.add(all);
    found = set.found;
    if (!set.ok) problems.push(`${node.id}: ${set.text}`);
    const verified = await verify(node);
    if (verified.status !== 200 || verified.body.equal !== true) {
      problems.push(`${node.id}: verification failed: ${JSON.stringify(verified)}`);
    }
  }
  if (contents.size > 1) problems.push("the replicas differ");
  const { terms, doubled } = cluster.leaderships();
  problems.push(...doubled.map((text) => `two leaders in ${text}`));
  const acknowledged = clients.acknowledged.size;
  const reasons = [...clients.reasons].map(([reason, times]) => `${reason} ${times}`).join(", ");
  const text =
    `${clients.acks} writes acknowledged, ${found} of ${acknowledged} elements found ` +
    `(${clients.unknown.size} with unknown outcome), ${terms} leaderships, index ${index}; ` +
    `failed requests: ${reasons || "none"}`;
  return { problems, acknowledged, text };
}

/** Retries while the result is `unknown`, which a node returns when it has no leader. */
export async function verify(node: RaftNode): Promise<JsonResponse> {
  for (let tries = 1; ; tries += 1) {
    const verified = await node.post("/admin/verify", {});
    if (verified.body.replicas?.result !== "unknown" || tries === TRIES_MAX) return verified;
    await sleep(TRY_MS);
  }
}
