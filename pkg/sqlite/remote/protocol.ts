/** The messages between the application's thread and a node that runs in a thread of its own. */

import {
  type ErrorData,
  fromErrorData,
  ReplicationError,
  toErrorData,
} from "../../replication/errors.ts";
import type { ReplicatorEvent } from "../../replication/replicator.ts";
import type { Logger } from "../../runtime/index.ts";
import type { BlockingPort } from "../blocking-port.ts";
import { SqliteError } from "../errors.ts";

/** The ids of the objects that exist from the start. Any other has the id of the call that made it. */
export const DATABASE = -1;
export const REPLICATOR = -2;
/** Has the methods of `DriverCalls`. */
export const DRIVERS = -3;

/** The id of a call to `DRIVERS` for which nobody waits. */
export const NO_RESPONSE = 0;

/** What the synchronous getters of the application's handle return. */
export interface NodeStatus {
  /** Undefined until the node has started. */
  readonly nodeId?: string | undefined;
  readonly version: number;
  readonly isLeader: boolean;
  readonly leaderId: string | null;
  readonly leaderAddr: string | null;
  readonly adminUrl: string | null;
  readonly hranaUrl: string | null;
}

export interface Call {
  readonly kind: "call";
  readonly id: number;
  readonly target: number;
  readonly method: string;
  readonly args: readonly unknown[];
  /** The result stays in the node's thread, as the target of later calls. */
  readonly keeps?: boolean;
}

export type ToNodeThread =
  | Call
  /** Aborts one of a call's signals, which are numbered in the order of `mapSignals`. */
  | { readonly kind: "abort"; readonly id: number; readonly at: number }
  | { readonly kind: "release"; readonly id: number }
  /** Starts a `watch` stream, and serves the queries of its `read` on the port. */
  | { readonly kind: "watch"; readonly id: number; readonly port: BlockingPort }
  /** Any message in return shows that the thread is alive. */
  | { readonly kind: "ping" }
  | { readonly kind: "exit" };

type Failure =
  | { readonly replication: ErrorData }
  | { readonly name: string; readonly message: string; readonly code: string | undefined };

export interface Response {
  readonly value?: unknown;
  readonly failure?: Failure;
  /** Of a target that is a connection. */
  readonly isAutocommit?: boolean | undefined;
}

export type FromNodeThread =
  | ({ readonly kind: "response"; readonly id: number } & Response)
  /** The node needs its `ReaderPermit` back. After a disconnection, another node may follow. */
  | { readonly kind: "recall"; readonly isDisconnected?: boolean }
  | { readonly kind: "status"; readonly status: NodeStatus }
  | { readonly kind: "event"; readonly event: ReplicatorEvent }
  | { readonly kind: "log"; readonly line: Parameters<Logger["log"]> }
  | { readonly kind: "metrics"; readonly updates: readonly unknown[] }
  /** The node of `openSqlite` has started, or has failed to. */
  | ({ readonly kind: "opened" } & Response)
  /** The drivers' node has been created in this process. */
  | { readonly kind: "hosting" }
  /** Asks for the call `alive` from the event loop. */
  | { readonly kind: "probe" }
  | { readonly kind: "stopped" | "pong" }
  | { readonly kind: "exit"; readonly reason: string };

export function toFailure(error: unknown): Response {
  if (error instanceof ReplicationError) return { failure: { replication: toErrorData(error) } };
  const { name = "Error", message = String(error), code } = Object(error);
  return { failure: { name, message, code } };
}

/** Returns the value of a response, or throws its error. */
export function unwrap<T>({ value, failure }: Response): T {
  if (failure === undefined) return withBuffers(value) as T;
  if ("replication" in failure) throw fromErrorData(failure.replication);
  if (failure.name === "SqliteError") throw new SqliteError(String(failure.code), failure.message);
  throw Object.assign(new Error(failure.message), failure);
}

/** A `Buffer` arrives from another thread as a `Uint8Array`. */
function withBuffers(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Uint8Array) return Buffer.from(value.buffer, value.byteOffset, value.length);
  // Writing shared memory back would undo the changes of another thread.
  if (ArrayBuffer.isView(value)) return value;
  const fields = value as Record<string, unknown>;
  for (const key of Object.keys(fields)) fields[key] = withBuffers(fields[key]);
  return value;
}

/** Replaces each `signal` that `replace` recognizes, in options and in those of a connection. */
export function mapSignals(options: unknown, replace: (signal: unknown) => unknown): unknown {
  if (typeof options !== "object" || options === null) return options;
  let mapped = options as Record<string, unknown>;
  for (const key of ["signal", "read", "write"]) {
    const given = mapped[key];
    const value = key === "signal" ? (replace(given) ?? given) : mapSignals(given, replace);
    if (!Object.is(value, given)) mapped = { ...mapped, [key]: value };
  }
  return mapped;
}
