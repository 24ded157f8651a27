import type { MessagePort } from "node:worker_threads";
import type { PoolLimits } from "./limits.ts";
import type { SerializedError } from "./thread-calls.ts";

/** The id of a call that gets no reply. */
export const ONE_WAY = 0;

export interface Call {
  /** The index of the call's state in `SharedState.calls`, or `ONE_WAY`. */
  readonly id: number;
  /** Calls of one owner start in order and never nest inside each other. */
  readonly owner: number;
  readonly engine: string;
  readonly method: string;
  readonly args: readonly unknown[];
  /** Whether it may run at a checkpoint of another call. */
  readonly mayNest: boolean;
}

/** What the pool sends. An empty array only asks for a heartbeat. */
export type Message = readonly Call[] | { readonly load: string };

export type Reply =
  | { readonly id: number; readonly value: unknown }
  | { readonly id: number; readonly error: SerializedError }
  | { readonly loaded: string };

/**
 * The states of a call. The worker starts a call and the pool withdraws one by compare-and-swap on
 * `queued`, so exactly one of them succeeds. Only the worker frees an id.
 */
export const CALL = { free: 0, queued: 1, running: 2, withdrawn: 3, abandoned: 4 } as const;

/** Indexes into `SharedState.counters`. */
export const COUNTER = {
  /** Messages that the pool has sent. A checkpoint reads the port only if this has changed. */
  sent: 0,
  /** Changes at every checkpoint, call and message. */
  heartbeat: 1,
  /** The id of the innermost running call; 0 if there is none, or if it has resumed from `await`. */
  current: 2,
} as const;

export interface SharedState {
  readonly counters: Int32Array;
  readonly calls: Uint8Array;
}

export interface WorkerData extends SharedState {
  readonly port: MessagePort;
  readonly slot: number;
  /** The engines to load at the start. */
  readonly preload: readonly string[];
  readonly limits: PoolLimits;
  /** Passed to the engines. */
  readonly settings: unknown;
}
