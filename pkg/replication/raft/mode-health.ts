import { formatList, type LogIndex, type NodeId, type Term } from "../../base/index.ts";
import { sh } from "../../base/shell.ts";
import { problem, problemIf } from "../catalogue.ts";
import { diskProblems } from "../core/disk-conditions.ts";
import { withReadiness } from "../health/member-readiness.ts";
import type { PeerHealth } from "../health-types.ts";
import type { ModeHealth } from "../mode/mode.ts";
import { byCommand, type HealthProblem, type Remedy } from "../problem.ts";
import type { ReplicaPosition } from "../progress/index.ts";
import type { ReplicatorEvent } from "../replicator.ts";
import { findVoter, type Membership, memberIds } from "./core/membership.ts";
import type { RaftState } from "./core/state.ts";
import { isBootstrapLog } from "./core/turn.ts";
import { NOT_ADDED, type RaftView, REMOVED } from "./core/view.ts";
import type { RaftTiming } from "./mode-deps.ts";

export interface ModeHealthDeps {
  readonly state: RaftState;
  readonly view: RaftView;
  readonly own: { readonly id: NodeId; readonly address: string };
  readonly tickMs: number;
  readonly electionMs: number;
  /** The time that the core has not counted yet. */
  readonly sinceTickMs: number;
  /** Time without leader contact; 0 on the leader and while contact is recent. */
  readonly leaderSilentMs: number;
  /** What a node without a membership waits for. */
  readonly waitingFor: string | undefined;
  /** Why members could not take over, as they have told the leader. */
  readonly unreadyMembers: ReadonlyMap<NodeId, string>;
  /** Whether a conflict of histories keeps the node from serving, which is a problem of its own. */
  isIsolated(): boolean;
  isConnected(id: NodeId): boolean;
  addressOf(id: NodeId): string | undefined;
  /** Milliseconds since this node first learned that an entry after `index` was committed. */
  behindMs(index: LogIndex): number;
  /** Size of the log after `index`, in bytes. */
  behindBytes(index: LogIndex): number;
}

/** A peer that is silent for this many ticks is reported as unhealthy. */
const HEALTHY_SILENT_TICKS = 100;

const FENCED = "a recovery has replaced the membership, and this node does not follow its leader";
const NO_CLUSTER = "this node is in no cluster, and cannot elect a leader";
const LOST = "this disk lacks entries that it had acknowledged, so this node does not vote";

/** Builds the Raft part of the health report. */
export function modeHealth(deps: ModeHealthDeps): ModeHealth {
  const { view, own } = deps;
  const leader = view.leaderId;
  const leaderAddr = leader === own.id ? own.address : leader && deps.addressOf(leader);
  const peers = peerHealth(deps);
  return {
    problems: diskProblems(deps.state.space).concat(membershipProblem(deps) ?? []),
    ...(view.isLeader && { taskLeaseMs: taskLeaseMs(deps) }),
    address: own.address,
    leaderAddr: leaderAddr ?? null,
    peers,
    faultTolerance: faultTolerance(deps, peers),
    lagMs: Math.max(deps.behindMs(view.appliedIndex), deps.leaderSilentMs),
  };
}

function membershipProblem(deps: ModeHealthDeps): HealthProblem | undefined {
  const [first] = [
    ...outsiderProblems(deps),
    ...problemIf("seeking_cluster", deps.waitingFor),
    ...quorumProblems(deps.view),
  ];
  return first;
}

/** @returns the cause and the remedy, if waiting alone may never give this node a leader */
export function whyNoElection(deps: ModeHealthDeps): string | undefined {
  if (isInNoCluster(deps)) return `${NO_CLUSTER}; ${clusterRemedy(deps)}`;
  const found = membershipProblem(deps);
  return found && `${found.cause}; ${found.remedy.text}`;
}

/** The node has no membership, does not look for one, and no leader has contacted it. */
function isInNoCluster({ view, waitingFor }: ModeHealthDeps): boolean {
  const isEmpty = view.membership.voters.length === 0 && view.term === 0;
  return isEmpty && waitingFor === undefined && view.state === "ready";
}

function clusterRemedy({ own }: ModeHealthDeps): string {
  return `set cluster.raft.bootstrap=once to create a cluster, or cluster.raft.join to join one; or run ${sh`nornicctl member add ${own.id} ${own.address}`} at an existing cluster`;
}

/** RA-50: the lease of a sole voter is reported as finite too, because voters can be added. */
function taskLeaseMs({ view, tickMs, sinceTickMs, electionMs }: ModeHealthDeps): number {
  return Math.max(0, Math.min(electionMs, Math.floor(view.taskLeaseTicks * tickMs - sinceTickMs)));
}

/** DR-21: undefined while the node is finding or joining its cluster. */
function faultTolerance(
  deps: ModeHealthDeps,
  peers: readonly PeerHealth[],
): ModeHealth["faultTolerance"] {
  const { view, own } = deps;
  const voters = view.membership.voters.length;
  const spare = Math.floor((voters - 1) / 2);
  if (spare > 0) {
    const survives = `the loss of ${spare} of ${voters} voters`;
    const working = 1 + peers.filter(({ role, healthy }) => healthy && role === "follower").length;
    if (view.leaderId === null) return { survives, now: "no loss of a node" };
    if (view.leaderId !== own.id || working >= voters) return { survives };
    const left = spare - (voters - working);
    const now = left > 0 ? `the loss of ${left} of ${working} working voters` : "no loss of a node";
    return { survives, now };
  }
  if (voters > 0)
    return { survives: `no loss of a node that votes: it has ${voters} of the 3 voters needed` };
  if (!isInNoCluster(deps)) return undefined;
  return { survives: `no loss of a node: ${NO_CLUSTER}`, remedy: clusterRemedy(deps) };
}

/** Names the command that adds a node which the cluster does not list. */
function outsiderProblems({ state, view, own, isIsolated }: ModeHealthDeps): HealthProblem[] {
  const add = (purpose: string): Remedy =>
    byCommand(
      { name: "member add", args: [own.id, own.address] },
      (line) => `${purpose}, on the leader, run ${line}`,
    );
  if (state.quiet && isBootstrapLog(state))
    return [problem("not_a_member", NOT_ADDED, { remedy: add("unless the cluster lists it") })];
  if (state.fenced && view.leaderId === null && !isIsolated())
    return [problem("not_a_member", FENCED, { remedy: add("unless the cluster lists it") })];
  // A node whose own log holds its committed removal never campaigns, so no peer tells it.
  const ids = memberIds(view.membership);
  const isUnlisted =
    view.leaderId === null && view.membershipCommitted && ids.length > 0 && !ids.includes(own.id);
  if (!state.quiet && !isUnlisted) return [];
  return [problem("removed", REMOVED, { remedy: add("to add it again") })];
}

/** Explains a missing leader if a running node's vote does not count. */
function quorumProblems(view: RaftView): HealthProblem[] {
  if (view.leaderId !== null) return [];
  const { lost, unrecordedVoters, wipedVoters, membership } = view;
  if (lost) {
    const remedy = byCommand(
      { name: "recover", args: [], isConditional: true },
      (line) =>
        `start the other voters, or if they are no majority, run ${line} on the one with the newest log`,
    );
    return [problem("quorum_lost", LOST, { remedy })];
  }
  if (wipedVoters.length > 0 && 2 * wipedVoters.length >= membership.voters.length) {
    const remedy = byCommand(
      { name: "recover", args: ["--yes"] },
      (line) => `stop the member with the newest log, run ${line} there, and start it`,
    );
    const cause = `no majority is left: ${formatList(wipedVoters)} returned with another disk`;
    return [problem("quorum_lost", cause, { remedy })];
  }
  if (unrecordedVoters.length === 0) return [];
  const cause = `no leader is known; the vote of ${formatList(unrecordedVoters)} does not count before its first contact with a leader`;
  return [problem("quorum_lost", cause, { remedy: { text: "start the other voters" } })];
}

/** Reports the other members. Only the leader knows their replication progress. */
function peerHealth(deps: ModeHealthDeps): readonly PeerHealth[] {
  const { view, own, tickMs } = deps;
  return memberIds(view.membership)
    .filter((id) => id !== own.id)
    .map((id) => {
      const seen = view.peers.find((peer) => peer.id === id);
      const connected = deps.isConnected(id);
      const common = { id, address: deps.addressOf(id) ?? "", role: roleOf(view, id) };
      if (seen === undefined) {
        const state = connected ? "connected" : "unreachable";
        return {
          ...common,
          healthy: connected,
          lag: null,
          lagMs: null,
          state,
          lastContactMs: null,
        };
      }
      const isKnown = seen.hasResponded && !seen.lost;
      const phase = seen.lost ? "log_lost" : seen.phase;
      const member = {
        ...common,
        healthy: !seen.lost && !seen.isDisconnected && seen.silentTicks < HEALTHY_SILENT_TICKS,
        lag: isKnown ? view.lastIndex - seen.match : null,
        lagMs: isKnown ? deps.behindMs(seen.match) : null,
        lagBytes: isKnown ? deps.behindBytes(seen.match) : null,
        state: seen.hasResponded || connected ? phase : "unreachable",
        lastContactMs: seen.silentTicks * tickMs,
      };
      return withReadiness(member, deps.unreadyMembers.get(id));
    });
}

function roleOf({ committedVoters, membership, leaderId }: RaftView, id: NodeId): string {
  if (id === leaderId) return "leader";
  // A new leader may not know yet that the demotion in its log is committed.
  return committedVoters.includes(id) && findVoter(membership, id) ? "follower" : "learner";
}

export function replicaPosition(state: RaftState, view: RaftView): ReplicaPosition {
  return {
    term: view.term,
    leads: state.lead !== null,
    applied: view.appliedIndex,
    leaderCommit: view.leaderCommit,
    notReadyReason: notReadyReason(state),
  };
}

function notReadyReason({ lost, installing }: RaftState): string | null {
  if (lost) return `${LOST}; it rejoins as a learner if the leader keeps its quorum`;
  return installing === null ? null : "installing a snapshot from the leader";
}

/**
 * Returns the milliseconds since the last leader contact. Returns 0 on the leader, and for times up
 * to `outageMs` so that one missed heartbeat is not reported.
 */
export function silentMs(state: RaftState, { tickMs, outageMs }: RaftTiming): number {
  if (state.lead !== null) return 0;
  const silent = state.sinceLeader * tickMs;
  return silent > outageMs ? silent : 0;
}

export function membersEvent(membership: Membership, term: Term, at: number): ReplicatorEvent {
  const ids = (list: readonly { readonly id: NodeId }[]) => list.map(({ id }) => id);
  const { voters, outgoing, learners } = membership;
  return {
    kind: "members",
    voters: ids(voters),
    outgoing: ids(outgoing),
    learners: ids(learners),
    term,
    at,
  };
}
