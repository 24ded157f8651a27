import { problem } from "../catalogue.ts";
import type { HistoryConflict, HistoryHealth, PeerHealth } from "../health-types.ts";
import { type FormatInfo, LEVEL_FLOOR } from "../ports/index.ts";
import { byCommand, type HealthProblem } from "../problem.ts";
import type { Mode } from "../replicator.ts";
import type { History } from "./history.ts";

export function describeConflict({
  peer,
  relation,
  commonIndex,
  superseded,
}: HistoryConflict): string {
  if (relation === "foreign")
    return `${peer} holds a foreign history: another database with the same cluster name`;
  const fork = `the histories of this node and ${peer} forked after entry ${commonIndex}`;
  if (superseded === undefined) return fork;
  if (superseded === "both") return `${fork}, and each side has declared the other lost`;
  return `${fork}, and a recovery has superseded ${superseded === "own" ? "this node" : peer}`;
}

/** @param isIsolated - the node has no leader on its side, so it cannot serve */
export function conflictProblem(
  conflicts: readonly HistoryConflict[],
  isIsolated: boolean,
): HealthProblem {
  const causes = conflicts.filter(({ superseded }) => !isIsolated || superseded !== "peer");
  const conflict = causes.find(({ peerLeads }) => peerLeads) ?? (causes[0] as HistoryConflict);
  const subject = conflict.peer;
  const place = isIsolated ? undefined : subject;
  const remedy = byCommand(
    { name: "rejoin", args: [], place },
    (line) => `to see what each side would lose, run on ${place ?? "this node"}: ${line}`,
  );
  const cause = `${describeConflict(conflict)}; both keep their data`;
  const severity = isIsolated ? "critical" : "error";
  return problem("history_conflict", cause, { severity, subject, remedy });
}

/** A protection that begins at a format level. */
export interface LevelProtection {
  readonly level: number;
  /** Default: all. */
  readonly modes?: readonly Mode[];
  /** Its name, and what can be wrong without it. */
  readonly text: string;
}

const PROTECTIONS: readonly LevelProtection[] = [
  { level: LEVEL_FLOOR, text: `format level ${LEVEL_FLOOR}, at which this version writes` },
];

export interface HistoryStatus {
  /** Those of the kind of state. */
  readonly protections?: readonly LevelProtection[] | undefined;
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
  protections = [],
}: HistoryStatus): HistoryHealth {
  const isInactive = ({ level, modes = [mode] }: LevelProtection): boolean =>
    committed.last > 0 &&
    format !== undefined &&
    format.level < level &&
    level <= format.newest &&
    modes.includes(mode);
  return {
    id: committed.origin?.id ?? null,
    timeline: committed.timelines.at(-1)?.id ?? null,
    conflicts,
    inactive: [...protections, ...PROTECTIONS].filter(isInactive).map(({ text }) => text),
  };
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
