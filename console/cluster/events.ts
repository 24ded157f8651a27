import type { ClusterDiagnostics, HistoryEvent } from "../api/types.ts";

export interface MemberEvent extends HistoryEvent {
  readonly node: string;
}

export const isElection = ({ event }: HistoryEvent): boolean =>
  event === "became_leader" || event === "became_primary";

/**
 * Merges the members' histories, newest first. A follower's record of a new leader is kept only if
 * no other record names that term's leader, as when the leader is down.
 */
export function mergeEvents(diagnostics: ClusterDiagnostics): readonly MemberEvent[] {
  const all = Object.entries(diagnostics)
    .flatMap(([node, { failovers = [] }]) => failovers.map((event) => ({ ...event, node })))
    .sort((a, b) => a.at - b.at);
  const known = new Set(all.filter(isElection).map(({ epoch }) => epoch));
  return all
    .filter(
      ({ event, epoch }) => event !== "leader_changed" || (!known.has(epoch) && known.add(epoch)),
    )
    .reverse();
}
