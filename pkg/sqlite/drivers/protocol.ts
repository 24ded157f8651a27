/** The calls from a driver's handles to the node's thread. */

import type { Logger } from "../../runtime/index.js";
import type { Response } from "../remote/protocol.js";
import type { ReadPass } from "../remote/reader-permit.js";
import type { ConnectionResult } from "../session/types.js";
import type { SqlParams } from "../values.js";

export interface HandleOptions {
  readonly isReadOnly: boolean;
  readonly mustExist: boolean;
  /** The application's thread waits for each call. */
  readonly isBlocking: boolean;
  readonly hasForeignKeys: boolean;
  readonly busyMs: number;
}

export interface SessionState {
  readonly transaction: "none" | "deferred" | "locked" | "failed";
  readonly changes: number;
  readonly lastInsertRowid: bigint;
}

/** A statement can change the state even if it fails. */
export interface SessionResponse extends Response {
  readonly value?: ConnectionResult;
  readonly state: SessionState;
}

export interface DriverCalls {
  /** Waits for the node's setup. */
  open(handle: number, options: HandleOptions): Promise<void>;
  execute(handle: number, sql: string, params: SqlParams): Promise<SessionResponse>;
  describe(handle: number, sql: string): Promise<SessionResponse>;
  close(handle: number): Promise<void>;
  barrier(needsMemory: boolean, level?: "LEADER"): Promise<ReadPass>;
  ping(): Promise<void>;
  stop(): Promise<void>;
}

export type DriverCall = readonly [method: keyof DriverCalls, args: readonly unknown[]];
export type DriverRequest = readonly [id: number, ...DriverCall];

export type DriverMessage =
  | ({ readonly kind: "response"; readonly id: number } & Response)
  | { readonly kind: "log"; readonly line: Parameters<Logger["log"]> }
  /** The node needs its `ReaderPermit` back. */
  | { readonly kind: "recall" }
  | { readonly kind: "exit"; readonly reason: string };

/** A procedure that yields its calls, so that one driver can block on them and the other await them. */
export type Steps<T> = Generator<DriverCall, T, unknown>;

type Result<M extends keyof DriverCalls> = Awaited<ReturnType<DriverCalls[M]>>;

export function* call<M extends keyof DriverCalls>(
  method: M,
  ...args: Parameters<DriverCalls[M]>
): Steps<Result<M>> {
  return (yield [method, args]) as Result<M>;
}
