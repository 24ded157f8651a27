import type { NodeId } from "../../base/index.ts";
import type { Replicator } from "../../replication/index.ts";
import type { Metrics } from "../../runtime/index.ts";

/**
 * Counts the leader changes that this node observes, including the first election and the
 * re-election of a leader in a later term.
 * @returns a function that stops counting
 */
export function countLeaderChanges(replicator: Replicator, metrics: Metrics): () => void {
  const total = metrics.counter(
    "nornicdb_cluster_leader_changes_total",
    "Leader changes observed since this node started",
  );
  let last: { readonly leaderId: NodeId; readonly term: number } | undefined;
  return replicator.onEvent((event) => {
    if (event.kind !== "leader" || event.leaderId === null) return;
    if (event.leaderId === last?.leaderId && event.term === last.term) return;
    last = { leaderId: event.leaderId, term: event.term };
    total.add(1);
  });
}
