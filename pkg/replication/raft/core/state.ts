import type { LogIndex, NodeId, Position, Term } from "../../../base/index.ts";
import { EMPTY_LOG_STATE, type LogState } from "../../core/state.ts";
import type { Candidate } from "../../core/takeover.ts";
import type { Progress } from "../../progress/index.ts";
import type { RaftMessage, VoteRefusal } from "../messages.ts";
import type { ConfigEntry } from "./membership.ts";

export type Role = "follower" | "precandidate" | "candidate" | "leader";

export interface Vote {
  readonly granted: boolean;
  readonly refusal: VoteRefusal | null;
  readonly disk: string;
  readonly taskDelayMs?: number;
}

/** The lease that a peer's newest heartbeat response grants. */
export interface Grant {
  /** The leader's tick when that heartbeat was sent. The durations count from it. */
  readonly requestedAt: number;
  readonly roundTripTicks: number;
  readonly readTicks: number;
  readonly taskTicks: number;
}

/** The leader's state for one other member. */
export interface Peer extends Candidate {
  readonly progress: Progress;
  /**
   * The disk id in the peer's last response. It identifies the peer's data directory and changes
   * when that is wiped.
   */
  readonly disk: string | null;
  /** Tick of the peer's last response. */
  readonly lastContactAt: number;
  /** The newest heartbeat round that the peer acknowledged. */
  readonly round: number;
  readonly grant: Grant;
  /** True if the peer has begun a clean shutdown. */
  readonly stopping: boolean;
  /** True if the peer lost entries that it had acknowledged. It is then excluded from quorums. */
  readonly lost: boolean;
  /** True if the peer's disk is too full for writes. */
  readonly full: boolean;
  /**
   * True if the connection to the peer broke and it has not responded since. The peer may return
   * with a wiped data directory.
   */
  readonly cutOff: boolean;
}

/** The origin of a read: a local caller, or a follower's ReadIndex request. */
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
  readonly requested: boolean;
}

/** Leader state. Exists exactly while the role is leader. */
export interface Leadership {
  readonly peers: ReadonlyMap<NodeId, Peer>;
  /** Index of the first entry of this term. The leader serves no requests until it is committed. */
  readonly readyIndex: LogIndex;
  /** The tick at which this node was elected leader. */
  readonly since: number;
  /** Tick of the last contact with the previous leader; null if unknown. */
  readonly pausedSince: number | null;
  readonly heartbeatElapsed: number;
  /** The commit index sent in the last heartbeat round. */
  readonly sentCommit: LogIndex;
  /**
   * The tick of this leader's election or of its last event loop stall. Responses to heartbeats
   * sent before this tick do not count towards the read lease.
   */
  readonly leaseFloor: number;
  /** The deadline of leader tasks that was confirmed before the last stall, less the missed ticks. */
  readonly stalledTaskDeadline: number;
  /** The leader of the preceding term, if it transferred leadership to this node. */
  readonly handedOverBy: NodeId | null;
  /**
   * True once this leader has sent TimeoutNow to transfer leadership. The target may then be
   * elected at any moment, so lease reads are disabled for the rest of the term.
   */
  readonly leaseForfeited: boolean;
  readonly queuedReads: readonly Reader[];
  readonly readRound: ReadRound | null;
  readonly transfer: Transfer | null;
  /** Ticket (request number) of the membership change in progress, used to send its response. */
  readonly changeTicket: number | null;
  /** That of a committed change which took this leader's vote. It is done when the leadership ends. */
  readonly removalTicket: number | null;
  /** Members removed by the newest configuration. They are notified once it is committed. */
  readonly leaving: readonly NodeId[];
}

/** The follower reads covered by the ReadIndex request in flight. */
export interface ForwardedReads {
  readonly id: number;
  readonly deadline: number;
  readonly tickets: readonly number[];
  /** None of the reads is at `QUORUM`, which must not depend on clocks. */
  readonly acceptsLease: boolean;
}

export interface Installing {
  readonly position: Position;
  readonly config: ConfigEntry;
  readonly keepTail: boolean;
  /**
   * True once the snapshot's installation has been requested from the I/O layer. The request is
   * deferred while the state machine is applying entries.
   */
  readonly requested: boolean;
}

/**
 * The state of the Raft core. `configs` lists the cluster configurations by ascending log index;
 * the first, if any, is committed.
 */
export interface RaftState extends LogState<RaftMessage> {
  readonly role: Role;
  /** This node's disk id. It changes only after a loss of acknowledged entries (RA-47). */
  readonly disk: string;
  readonly random: number;
  readonly leader: NodeId | null;
  readonly configs: readonly ConfigEntry[];
  /** This node's log is known to match the current leader's up to this index, durable or not. */
  readonly verified: LogIndex;
  /** The highest commit index accepted from `leader` in this term. */
  readonly receivedCommit: LogIndex;
  /** The highest commit index seen from `leader`, even in rejected appends or during an install. */
  readonly leaderCommit: LogIndex;
  /** The highest match index sent to `leader` in this term; -1 if none. */
  readonly acked: number;
  readonly ackOwed: boolean;
  readonly electionElapsed: number;
  readonly electionTimeout: number;
  readonly sinceLeader: number;
  /** This node has promised to refuse votes until this tick, even if the leader seems to be dead. */
  readonly promisedUntil: number;
  /** The tick by which the tasks of all other leaders known to this node are aborted. */
  readonly tasksFreeAt: number;
  /**
   * Set if the leader of `term` has refused a connection and has not been heard since. `hasYielded`
   * means that this node supports another candidate.
   */
  readonly suspicion: { readonly term: Term; readonly hasYielded: boolean } | null;
  /**
   * The last leader that made contact, and the tick at which it did; null if none since startup.
   */
  readonly lastLeader: NodeId | null;
  readonly lastLeaderAt: number;
  readonly votes: ReadonlyMap<NodeId, Vote>;
  /** True if the current campaign was started by a leadership transfer. */
  readonly handedOver: boolean;
  /**
   * Number of campaigns that this node has started to elect the first leader of a new cluster. The
   * first campaign waits for a response from every initial voter; later ones need only a quorum.
   */
  readonly bootstrapAttempts: number;
  /** The disk id in each node's last vote response since the last contact with a leader. */
  readonly voterDisks: ReadonlyMap<NodeId, string>;
  /**
   * True if this node was told that it is no longer a member. It then does not campaign until a
   * leader makes contact.
   */
  readonly quiet: boolean;
  /** True while a forced recovery has replaced the membership in this node's log (HI-14). */
  readonly fenced: boolean;
  /**
   * Number of consecutive times that this node lost an election or its leadership. Each delays its
   * next campaign by one election timeout, up to `ELECTION_BACKOFF_MAX`.
   */
  readonly backoffCount: number;
  readonly round: number;
  readonly lead: Leadership | null;
  readonly queuedForwards: readonly {
    readonly ticket: number;
    readonly level: "LEADER" | "QUORUM";
  }[];
  readonly forwarded: ForwardedReads | null;
  /**
   * ReadIndex request id. Randomized at startup, so a response from before a restart cannot match.
   */
  readonly forwardId: number;
  readonly installing: Installing | null;
}

const ZERO = 0 as LogIndex;

export const INITIAL_RAFT_STATE: RaftState = {
  ...EMPTY_LOG_STATE,
  role: "follower",
  disk: "",
  random: 1,
  leader: null,
  configs: [],
  verified: ZERO,
  receivedCommit: ZERO,
  leaderCommit: ZERO,
  acked: -1,
  ackOwed: false,
  electionElapsed: 0,
  electionTimeout: 0,
  sinceLeader: 0,
  promisedUntil: 0,
  tasksFreeAt: 0,
  suspicion: null,
  lastLeader: null,
  lastLeaderAt: 0,
  votes: new Map(),
  handedOver: false,
  bootstrapAttempts: 0,
  voterDisks: new Map(),
  quiet: false,
  fenced: false,
  backoffCount: 0,
  round: 0,
  lead: null,
  queuedForwards: [],
  forwarded: null,
  forwardId: 0,
  installing: null,
};

/**
 * Copies the state field by field, so that all states share one V8 hidden class. With object
 * spread, copying an object that was itself made by a spread is 20 times slower, and later property
 * accesses are slower too.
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
    space: s.space,
    lost: s.lost,
    role: s.role,
    disk: s.disk,
    random: s.random,
    leader: s.leader,
    configs: s.configs,
    verified: s.verified,
    receivedCommit: s.receivedCommit,
    leaderCommit: s.leaderCommit,
    acked: s.acked,
    ackOwed: s.ackOwed,
    electionElapsed: s.electionElapsed,
    electionTimeout: s.electionTimeout,
    sinceLeader: s.sinceLeader,
    promisedUntil: s.promisedUntil,
    tasksFreeAt: s.tasksFreeAt,
    suspicion: s.suspicion,
    lastLeader: s.lastLeader,
    lastLeaderAt: s.lastLeaderAt,
    votes: s.votes,
    handedOver: s.handedOver,
    bootstrapAttempts: s.bootstrapAttempts,
    voterDisks: s.voterDisks,
    quiet: s.quiet,
    fenced: s.fenced,
    backoffCount: s.backoffCount,
    round: s.round,
    lead: s.lead,
    queuedForwards: s.queuedForwards,
    forwarded: s.forwarded,
    forwardId: s.forwardId,
    installing: s.installing,
  };
}
