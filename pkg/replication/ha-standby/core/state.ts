import type { LogIndex, NodeId, Position, Term } from "../../../base/index.js";
import { type Durability, EMPTY_LOG_STATE, type LogState } from "../../core/state.js";
import type { LeaseRecord } from "../../ports/index.js";
import type { Progress } from "../../progress/index.js";
import type { HaMessage, PositionAnswer, WalBatch } from "../messages.js";

/** Applied, but not answered yet: authority or what the caller asked for is missing. */
export interface Owed {
  readonly ticket: number;
  readonly index: LogIndex;
  readonly want: Durability | null;
}

/** What a primary knows of one standby. */
export interface Peer {
  readonly progress: Progress;
  readonly disk: string | null;
  /** Tick at which it was last heard; that of the promotion before. */
  readonly heardAt: number;
  /** The newest answered question's tick that came with a promise. */
  readonly promisedAt: number;
  readonly aligned: boolean;
  readonly received: LogIndex;
  readonly applied: LogIndex;
  /** Tick at which it last held all there was. */
  readonly evenAt: number;
  /** Its disk has no room for writes. */
  readonly full: boolean;
}

export interface PendingRecord {
  readonly id: number;
  readonly sentAt: number;
  readonly inSync: readonly NodeId[];
}

export interface Switchover {
  /** Do not wait until this node has applied its log. */
  readonly isApplyStalled?: true;
  readonly target: NodeId;
  readonly ticket: number | null;
  readonly deadline: number;
}

/** Exists exactly while the node is primary. */
export interface Leadership {
  readonly peers: ReadonlyMap<NodeId, Peer>;
  readonly since: number;
  /** Index of the last entry that opens this epoch; until it is committed nobody is served. */
  readonly readyIndex: LogIndex;
  readonly heartbeatElapsed: number;
  readonly sentCommit: LogIndex;
  readonly round: number;
  /** Tick at which the newest granted request for the lease left. */
  readonly leaseAt: number;
  /** Tick from which it is prolonged, unless that is under way; later after a failure. */
  readonly renewAt: number;
  readonly renewal: { readonly id: number; readonly sentAt: number } | null;
  /** Standbys that may be promoted, as the arbiter is known to hold it; without one, as agreed. */
  readonly inSync: readonly NodeId[];
  readonly pending: PendingRecord | null;
  /** Sets asked for in this epoch whose outcome was never learned: each may still take effect. */
  readonly unsettled: readonly (readonly NodeId[])[];
  /** Tick at which the newest request was given up; null: its outcome is known. */
  readonly unsureSince: number | null;
  readonly switchover: Switchover | null;
  /** Who waits for this promotion. */
  readonly ticket: number | null;
  /** What brought this node into the role. */
  readonly cause: "founding" | "restart" | "order" | "automatic";
  /** Tick at which the primary before was last heard; null where that is not known. */
  readonly pausedSince: number | null;
  readonly hadAuthority: boolean;
  /** Tick since which no standby is in sync. */
  readonly aloneSince: number;
}

/** The primary that this node follows, or followed last. */
export interface Follow {
  readonly primary: NodeId;
  readonly epoch: Term;
  readonly heardAt: number;
  /** The primary says that this node, on this disk, is in sync. */
  readonly told: boolean;
  /** The primary's commit when it began to say so. */
  readonly joinedAt: LogIndex;
  /** The highest commit that it has told. */
  readonly commit: LogIndex;
  /** The primary's last entry, as told. */
  readonly last: LogIndex;
  /** Its process is gone, or it has stopped and asked this node to take over. */
  readonly gone: boolean;
  readonly yielded: boolean;
}

/** Why a node may become primary. */
export type Grounds = "founding" | "own" | "follow" | "all" | "order";

export interface Claim {
  readonly stage: "asking" | "fencing" | "acquiring";
  /** How often it began anew since those in sync had changed. */
  readonly round: number;
  readonly since: number;
  readonly ticket: number | null;
  readonly force: boolean;
  readonly othersStopped: boolean;
  /** Identifies questions to peers and to the arbiter. */
  readonly id: number;
  readonly record: LeaseRecord | null;
  readonly answers: ReadonlyMap<NodeId, PositionAnswer>;
  readonly grounds: Grounds | null;
  readonly epoch: Term;
  /** Who answered the fence, where its log ends, and when. */
  readonly fenced: ReadonlyMap<NodeId, { readonly last: Position; readonly at: number }>;
}

/** What stands between the log and the primary's. */
export type Rejoin =
  | {
      readonly kind: "salvaging";
      readonly id: number;
      readonly from: LogIndex;
      /** The tail is cut from here; null: the log starts afresh from a copy. */
      readonly cutFrom: LogIndex | null;
    }
  | { readonly kind: "full_sync" }
  | { readonly kind: "installing"; readonly position: Position; readonly asked: boolean };

/** `aligned` means that the whole log is a prefix of the followed primary's. */
export interface HaState extends LogState<HaMessage> {
  /** The log took everything up to here (it had room). */
  readonly logged: LogIndex;
  readonly owed: readonly Owed[];
  readonly follow: Follow | null;
  readonly aligned: boolean;
  readonly rejoin: Rejoin | null;
  readonly early: readonly WalBatch[];
  /** Tick of the last sign that there is a primary, or that somebody seeks to be. */
  readonly quietSince: number;
  /** Until then this node has promised not to become primary. */
  readonly promiseUntil: number;
  readonly claim: Claim | null;
  /** No claim before this tick. */
  readonly claimAfter: number;
  readonly failedClaims: number;
  /** Failovers in a short time; each makes the next one wait longer. */
  readonly setbacks: number;
  /** The record on which this run of claims, or this leadership, began; null after following. */
  readonly basis: LeaseRecord | null;
  /** It was deposed, or its stored epoch belongs to another, and no primary was heard since. */
  readonly fenced: boolean;
  /** Answers to questions from before this tick prove nothing: the loop stood still meanwhile. */
  readonly floor: number;
  readonly seen: Term;
  /** An operator holds automatic promotion. */
  readonly paused: boolean;
  readonly nextId: number;
  readonly lead: Leadership | null;
}

export const INITIAL_HA_STATE: HaState = {
  ...EMPTY_LOG_STATE,
  logged: 0 as LogIndex,
  owed: [],
  follow: null,
  aligned: false,
  rejoin: null,
  early: [],
  quietSince: 0,
  promiseUntil: 0,
  claim: null,
  claimAfter: 0,
  failedClaims: 0,
  setbacks: 0,
  basis: null,
  fenced: false,
  floor: 0,
  seen: 0 as Term,
  paused: false,
  nextId: 1,
  lead: null,
};

/**
 * Field by field, so that all states have one shape: V8 spreads a copy of a copy twenty times
 * slower, and every later look at its fields is slower as well.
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
    obstacles: s.obstacles,
    lost: s.lost,
    logged: s.logged,
    owed: s.owed,
    follow: s.follow,
    aligned: s.aligned,
    rejoin: s.rejoin,
    early: s.early,
    quietSince: s.quietSince,
    promiseUntil: s.promiseUntil,
    claim: s.claim,
    claimAfter: s.claimAfter,
    failedClaims: s.failedClaims,
    setbacks: s.setbacks,
    basis: s.basis,
    fenced: s.fenced,
    floor: s.floor,
    seen: s.seen,
    paused: s.paused,
    nextId: s.nextId,
    lead: s.lead,
  };
}
