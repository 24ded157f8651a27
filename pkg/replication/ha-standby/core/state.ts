import type { LogIndex, NodeId, Position, Term } from "../../../base/index.ts";
import { type Durability, EMPTY_LOG_STATE, type LogState } from "../../core/state.ts";
import type { Candidate } from "../../core/takeover.ts";
import type { LeaseRecord } from "../../ports/index.ts";
import type { Diagnosis } from "../../problem.ts";
import type { Progress } from "../../progress/index.ts";
import type { HaMessage, PositionAnswer, WalBatch } from "../messages.ts";

/**
 * An applied write whose acknowledgement is delayed, either until the primary has confirmed that it
 * is still primary, or until the write has reached the durability that the client requested.
 */
export interface DeferredAck {
  readonly ticket: number;
  readonly index: LogIndex;
  readonly want: Durability | null;
}

/** The primary's record of one standby. */
export interface StandbyProgress extends Candidate {
  readonly progress: Progress;
  readonly disk: string | null;
  /**
   * Time of the standby's last response; initially the time of the promotion. All times in this
   * file are in ticks of the node's logical clock.
   */
  readonly lastContactAt: number;
  /**
   * The tick at which the primary sent the newest heartbeat that this standby answered with a
   * time-limited promise not to seek promotion. That promise acts as a lease for the primary.
   */
  readonly promisedAt: number;
  readonly aligned: boolean;
  readonly received: LogIndex;
  readonly applied: LogIndex;
  /** Tick at which the standby last had the primary's whole log. */
  readonly evenAt: number;
  /** The standby is out of disk space. */
  readonly full: boolean;
  /** Tick since which the standby reports an overdue sync; null if it reports none. */
  readonly overdueSince: number | null;
  /** The standby has announced a clean shutdown. */
  readonly stopping: boolean;
}

export interface PendingInSyncUpdate {
  readonly id: number;
  readonly sentAt: number;
  readonly inSync: readonly NodeId[];
}

export interface Switchover {
  /**
   * Set if this primary's state machine cannot apply entries. The switchover then proceeds without
   * waiting for the primary to apply its whole log.
   */
  readonly isApplyStalled?: true;
  readonly target: NodeId;
  readonly ticket: number | null;
  readonly deadline: number;
}

/** State that exists only while the node is primary. */
export interface PrimaryState {
  readonly peers: ReadonlyMap<NodeId, StandbyProgress>;
  readonly since: number;
  /**
   * Index of the last of the entries that a new primary appends on promotion, like Raft's no-op
   * entry. No request is served until that entry is committed.
   */
  readonly readyIndex: LogIndex;
  readonly heartbeatElapsed: number;
  readonly sentCommit: LogIndex;
  readonly round: number;
  /** The tick at which the newest successful request to acquire or renew the lease was sent. */
  readonly leaseAt: number;
  /** Tick of the next lease renewal, unless one is in flight. Postponed after a failure. */
  readonly renewAt: number;
  readonly renewal: { readonly id: number; readonly sentAt: number } | null;
  /**
   * The in-sync set: the standbys that are eligible for promotion, as confirmed by the arbiter.
   * Without an arbiter, the primary decides this set alone.
   */
  readonly inSync: readonly NodeId[];
  readonly pending: PendingInSyncUpdate | null;
  /**
   * The in-sync sets that this primary sent to the arbiter in this epoch without learning the
   * outcome. Each of those updates may still take effect.
   */
  readonly unsettled: readonly (readonly NodeId[])[];
  /**
   * Tick at which the newest in-sync set update failed or timed out. Null if its outcome is known.
   */
  readonly unsureSince: number | null;
  readonly switchover: Switchover | null;
  /** Request number of the admin command that waits for this promotion; null if there is none. */
  readonly ticket: number | null;
  /**
   * Why this node became primary: bootstrap (`founding`), resuming its former role (`restart`), a
   * manual promotion or switchover (`order`), or automatic failover. Used as the `reason` label of
   * `nornicdb_failovers_total`.
   */
  readonly cause: "founding" | "restart" | "order" | "automatic";
  /** Tick of the last contact with the previous primary; null if unknown. */
  readonly pausedSince: number | null;
  readonly hadAuthority: boolean;
  /** The end of the authority that this primary had before its last stall, less the missed ticks. */
  readonly stalledDeadline: number;
  /** Until this tick, a node that was alive at the promotion is expected to join the in-sync set. */
  readonly joinDeadline: number;
  /** Tick since which no standby has been in sync. */
  readonly aloneSince: number;
}

/** The primary that this node follows, or followed last. */
export interface FollowedPrimary {
  readonly primary: NodeId;
  readonly epoch: Term;
  readonly lastContactAt: number;
  /**
   * The primary reports this node as in sync, and the report refers to the node's current data
   * directory.
   */
  readonly reportedInSync: boolean;
  /** The primary's commit index when it first reported this node as in sync. */
  readonly joinedAt: LogIndex;
  /** The highest commit index received from the primary. */
  readonly commit: LogIndex;
  /** The primary's last index, from its latest heartbeat. */
  readonly last: LogIndex;
  /**
   * The primary's process is down. By contrast, `yielded` means that the primary has stepped down
   * and asked this node to take over.
   */
  readonly gone: boolean;
  readonly yielded: boolean;
  /** This node has fenced that primary, and then left it time to resume with its longer log. */
  readonly wasDeferredTo?: true;
}

/**
 * Why a node may become primary:
 * - `founding`: bootstrap; there has been no primary yet.
 * - `own`: the last lease holder takes its role back.
 * - `follow`: an in-sync standby takes over.
 * - `all`: all nodes respond, none has a primary, and this one has the newest log.
 * - `order`: an operator forced the promotion.
 */
export type PromotionReason = "founding" | "own" | "follow" | "all" | "order";

export interface PromotionAttempt {
  readonly stage: "asking" | "fencing" | "acquiring";
  /** How many times this promotion attempt has restarted because the in-sync set changed. */
  readonly round: number;
  readonly since: number;
  readonly ticket: number | null;
  readonly force: boolean;
  readonly othersStopped: boolean;
  /** Correlation id of the current requests to the peers and the arbiter. */
  readonly id: number;
  readonly record: LeaseRecord | null;
  readonly answers: ReadonlyMap<NodeId, PositionAnswer>;
  readonly promotionReason: PromotionReason | null;
  readonly epoch: Term;
  /**
   * The nodes that agreed to reject epochs older than `epoch`, with their last log position and the
   * tick of the response.
   */
  readonly fenced: ReadonlyMap<NodeId, { readonly last: Position; readonly at: number }>;
}

/** The step in progress while a standby reconciles its log with the primary's. */
export type Rejoin =
  | {
      readonly kind: "salvaging";
      readonly id: number;
      readonly from: LogIndex;
      /** Truncate the log from this index. Null: reset the log from a snapshot instead. */
      readonly cutFrom: LogIndex | null;
    }
  | { readonly kind: "full_sync" }
  | { readonly kind: "installing"; readonly position: Position; readonly requested: boolean };

/**
 * The protocol state of one hot standby node. `aligned` means that its whole log is known to be a
 * prefix of the log of the primary that it follows.
 */
export interface HaState extends LogState<HaMessage> {
  /** The log has accepted all entries up to this index, though they may not be durable yet. */
  readonly logged: LogIndex;
  readonly owed: readonly DeferredAck[];
  readonly follow: FollowedPrimary | null;
  readonly aligned: boolean;
  readonly rejoin: Rejoin | null;
  /** HI-10: this log forked from a peer's without a write of its own. Implies `lost`. */
  readonly superseded: boolean;
  /** Why this node cannot become primary without an operator; null if there is no such reason. */
  readonly blocked: Diagnosis | null;
  readonly early: readonly WalBatch[];
  /**
   * Tick of the last evidence of a primary or a candidate. The failover timeout counts from here.
   */
  readonly quietSince: number;
  /** This node has promised not to become primary before this tick. */
  readonly promiseUntil: number;
  /**
   * HA-49: whether this node's data has belonged to a pair with a primary. The data of a new,
   * converted or restored node has not.
   */
  readonly hasHadPrimary: boolean;
  readonly claim: PromotionAttempt | null;
  /** No promotion attempt starts before this tick. */
  readonly claimAfter: number;
  readonly failedClaims: number;
  /**
   * How many times this node has recently stepped down soon after its promotion. Each time
   * lengthens its failover timeout, to damp flapping.
   */
  readonly backoffCount: number;
  /** The tick at which `backoffCount` is reset. */
  readonly dampedUntil: number;
  /** A stopping standby waits until this tick to be removed from the in-sync set. */
  readonly leaveDeadline: number;
  /**
   * A copy of the arbiter's lease record (epoch, holder and in-sync set), used to decide whether
   * this node may be promoted. The copy is taken before the node acquires the lease, because
   * acquiring overwrites the arbiter's record even if the promotion then fails. Replaced on
   * becoming primary; null once the node follows another primary.
   */
  readonly basis: LeaseRecord | null;
  /**
   * This node has been deposed as primary and has not heard from a primary since. Also set at
   * startup if the node is configured as primary but its stored vote for the current epoch is not
   * for itself.
   */
  readonly fenced: boolean;
  /**
   * Tick of the last event loop stall. Ticks are missed during a stall, so a lease or a standby's
   * promise not to seek promotion may have expired unnoticed. Any that was requested before this
   * tick is invalid.
   */
  readonly floor: number;
  readonly seen: Term;
  /** An operator has paused automatic failover. */
  readonly paused: boolean;
  readonly isSyncOverdue: boolean;
  readonly nextId: number;
  readonly lead: PrimaryState | null;
}

export const INITIAL_HA_STATE: HaState = {
  ...EMPTY_LOG_STATE,
  logged: 0 as LogIndex,
  owed: [],
  follow: null,
  aligned: false,
  rejoin: null,
  superseded: false,
  blocked: null,
  early: [],
  quietSince: 0,
  promiseUntil: 0,
  hasHadPrimary: false,
  claim: null,
  claimAfter: 0,
  failedClaims: 0,
  backoffCount: 0,
  dampedUntil: 0,
  leaveDeadline: 0,
  basis: null,
  fenced: false,
  floor: 0,
  seen: 0 as Term,
  paused: false,
  isSyncOverdue: false,
  nextId: 1,
  lead: null,
};

/**
 * Returns a shallow copy, built field by field so that all states share one V8 hidden class. With
 * object spread, copying a copy is twenty times slower, and reading its fields is slower too.
 */
export function copyState(s: HaState): HaState {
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
    logged: s.logged,
    owed: s.owed,
    follow: s.follow,
    aligned: s.aligned,
    rejoin: s.rejoin,
    superseded: s.superseded,
    blocked: s.blocked,
    early: s.early,
    quietSince: s.quietSince,
    promiseUntil: s.promiseUntil,
    hasHadPrimary: s.hasHadPrimary,
    claim: s.claim,
    claimAfter: s.claimAfter,
    failedClaims: s.failedClaims,
    backoffCount: s.backoffCount,
    dampedUntil: s.dampedUntil,
    leaveDeadline: s.leaveDeadline,
    basis: s.basis,
    fenced: s.fenced,
    floor: s.floor,
    seen: s.seen,
    paused: s.paused,
    isSyncOverdue: s.isSyncOverdue,
    nextId: s.nextId,
    lead: s.lead,
  };
}
