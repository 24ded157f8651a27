/** The commands that bring a stopped node to a selected chain. Pure. */

import { formatList } from "../../../../pkg/base/index.ts";
import { sh } from "../../../../pkg/base/shell.ts";
import {
  compareHistories,
  EMPTY_HISTORY,
  isDivergent,
} from "../../../../pkg/replication/history/index.ts";
import type { Copy } from "../../../../pkg/wiring/copies/copy.ts";
import { logContinuing } from "../../../../pkg/wiring/copies/extend-log.ts";
import type { Inventory } from "../../../../pkg/wiring/copies/inventory.ts";
import type { PeerCopies } from "../../../../pkg/wiring/copies/peer-copies.ts";
import { lossesOf, type Selection } from "../../../../pkg/wiring/copies/select-chain.ts";
import { lossesText, lossText, operandsOf } from "../../commands/rebuild/chain-text.ts";
import { REJOIN } from "./fork.ts";
import { commandLine, NOTHING, onFiles, type Plan, type Remedy, START, type Step } from "./plan.ts";

export interface Incident extends Inventory {
  /** The peers that the operator declares permanently lost. */
  readonly lost: readonly string[];
  /** The flags with which a command opens the node's store. */
  readonly stateFlags: readonly string[];
}

/** Without a stored membership, a recovery can neither keep the survivors nor contact the others. */
const supersedes = ({ lost, members }: Incident): boolean =>
  lost.length > 0 && members !== undefined;

export function recover(incident: Incident, ...flags: readonly string[]): Step {
  const lost = supersedes(incident) ? ["--lost", incident.lost.join()] : [];
  return onFiles("recover", "--yes", ...lost, ...flags);
}

export function afterRecovery({ lost }: Incident): string {
  return `${START}; keep clients away from ${formatList(lost)}, which may acknowledge writes until the first contact with a survivor; to remove members that will not return, repeat --lost on the running node`;
}

/** The newest log of a survivor that continues this node's, and has exactly the selected writes. */
function newerLog(incident: Incident, { target }: Selection): Copy | undefined {
  const own = incident.node.copies.find(({ kind }) => kind === "directory")?.history;
  if (own === undefined || !supersedes(incident)) return undefined;
  const termOf = ({ history }: Copy): number => history.timelines.at(-1)?.term ?? 0;
  return incident.peers
    .flatMap((peer) => logContinuing(own, peer) ?? [])
    .filter(
      ({ history, lastWrite }) =>
        history.last > own.last && lastWrite <= Math.max(own.last, target.last),
    )
    .filter(({ history }) => compareHistories(history, target).common === target.last)
    .sort((a, b) => termOf(b) - termOf(a) || b.history.last - a.history.last)[0];
}

/** Keeps the node's log and membership. Undefined unless only the store is corrupt. */
export function repairInPlace(
  incident: Incident,
  best: Selection,
): Omit<Plan, "problem"> | undefined {
  const { node, peers, stateFlags } = incident;
  const { store, log, unknown } = node;
  if (store.state !== "corrupt" || log.state !== "valid" || unknown.length > 0) return undefined;
  const entries = node.copies.find(({ kind }) => kind === "entries");
  if (peers.length === 0 && (entries?.history.last ?? 0) < best.target.last) return undefined;
  const steps = [onFiles("damage", "repair", ...stateFlags)];
  if ((entries?.after ?? 0) <= ((store.isCheckpoint && store.position?.index) || 0))
    return {
      steps,
      loses: `${NOTHING}: the log is complete`,
      next: `run doctor again, and ${START}`,
    };
  if (
    store.position === undefined ||
    store.isCheckpoint ||
    peers.length > 0 ||
    best.losses.length === 0
  )
    return undefined;
  // Dropped records are not set aside, so that decision stays with the operator.
  const loses = `${NOTHING}: if a record cannot be repaired exactly, the step fails and names the choices`;
  const holder = best.chain[0]?.holder;
  if (holder === undefined) return { steps, loses, next: START };
  const fallback = continueFrom(incident, best);
  const next = `${START}; if the step fails, ${sh`--keep ${holder}`} loses ${fallback.loses}`;
  return { steps, loses, next, sides: { [holder]: fallback } };
}

export function copyLeader(
  { node, mode }: Incident,
  leader: PeerCopies,
  { copies, conflicting }: Selection,
): Remedy {
  const history = leader.copies.at(-1)?.history ?? EMPTY_HISTORY;
  const own = copies.filter(({ place }) => place === "node");
  const parts = lossesOf(history, [...own, ...conflicting]).map(lossText);
  if (
    node.defect === undefined &&
    !own.some((copy) => isDivergent(compareHistories(copy.history, history)))
  )
    return {
      loses: parts.join("; ") || NOTHING,
      next: `${START}, and run doctor on the other members`,
    };
  if (mode === "ha_standby" && node.unknown.length > 0)
    parts.push(`the writes that ${leader.id} never received, if any`);
  const loses = `${parts.join("; ") || NOTHING}: this node's data is set aside, and it copies that of ${leader.id}`;
  return { steps: [REJOIN], loses, next: START };
}

/** @param keep - the side that the operator has chosen */
export function continueFrom(incident: Incident, selection: Selection, keep?: string): Remedy {
  const { self, mode, node, peers, lost, stateFlags } = incident;
  const { chain } = selection;
  const loses = lossesText(incident, selection);
  const isRaft = mode === "raft" || mode === "multi_region";
  const kept = keep === undefined ? [] : ["--keep", self];
  const rebuild = (operands: readonly string[]): Step[] => [
    onFiles("rebuild", ...operands, ...stateFlags),
    // A rebuilt Raft node has no membership until it is made the only voter.
    ...(isRaft ? [recover(incident, ...(supersedes(incident) ? kept : []))] : []),
  ];
  if (chain.length === 0)
    return {
      next: "no copy holds a state to begin with; if you have a snapshot file: nornicctl rebuild FILE, followed by log:INDEX if the log continues it",
    };
  const source = newerLog(incident, selection)?.holder;
  if (source !== undefined)
    return {
      steps: [recover(incident, "--from", source, ...kept)],
      loses,
      next: afterRecovery(incident),
    };
  const peer = chain.find(({ place }) => place === "peer")?.holder;
  if (peer !== undefined && chain.some(({ place }) => place === "node" || place === "set-aside")) {
    const commands = rebuild(["FILE", ...operandsOf(chain.slice(1))]).map(commandLine);
    return {
      loses,
      next: `on ${peer}, run nornicctl snapshot save FILE, and then here: ${commands.join(", then ")}`,
    };
  }
  if (peer !== undefined) return { loses, next: referTo(incident, peer, keep) };
  const survivors = peers
    .filter(({ state }) => state === "data" || state === "leader")
    .map(({ id }) => id);
  if (chain[0]?.kind === "directory") {
    if (!isRaft || lost.length === 0)
      return {
        loses,
        next: `${START}, and run doctor again${lost.length > 0 ? " with the same flags" : ""}${survivors.length > 0 ? `, also on ${formatList(survivors)}` : ""}`,
      };
    const next =
      survivors.length === 0 ? START : `${START}, then run doctor on ${formatList(survivors)}`;
    return {
      steps: [recover(incident, ...kept)],
      loses,
      next: supersedes(incident) ? afterRecovery(incident) : next,
    };
  }
  const actions = [
    ...(node.store.state === "opaque" ? ["move the state machine's own files aside"] : []),
    afterRebuild(incident),
  ];
  return { steps: rebuild(operandsOf(chain)), loses, next: actions.join("; ") };
}

function afterRebuild(incident: Incident): string {
  if (supersedes(incident)) return afterRecovery(incident);
  if (incident.peers.length === 0) return START;
  const others = formatList(incident.peers.map(({ id }) => id));
  return `stop each other member that has data, and run nornicctl rejoin --yes there: ${others} must not keep serving what they have; start all nodes, and run doctor again`;
}

function referTo({ self, node, lost }: Incident, peer: string, keep: string | undefined): string {
  const canStart = node.defect === undefined && !node.isEmpty;
  const names = canStart ? lost : [...lost, self];
  const flags = [
    ...(names.length > 0 ? ["--lost", names.join()] : []),
    ...(keep === peer ? ["--keep", keep] : []),
  ];
  return `${peer} has a newer log: ${canStart ? "start this node, " : ""}stop ${peer}, and run there: ${commandLine(onFiles("doctor", ...flags))}`;
}
