import type { LogIndex, NodeId, Position } from "../../../base/index.js";
import { EMPTY_LOG_STATE, type LogState } from "../../core/state.js";
import type { Progress } from "../../progress/index.js";
import type { RaftMessage, VoteRefusal } from "../messages.js";
import type { ConfigEntry } from "./membership.js";

export type Role = "follower" | "precandidate" | "candidate" | "leader";

export interface Vote {
  readonly granted: boolean;
  readonly refusal: VoteRefusal | null;
  readonly disk: string;
}

/** What a leader knows of one other member. */
export interface Peer {
  readonly progress: Progress;
  /** The disk it last answered from. */
  readonly disk: string | null;
  /** Tick at which it was last heard. */
  readonly heardAt: number;
  /** The newest round it answered, and the leader's tick at which that question left. */
  readonly round: number;
  readonly askedAt: number;
  /** It lacks what it once acknowledged: nothing of it counts. */
  readonly lost: boolean;
  /** Its disk has no room for writes. */
  readonly full: boolean;
  /** Its link broke, and it was not heard since: it may come back with another disk. */
  readonly cutOff: boolean;
}

/** Who waits for a read: a caller here, or a follower that forwards for its own callers. */
export type Reader = { readonly ticket: number } | { readonly from: NodeId; readonly id: number };

export interface ReadRound {
  readonly round: number;
  readonly index: LogIndex;
  readonly readers: readonly Reader[];
}

export interface Transfer {
  readonly target: NodeId;
  readonly ticket: number | null;
  readonly deadline: number;
  readonly asked: boolean;
}

/** Exists exactly while the role is leader. */
export interface Leadership {
  readonly peers: ReadonlyMap<NodeId, Peer>;
  /** Index of the first entry of this term; until it is committed the leader serves nobody. */
  readonly readyIndex: LogIndex;
  /** Tick of the election. */
  readonly since: number;
  /** Tick at which the leader before was last heard; null where that is not known. */
  readonly pausedSince: number | null;
  readonly heartbeatElapsed: number;
  /** The commit index that the last round of heartbeats carried. */
  readonly sentCommit: LogIndex;
  /** No answer to a question asked before this tick gives a lease. */
  readonly leaseFloor: number;
  /** A successor was asked to campaign in this term; no lease any more. */
  readonly leaseForfeited: boolean;
  readonly queuedReads: readonly Reader[];
  readonly readRound: ReadRound | null;
  readonly transfer: Transfer | null;
  /** Who waits for the change under way. */
  readonly changeTicket: number | null;
  /** Left out by the newest membership; told so once that is committed. */
  readonly leaving: readonly NodeId[];
}

/** Reads that a follower has asked the leader about. */
export interface ForwardedReads {
  readonly id: number;
  readonly deadline: number;
  readonly tickets: readonly number[];
}

export interface Installing {
  readonly position: Position;
  readonly config: ConfigEntry;
  readonly keepTail: boolean;
  /** The effect went out; before that, an apply under way has to end. */
  readonly asked: boolean;
}

/** `configs` ascend and the first lies at or below `commit` once there is any. */
export interface RaftState extends LogState<RaftMessage> {
  readonly role: Role;
  readonly random: number;
  readonly leader: NodeId | null;
  readonly configs: readonly ConfigEntry[];
  /** Up to here the log equals that of `leader` in this term. */
  readonly verified: LogIndex;
  /** The highest commit that `leader` told in this term. */
  readonly told: LogIndex;
  /** The same, also from messages whose entries did not fit or came during a snapshot install. */
  readonly leaderCommit: LogIndex;
  /** Highest match told to `leader` in this term; -1: none. */
  readonly acked: number;
  readonly ackOwed: boolean;
  readonly electionElapsed: number;
  readonly electionTimeout: number;
  readonly sinceLeader: number;
  /** Who was heard last as leader, and at which tick; null: nobody since the start. */
  readonly lastLeader: NodeId | null;
  readonly lastLeaderAt: number;
  readonly votes: ReadonlyMap<NodeId, Vote>;
  /** The campaign was asked for by the leader. */
  readonly handedOver: boolean;
  /** Campaigns of a founder so far; the first waits for everybody's answer. */
  readonly foundingTries: number;
  /** Told that it is no member: does not campaign until a leader speaks to it. */
  readonly quiet: boolean;
  /** Leaderships and campaigns lost in a row; each makes the next attempt wait longer. */
  readonly setbacks: number;
  readonly round: number;
  readonly lead: Leadership | null;
  readonly queuedForwards: readonly number[];
  readonly forwarded: ForwardedReads | null;
  /** Begins at a random place at every start, so that an answer to a former life fits nothing. */
  readonly forwardId: number;
  readonly installing: Installing | null;
}

const ZERO = 0 as LogIndex;

export const INITIAL_RAFT_STATE: RaftState = {
  ...EMPTY_LOG_STATE,
  role: "follower",
  random: 1,
  leader: null,
  configs: [],
  verified: ZERO,
  told: ZERO,
  leaderCommit: ZERO,
  acked: -1,
  ackOwed: false,
  electionElapsed: 0,
  electionTimeout: 0,
  sinceLeader: 0,
  lastLeader: null,
  lastLeaderAt: 0,
  votes: new Map(),
  handedOver: false,
  foundingTries: 0,
  quiet: false,
  setbacks: 0,
  round: 0,
  lead: null,
  queuedForwards: [],
  forwarded: null,
  forwardId: 0,
  installing: null,
};

/**
 * Field by field, so that all states have one shape: V8 spreads a copy of a copy twenty times
 * slower, and every later look at its fields is slower as well.
 */
export function copyState(s: RaftState): RaftState {
  return {
    phase: s.phase,
    now: s.now,
    hard: s.hard,
    log: s.log,
    durable: s.durable,
    persistSeq: s.persistSeq,
    persistedSeq: s.persistedSeq,
    persists: s.persists,
    held: s.held,
    applying: s.applying,
    applied: s.applied,
    answered: s.answered,
    waiting: s.waiting,
    readyReads: s.readyReads,
    obstacles: s.obstacles,
    lost: s.lost,
    role: s.role,
    random: s.random,
    leader: s.leader,
    configs: s.configs,
    verified: s.verified,
    told: s.told,
    leaderCommit: s.leaderCommit,
    acked: s.acked,
    ackOwed: s.ackOwed,
    electionElapsed: s.electionElapsed,
    electionTimeout: s.electionTimeout,
    sinceLeader: s.sinceLeader,
    lastLeader: s.lastLeader,
    lastLeaderAt: s.lastLeaderAt,
    votes: s.votes,
    handedOver: s.handedOver,
    foundingTries: s.foundingTries,
    quiet: s.quiet,
    setbacks: s.setbacks,
    round: s.round,
    lead: s.lead,
    queuedForwards: s.queuedForwards,
    forwarded: s.forwarded,
    forwardId: s.forwardId,
    installing: s.installing,
  };
}
