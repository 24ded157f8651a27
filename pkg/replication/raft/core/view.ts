import type { LogIndex, NodeId, Term } from "../../../base/index.ts";
import { diskPressureReason } from "../../core/disk-conditions.ts";
import type { CoreView } from "../../core/effects.ts";
import { beginTurn } from "../../core/turn.ts";
import { hearsQuorum, quorumSilence } from "./leader-quorum.ts";
import { holdsLease, taskLeaseTicks } from "./lease.ts";
import { findVoter, isJoint, type Member, type Membership } from "./membership.ts";
import type { RaftState } from "./state.ts";
import {
  type CoreDeps,
  committedConfig,
  configIndexOf,
  isBootstrapLog,
  membershipOf,
  type Raft,
} from "./turn.ts";

/** One other member as the leader sees it. */
export interface PeerView {
  readonly id: NodeId;
  readonly match: LogIndex;
  readonly next: LogIndex;
  readonly phase: "probe" | "replicate" | "snapshot";
  readonly silentTicks: number;
  readonly lost: boolean;
  /** True if the peer has responded in this term. Until then its match index is unknown. */
  readonly hasResponded: boolean;
  /** True if the connection to the peer broke and it has not responded since. */
  readonly isDisconnected: boolean;
}

export interface RaftView extends CoreView {
  readonly leaderId: NodeId | null;
  readonly leaderCommit: LogIndex | null;
  readonly lastIndex: LogIndex;
  readonly durableIndex: LogIndex;
  readonly baseIndex: LogIndex;
  readonly membership: Membership;
  readonly membershipIndex: LogIndex;
  readonly membershipCommitted: boolean;
  /**
   * The voters of the newest committed configuration (its outgoing voters during joint consensus),
   * except those whose vote does not count: their disk was wiped, or is not recorded yet.
   */
  readonly committedVoters: readonly NodeId[];
  /** The initial voters that no leader has reached since the bootstrap (RA-18). */
  readonly unrecordedVoters: readonly NodeId[];
  /** The voters that have responded to this node's campaigns from another disk. */
  readonly wipedVoters: readonly NodeId[];
  /**
   * True if the leader lease is still valid `inTicks` from now. Until then, the leader can serve
   * reads at consistency level `LEADER` without a heartbeat round to confirm its leadership.
   */
  hasLease(inTicks?: number): boolean;
  /** The ticks for which leader tasks may still run; 0 if they may not run now. */
  readonly taskLeaseTicks: number;
  readonly hearsQuorum: boolean;
  /** Timer ticks since the leader last heard from a quorum; 0 on a node that is not the leader. */
  readonly silentTicks: number;
  readonly transferTo: NodeId | null;
  readonly lost: boolean;
  readonly peers: readonly PeerView[];
}

export const NOT_ADDED = "not a member yet; its vote does not count until a leader contacts it";
export const REMOVED = "removed from the cluster; this process may be stopped";

export function viewOf(deps: CoreDeps, s: RaftState): RaftView {
  return new StateView(deps, s);
}

/**
 * A read-only view of the Raft state. A view is created after every input to the Raft logic, so
 * rarely used properties are computed lazily in getters.
 */
class StateView implements RaftView {
  readonly role: string;
  readonly state: CoreView["state"];
  readonly reason: string | null;
  readonly isLeader: boolean;
  readonly term: Term;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly leaderId: NodeId | null;
  readonly #deps: CoreDeps;
  readonly #s: RaftState;

  constructor(deps: CoreDeps, s: RaftState) {
    const readOnlyReason = diskPressureReason(s.space);
    this.role = roleOf(deps, s);
    this.state = s.phase === "ready" && readOnlyReason !== null ? "read_only" : s.phase;
    this.reason = readOnlyReason ?? (s.quiet ? (isBootstrapLog(s) ? NOT_ADDED : REMOVED) : null);
    this.isLeader = s.lead !== null && s.phase === "ready" && s.applied >= s.lead.readyIndex;
    this.term = s.hard.term;
    this.commitIndex = s.hard.commit;
    this.appliedIndex = s.applied;
    this.leaderId = s.leader;
    this.#deps = deps;
    this.#s = s;
  }

  get leaderCommit() {
    const { lead, leader, hard, leaderCommit } = this.#s;
    if (lead !== null) return hard.commit;
    return leader === null ? null : leaderCommit;
  }
  get lastIndex() {
    return this.#s.log.last;
  }
  get durableIndex() {
    return this.#s.durable;
  }
  get baseIndex() {
    return this.#s.log.base.index;
  }
  get membership() {
    return membershipOf(this.#s);
  }
  get membershipIndex() {
    return configIndexOf(this.#s);
  }
  get membershipCommitted() {
    return this.membershipIndex <= this.commitIndex;
  }
  get committedVoters() {
    const s = this.#s;
    const { voters, outgoing } = committedConfig(s)?.membership ?? this.membership;
    const hasNewDisk = ({ id, disk }: Member) => {
      const reportedDisk = s.lead?.peers.get(id)?.disk ?? disk;
      return disk !== null && reportedDisk !== disk;
    };
    const unrecorded = this.unrecordedVoters;
    return (outgoing.length > 0 ? outgoing : voters)
      .filter((member) => !hasNewDisk(member) && !unrecorded.includes(member.id))
      .map(({ id }) => id);
  }
  get unrecordedVoters() {
    if (isBootstrapLog(this.#s)) return [];
    return this.membership.voters.filter(({ disk }) => disk === null).map(({ id }) => id);
  }
  get wipedVoters() {
    const { voterDisks } = this.#s;
    return this.membership.voters
      .filter(({ id, disk }) => disk !== null && (voterDisks.get(id) ?? disk) !== disk)
      .map(({ id }) => id);
  }
  hasLease(inTicks = 0) {
    return holdsLease(this.#turn(), inTicks);
  }
  get taskLeaseTicks() {
    return this.isLeader ? taskLeaseTicks(this.#turn()) : 0;
  }
  get hearsQuorum() {
    return this.#s.lead !== null && hearsQuorum(this.#turn());
  }
  get silentTicks() {
    return this.#s.lead === null ? 0 : quorumSilence(this.#turn());
  }
  get transferTo() {
    return this.#s.lead?.transfer?.target ?? null;
  }
  get lost() {
    return this.#s.lost;
  }
  get peers() {
    return peersOf(this.#s);
  }

  #turn() {
    return beginTurn<Raft>(this.#deps, this.#s);
  }
}

/** RA-19: true while a membership change is in progress on this leader. */
export function isChanging(s: RaftState): boolean {
  const newest = s.configs.at(-1);
  if (newest === undefined || s.lead === null) return false;
  return newest.index > s.hard.commit || isJoint(newest.membership);
}

function peersOf(s: RaftState): PeerView[] {
  return [...(s.lead?.peers ?? [])].map(([id, peer]) => ({
    id,
    match: peer.progress.match,
    next: peer.progress.next,
    phase: peer.progress.phase,
    silentTicks: s.now - peer.lastContactAt,
    lost: peer.lost,
    hasResponded: peer.disk !== null,
    isDisconnected: peer.cutOff,
  }));
}

function roleOf(deps: CoreDeps, s: RaftState): string {
  if (s.role === "precandidate") return "candidate";
  if (s.role !== "follower") return s.role;
  if (s.lost || s.quiet || (s.fenced && s.leader === null)) return "detached";
  return findVoter(membershipOf(s), deps.options.id) === undefined ? "learner" : "follower";
}
