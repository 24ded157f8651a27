import type { FormatInfo } from "../ports/index.js";
import type { HistoryConflict, HistoryHealth, Mode, PeerHealth } from "../replicator.js";
import type { History } from "./history.js";
import { HISTORY_LEVEL } from "./node-history.js";

export function describeConflict({ peer, relation, commonIndex }: HistoryConflict): string {
  return relation === "foreign"
    ? `${peer} holds a foreign history: another database with the same cluster name`
    : `the histories of this node and ${peer} forked after entry ${commonIndex}`;
}

/** The reason in the status of a node that has conflicts. */
export function conflictReason(conflicts: readonly HistoryConflict[], isIsolated: boolean): string {
  const conflict =
    conflicts.find(({ peerLeads }) => peerLeads) ?? (conflicts[0] as HistoryConflict);
  const where = isIsolated ? "this node" : conflict.peer;
  return `${describeConflict(conflict)}; both keep their data; to see what each side would lose, run on ${where}: nornicctl rejoin`;
}

export interface HistoryStatus {
  readonly mode: Mode;
  readonly committed: History;
  readonly conflicts: readonly HistoryConflict[];
  readonly format: FormatInfo | undefined;
}

export function historyHealth({
  mode,
  committed,
  conflicts,
  format,
}: HistoryStatus): HistoryHealth {
  const isUpgrading = committed.last > 0 && format !== undefined && format.level < HISTORY_LEVEL;
  return {
    id: committed.origin?.id ?? null,
    timeline: committed.timelines.at(-1)?.id ?? null,
    conflicts,
    inactive: isUpgrading ? protectionsOfUpgrade(mode) : [],
  };
}

function protectionsOfUpgrade(mode: Mode): string[] {
  return [
    "history check of bookmarks",
    ...(mode === "standalone" ? [] : ["history check of members that run an earlier release"]),
    ...(mode === "multi_region" ? ["history check between regions"] : []),
  ];
}

/** Marks the peers that are connected but exchange no data with this node. */
export function withConflicts(
  peers: readonly PeerHealth[],
  conflicts: readonly HistoryConflict[],
  mode: Mode,
): readonly PeerHealth[] {
  // A pair that is configured by address does not learn the name of a refused peer.
  const only = mode === "ha_standby" && peers.length === 1 ? conflicts[0] : undefined;
  return peers.map((peer) => {
    const conflict = only ?? conflicts.find((one) => one.peer === peer.id);
    if (conflict === undefined) return peer;
    return { ...peer, id: conflict.peer, healthy: false, lag: null, state: conflict.relation };
  });
}
