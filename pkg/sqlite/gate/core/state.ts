/**
 * The write gate as a deterministic state machine without clock, timers or I/O.
 *
 * A write is queued, then executed by the writer as part of a group, then in flight in the log. If
 * its entry turns out stale, it is queued again. The writer serves one call at a time (`WriterPhase`).
 * Between two groups, an interactive transaction may take the write lock, and keeps it until its
 * commit has been executed. Its statements pass through the gate only if it cannot run them on its
 * own node. All of this work ends with the leader's term.
 */

import type { JsonValue, NodeId } from "../../../base/index.ts";
import type { CoreView } from "../../../replication/core/effects.ts";
import type { WriteResult } from "../../../replication/mode/tickets.ts";
import type { GatedWrite } from "../../../replication/mode/write-gate.ts";
import type {
  BeginRequest,
  GateRequest,
  StatementRequest,
  WriteClaim,
} from "../../format/gate-protocol.ts";
import type { GateRules } from "./rules.ts";

export interface Queued extends WriteClaim {
  readonly write: GatedWrite;
  /** The writes that arrived with it. A node that forwarded them gets all results in one response. */
  readonly batch: readonly GatedWrite[];
  /** The order of arrival, by which the queue is sorted. */
  readonly sequence: number;
  readonly arrivedMs: number;
  /** When it stops waiting for the write lock. */
  readonly deadlineMs: number;
  /** When its caller last sent a keepalive. */
  heardMs: number;
  /** How often its entry was stale although it was the first of its group. */
  staleCount: number;
}

/** A group that was passed to the log. */
export interface Flight {
  /** Undefined for a part of a large call. If the log refuses a part, the call is stale. */
  readonly members: readonly (Queued | undefined)[];
  readonly term: number;
  readonly lastIndex: number;
  unanswered: number;
  /** If true, the next group waits for the results, and not only for the apply. */
  mayBeStale: boolean;
}

export interface Waiter {
  readonly request: BeginRequest;
  readonly ticket: number;
  readonly isRemote: boolean;
  readonly arrivedMs: number;
  /** For how long other connections had blocked it at the last check, and when that was. */
  blockedMs: number;
  checkedMs: number;
  /** When its node was last heard. A grant does not count: that node may have failed. */
  heardMs: number;
  /** Its node, if that is remote and the leader's connection to it was open when it was last heard. */
  connectedNode: NodeId | undefined;
  /** Since when that connection has been closed. */
  closedMs: number | undefined;
}

export interface Holder extends Waiter {
  readonly grantedMs: number;
  /** It has a `Grant`, and has not asked the gate to begin its transaction. */
  isLocal: boolean;
  /** A plain BEGIN that is not known to have written. */
  isYieldable: boolean;
  /** Since when it has not been yieldable. */
  writingMs: number;
  /** When its last statement ended. */
  activeMs: number;
  statements: number;
  /** A write has had to wait since its last statement. */
  isContended: boolean;
}

interface WriterCall {
  readonly sinceMs: number;
  readonly timeoutMs: number;
}

export type WriterPhase =
  | { readonly name: "idle" }
  /** The group's entries take effect only directly after the index `base`. */
  | ({
      readonly name: "executing";
      readonly group: readonly Queued[];
      readonly base: number;
    } & WriterCall)
  /** It begins the lock holder's transaction, or runs one of its statements. */
  | ({ readonly name: "serving"; readonly ticket: number } & WriterCall)
  /** The caller has been refused, but a statement cannot be interrupted. */
  | ({ readonly name: "abandoned" } & WriterCall);

type Lifecycle =
  | { readonly name: "running" | "stopped" }
  /** Accepted work finishes. The lock holder has until `lockUntilMs` to send its commit. */
  | { readonly name: "draining"; readonly lockUntilMs: number };

export interface GateState {
  lifecycle: Lifecycle;
  /** The term in which the work below was accepted. */
  term: number;
  queue: Queued[];
  arrivals: number;
  writer: WriterPhase;
  /** The statement that this node's writer was running for a local transaction at the last tick. */
  localStatement: { readonly id: number; readonly sinceMs: number } | undefined;
  /** Set while that statement, or the writer's call, has exceeded its timeout. */
  stall: string | undefined;
  /** Set from the first tick at which the running statement had outlived its transaction. */
  abandoned: { readonly sinceMs: number; isStalled: boolean } | undefined;
  /** The groups for which the next group, or the next grant, waits. */
  flights: Flight[];
  appendedMs: number;
  /** When files that a commit awaits last arrived, or were applied. */
  awaitedFilesMs: number;
  holder: Holder | undefined;
  readonly waiters: Map<string, Waiter>;
  /** Why the gate took the lock from its latest former holders, by their ids. */
  readonly losses: Map<string, string>;
  /**
   * The planned changes of leader, by their tickets. While there is one, no lock is granted. Each
   * waits for the holder until the given time, which is undefined once it has begun.
   */
  readonly handovers: Map<number, number | undefined>;
  /** Transactions and groups alternate, so that neither starves. */
  turn: "lock" | "group";
  /** `backlogged`: the last group left writes in the queue. `gathering`: the next waits for more. */
  pace: "normal" | "backlogged" | "gathering";
  /** A refused write makes the rest of its group stale, so writes then go one by one for a while. */
  ungroupedUntilMs: number;
  hasLockTimer: boolean;
  /** The writer's response to a commit, until the primary can append it or `untilMs` has passed. */
  pausedCommit: { readonly executed: ExecutedGroup; readonly untilMs: number } | undefined;
  readonly totals: { grants: number; expirations: number; timeouts: number };
}

/** What the writer made of the first writes of a group. */
export interface ExecutedGroup {
  readonly payloads: readonly Uint8Array[];
  /** How many of them are parts of the call that ends the group, and replace no write. */
  readonly parts: number;
  /** The interactive transaction is still open. */
  readonly isLocked: boolean;
  readonly mayBeStale: boolean;
}

export type TimerName = "gather" | "lock" | "drain";

export type GateInput =
  | { readonly kind: "admit"; readonly writes: readonly GatedWrite[] }
  | {
      readonly kind: "request";
      readonly ticket: number;
      readonly request: GateRequest;
      readonly isRemote: boolean;
      readonly from?: NodeId | undefined;
    }
  | { readonly kind: "handover" | "handover_ended"; readonly ticket: number }
  | { readonly kind: "executed"; readonly executed: ExecutedGroup }
  | { readonly kind: "served"; readonly response: JsonValue }
  | { readonly kind: "writer_failed"; readonly error: Error }
  | {
      readonly kind: "result";
      readonly flight: Flight;
      readonly at: number;
      readonly result: WriteResult;
    }
  | { readonly kind: "timer"; readonly name: TimerName }
  | { readonly kind: "drain"; readonly timeoutMs: number }
  | { readonly kind: "tick" | "stepped" };

export type GateEffect =
  | {
      readonly kind: "execute";
      readonly group: readonly Queued[];
      readonly base: number;
      readonly transaction: string | undefined;
    }
  | { readonly kind: "serve"; readonly request: BeginRequest | StatementRequest }
  | {
      readonly kind: "append";
      readonly flight: Flight;
      readonly payloads: readonly Uint8Array[];
      readonly needsTimestamps: boolean;
    }
  | { readonly kind: "settle"; readonly write: GatedWrite; readonly result: WriteResult }
  | { readonly kind: "respond"; readonly ticket: number; readonly response: JsonValue | Error }
  | { readonly kind: "hand_over"; readonly ticket: number }
  /** Replaces the timer with that name. */
  | { readonly kind: "timer"; readonly name: TimerName; readonly ms: number }
  /** Responds with a `Grant`. */
  | { readonly kind: "grant"; readonly ticket: number; readonly isRemote: boolean }
  | { readonly kind: "discard"; readonly transaction: string | undefined }
  | { readonly kind: "stalled" | "stopped" };

export interface GateOptions {
  readonly isReplicated: boolean;
  readonly commitTimeoutMs: number;
  /** 0 if there is no limit. */
  readonly applyTimeoutMs: number;
  readonly rules: GateRules;
}

/** One step: the node as it is now, the state to update in place, and the effects so far. */
export interface GateStep {
  readonly options: GateOptions;
  readonly nowMs: number;
  readonly view: CoreView;
  readonly lastIndex: number;
  readonly appliedIndex: number;
  /** See `StatementCounter.running`. */
  readonly runningStatement: number | undefined;
  readonly statements: { readonly isAbandoned: boolean; readonly isServing: boolean } | undefined;
  readonly isConnected: (node: NodeId) => boolean;
  readonly state: GateState;
  readonly effects: GateEffect[];
}

export const IDLE: WriterPhase = { name: "idle" };

export function initialState(): GateState {
  return {
    lifecycle: { name: "running" },
    term: 0,
    queue: [],
    arrivals: 0,
    writer: IDLE,
    localStatement: undefined,
    stall: undefined,
    abandoned: undefined,
    flights: [],
    appendedMs: 0,
    awaitedFilesMs: Number.NEGATIVE_INFINITY,
    holder: undefined,
    waiters: new Map(),
    losses: new Map(),
    handovers: new Map(),
    turn: "group",
    pace: "normal",
    ungroupedUntilMs: 0,
    hasLockTimer: false,
    pausedCommit: undefined,
    totals: { grants: 0, expirations: 0, timeouts: 0 },
  };
}

export function isIdle({ queue, holder, waiters, writer }: GateState): boolean {
  return queue.length === 0 && !holder && waiters.size === 0 && writer.name === "idle";
}
