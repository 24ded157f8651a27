/** Decides from an inventory whether a stopped node needs recovery, and who must choose. Pure. */

import { formatList } from "../../../../pkg/base/index.ts";
import { sh } from "../../../../pkg/base/shell.ts";
import {
  compareHistories,
  HISTORY_RULES,
  type History,
  isDivergent,
} from "../../../../pkg/replication/history/index.ts";
import { BACKUP, type Copy } from "../../../../pkg/wiring/copies/copy.ts";
import {
  copiesOf,
  type Inventory,
  reasonsToChoose,
  unreadableBeyond,
} from "../../../../pkg/wiring/copies/inventory.ts";
import type { PeerCopies } from "../../../../pkg/wiring/copies/peer-copies.ts";
import { followsText, hasResponded } from "../../../../pkg/wiring/copies/pending-recovery.ts";
import { endOf, type Selection, selectChain } from "../../../../pkg/wiring/copies/select-chain.ts";
import { copiesText } from "../../commands/rebuild/chain-text.ts";
import { expandRegions, requireKnown } from "../../commands/recover/lost-names.ts";
import { type Plan, refusal, START } from "./plan.ts";
import { planPendingRecovery } from "./plan-pending.ts";
import { continueFrom, copyLeader, type Incident, repairInPlace } from "./remedies.ts";

type Advice = Omit<Plan, "problem">;

const idsOf = (peers: readonly PeerCopies[]): string[] => peers.map(({ id }) => id);
const canStart = ({ node }: Inventory): boolean => node.defect === undefined && !node.isEmpty;

/** @returns undefined if the node may simply be started */
export function planCopies(declared: Incident): Plan | undefined {
  const incident = { ...declared, lost: expandRegions(declared.lost, declared.members ?? []) };
  requireLost(incident);
  const refusing = incident.peers
    .filter(({ state }) => state === "refusing")
    .flatMap(({ unknown }) => unknown);
  if (refusing.length > 0) {
    const causes = refusing.map(
      ({ name, reason }) => `${name} runs, but refuses this node: ${reason}`,
    );
    return { problem: causes.join("; "), next: refusing[0]?.remedy };
  }
  const pending = planPendingRecovery(incident);
  if (pending !== undefined) return pending;
  const best = selectChain(copiesOf(incident).copies);
  const unlisted = planUnlisted(incident, best);
  if (unlisted !== undefined) return unlisted;
  const problem = problemOf(incident, best);
  if (problem === undefined) return undefined;
  const advice = adviseWithoutChoice(incident, best);
  const reasons = advice === undefined ? reasonsToChoose(incident, best) : [];
  return {
    problem: [...new Set([problem, ...reasons])].join("; "),
    copies: copiesText(incident),
    ...(advice ?? adviseRecovery(incident, best, reasons.length > 0)),
  };
}

/** No leader contacts a node that it does not list, and a learner never asks for a vote. */
function planUnlisted(incident: Incident, best: Selection): Plan | undefined {
  const { self, members, quorums } = incident;
  const own = members?.find(({ id }) => id === self);
  const leader = leaderOn(incident, best);
  if (own === undefined || leader?.members === undefined || leader.members.includes(self))
    return undefined;
  if (!canStart(incident) || best.copies.some((copy) => hasStrayed(copy, best.target)))
    return undefined;
  const role = own.region !== undefined || quorums.flat().includes(self) ? [] : ["--learner"];
  return {
    problem: `${leader.id} leads, and does not list this node as a member`,
    next: `${START}, and run on ${leader.id}: ${sh`nornicctl member add ${[self, own.address, ...role]}`}`,
  };
}

function requireLost({ peers, lost }: Incident): void {
  requireKnown(lost, idsOf(peers));
  const alive = peers.filter((peer) => lost.includes(peer.id) && hasResponded(peer));
  const followers = peers.filter(({ leaderId }) => lost.includes(leaderId ?? ""));
  if (alive.length === 0) {
    if (followers[0] === undefined) return;
    throw refusal(
      followers.map(followsText).join("; "),
      `repair this node's link to ${followers[0].leaderId}, or stop ${formatList(lost)} and repeat this command`,
    );
  }
  const names = formatList(idsOf(alive));
  const [cause] = alive.flatMap(({ unknown }) => unknown);
  throw refusal(
    `--lost names ${names}, which still responds${cause ? `: ${cause.reason}` : ""}`,
    `${cause?.remedy ?? "correct --lost"}, or stop ${names}`,
  );
}

/** A start resolves the fork of a failover: the former primary salvages its last writes. */
function hasStrayed({ history }: Copy, target: History): boolean {
  const relation = compareHistories(history, target);
  if (relation.kind !== "forked") return isDivergent(relation);
  const isNewer = (history.timelines.at(-1)?.term ?? 0) > (target.timelines.at(-1)?.term ?? 0);
  const winner = isNewer ? history : target;
  const isPromoted = winner.timelines.some(
    ({ first, cause }) => first > relation.common && (cause === "failover" || cause === "forced"),
  );
  return !(
    isPromoted && HISTORY_RULES.isFailoverFork(winner, isNewer ? target : history, relation.common)
  );
}

function leaderOn({ peers }: Inventory, { copies, target }: Selection): PeerCopies | undefined {
  return peers.find(
    ({ id, state }) =>
      state === "leader" && !copies.some((copy) => copy.holder === id && hasStrayed(copy, target)),
  );
}

function hasQuorum(incident: Incident): boolean {
  const { self, peers, quorums, lost } = incident;
  if (incident.isFenced && lost.length > 0) return false;
  const out = [...lost, ...idsOf(peers.filter(({ state }) => state === "empty"))];
  if (!canStart(incident)) out.push(self);
  return (
    quorums.length > 0 &&
    quorums.every((set) => 2 * set.filter((id) => !out.includes(id)).length > set.length)
  );
}

function problemOf(incident: Incident, best: Selection): string | undefined {
  const { node, peers, quorums, lost } = incident;
  const { copies, target, conflicting } = best;
  if (node.defect !== undefined) return node.defect;
  if (lost.length > 0) return `declared lost: ${formatList(lost)}`;
  if (conflicting.some((copy) => hasStrayed(copy, target))) return "the histories have diverged";
  if (target.last === 0) return undefined;
  const members = copies.filter(({ place }) => place === "node" || place === "peer");
  const holdsAll = ({ history }: Copy): boolean =>
    compareHistories(history, target).common === target.last;
  const newest = `${copies.find(holdsAll)?.holder} has writes up to entry ${target.last}`;
  const stray = members.find((copy) => hasStrayed(copy, target));
  if (stray !== undefined) return `${stray.holder} has begun another history, but ${newest}`;
  if (leaderOn(incident, best) !== undefined) return undefined;
  if (members.length === 0)
    return `the data directory is empty, but ${newest}; check that its volume is mounted`;
  if (quorums.length > 0 && !hasQuorum(incident))
    return "the voters that have data are no majority";
  // A stopped member is usually behind the backup, which its leader writes.
  if (
    members.some(holdsAll) ||
    conflicting.length > 0 ||
    peers.some(({ unknown }) => unknown.length > 0)
  )
    return undefined;
  return `${peers.length > 0 ? "all members are" : "this node is"} behind: ${newest}`;
}

/** The remedies that begin no new history, and so leave the backup as it is. */
function adviseWithoutChoice(incident: Incident, best: Selection): Advice | undefined {
  const { peers, lost, node } = incident;
  const leader = leaderOn(incident, best);
  const hasStrays = best.copies.some((copy) => hasStrayed(copy, best.target));
  if (lost.length > 0 && canStart(incident) && (leader !== undefined || hasQuorum(incident)))
    return {
      next: `the others have a leader or a quorum: ${START}, and run doctor again${leader ? "" : referToVoter(incident)}`,
    };
  if (best.conflicting.length > 0) return undefined;
  const repair = lost.length === 0 && !hasStrays ? repairInPlace(incident, best) : undefined;
  if (repair !== undefined) return repair;
  if (leader !== undefined) return adviseBesideLeader(incident, leader, best);
  const willElect =
    hasQuorum(incident) && peers.every(({ id, state }) => state !== "silent" || lost.includes(id));
  if (node.defect === undefined || hasStrays || !willElect) return undefined;
  return { next: "no other node leads yet; run doctor on the others, then again here" };
}

/**
 * Names the voter with the newest log, unless its log is this node's. After an interrupted
 * membership change, that voter may need another quorum than this node's log shows.
 */
function referToVoter({ self, node, peers, quorums, lost }: Incident): string {
  const own = { id: self, copies: node.copies };
  const termOf = ({ timelines }: History): number => timelines.at(-1)?.term ?? 0;
  const [newest] = [own, ...peers.filter(({ state }) => state === "data")]
    .filter(({ id }) => quorums.flat().includes(id))
    .map(({ id, copies }) => ({ id, log: endOf(copies) }))
    .sort((a, b) => termOf(b.log) - termOf(a.log) || b.log.last - a.log.last);
  if (newest === undefined || compareHistories(newest.log, endOf(own.copies)).kind === "equal")
    return "";
  return `; if they elect no leader, stop ${newest.id}, and run there: ${sh`nornicctl doctor --lost ${lost.join()}`}`;
}

/** A leader that lacks writes of this node is about to fork from it, so neither side is a default. */
function adviseBesideLeader(incident: Incident, leader: PeerCopies, best: Selection): Advice {
  const rejoin = copyLeader(incident, leader, best);
  const end = endOf(leader.copies).last;
  if (!best.copies.some(({ place, lastWrite }) => place === "node" && lastWrite > end))
    return rejoin;
  return { sides: { [incident.self]: continueFrom(incident, best), [leader.id]: rejoin } };
}

/** NC-57: a new history begins only when every member has responded or is declared lost. */
function adviseRecovery(incident: Incident, best: Selection, mustChoose: boolean): Advice {
  const { peers, lost, node, isRestored } = incident;
  const isDeclared = lost.length > 0 || node.isEmpty;
  const missing = peers.filter(
    ({ id, state, unknown }) =>
      !lost.includes(id) && (unknown.length > 0 || (state === "empty" && !isDeclared)),
  );
  const sides = sidesOf(incident, best);
  if (isRestored && canStart(incident) && lost.length === 0)
    return { sides, isOptional: true, next: `after a restore to an earlier time, ${START}` };
  if (missing.length > 0 && leaderOn(incident, best) === undefined) {
    const actions = missing.map(
      ({ id, unknown }) => `${id}: ${unknown[0]?.remedy ?? "mount its volume"}`,
    );
    const next = `no other node leads, and ${formatList(idsOf(missing))} may have newer writes (${actions.join("; ")}); if they are lost or corrupt, run on the node whose copies reach furthest: ${sh`nornicctl doctor --lost ${[...lost, ...idsOf(missing)].join()}`}`;
    const mayChoose = lost.length === 0 && (!canStart(incident) || best.conflicting.length > 0);
    return { next, ...(mayChoose && { sides }) };
  }
  if (!mustChoose) {
    const remedy = continueFrom(incident, best);
    return { ...remedy, ...(remedy.steps && { sides }) };
  }
  const remedies = unreadableBeyond(incident, best).map(({ remedy }) => remedy);
  return { sides, next: remedies.join("; ") || undefined };
}

/** @returns undefined if no side has anything to recover */
function sidesOf(incident: Incident, best: Selection): Plan["sides"] {
  const { copies } = copiesOf(incident);
  const all = [...new Set(copies.map(({ holder }) => holder))];
  const near = all.filter((holder) => holder === incident.self || holder === BACKUP);
  const sides = (best.conflicting.length > 0 || near.length === 0 ? all : near).flatMap(
    (holder) => {
      const selection = selectChain(copies, holder);
      const leader = leaderOn(incident, selection);
      if (leader !== undefined && selection.conflicting.every((copy) => copy.holder !== leader.id))
        return [[holder, copyLeader(incident, leader, selection)] as const];
      return selection.chain.length === 0
        ? []
        : [[holder, continueFrom(incident, selection, holder)] as const];
    },
  );
  return sides.length === 0 ? undefined : Object.fromEntries(sides);
}

/** Optional for an empty node, whose first start creates the backup's directory. */
export function planUnreadableBackup({ backup, node }: Inventory): Plan | undefined {
  const [unknown] = backup.unknown;
  if (unknown === undefined) return undefined;
  const problem = `the backup cannot be read, and may have writes that this node lacks: ${unknown.reason}`;
  return { problem, next: `${unknown.remedy}, unless the backup is new`, isOptional: node.isEmpty };
}
