/** What this member can know of the others. */
import type { ClusterDiagnostics, ClusterStatus, Member } from "../api/types.ts";

/** Only the leader tracks the members. Without its report, this member may be the one that is cut off. */
export const isLeadersView = ({ leader, as_seen_by }: ClusterStatus): boolean =>
  leader?.id === as_seen_by;

export const isHealthKnown = (status: ClusterStatus, { id, healthy }: Member): boolean =>
  healthy || id === status.as_seen_by || isLeadersView(status);

/** Explains a fact that only another member may have; undefined if all members have responded. */
export function unknownWithout(diagnostics: ClusterDiagnostics): string | undefined {
  const silent = Object.keys(diagnostics).filter((id) => diagnostics[id]?.health === undefined);
  return silent.length === 0 ? undefined : `unknown: no response from ${silent.sort().join(", ")}`;
}
