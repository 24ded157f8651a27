/** What a node sends to the leader's write gate. Field names are a peer format. */

import type { Position } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Rejection } from "../errors.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import type { Packed } from "../values.ts";
import type { ConnectionState } from "./execution.ts";
import type { TimeZone } from "./time-zone.ts";

export type BeginRequest = {
  readonly kind: "begin";
  readonly id: string;
  readonly state: ConnectionState;
  /** The caller's zone. */
  readonly exactZone: TimeZone;
  /** How long to wait for the write lock. */
  readonly waitMs: number;
  /** How long each statement may run. */
  readonly timeoutMs: number;
  readonly requestId: string | null;
  /** The caller can run the statements on its own node. From format level 12, the response is a `Grant`. */
  readonly isLocal?: boolean;
  /** WG-12: a plain BEGIN, which releases the lock on request until it writes. */
  readonly isYieldable?: boolean;
};

/** The lock, without a transaction on any writer. */
export type Grant = {
  /** The last entry of the leader's log, which it has applied. */
  readonly granted: Pick<Position, keyof Position>;
  /** The leader's version of SQLite, and its time. */
  readonly engine: string;
  readonly wallMs: number;
  readonly isRemote: boolean;
};

/** Begins the transaction of a `Grant` on the writer of the caller's node. */
export type LocalBegin = Pick<BeginRequest, "id" | "state" | "exactZone"> &
  Pick<Grant, "granted" | "engine"> & {
    /** Added to this node's clock, so that `'now'` is the leader's time. */
    readonly clockOffsetMs: number;
  };

export type StatementRequest = {
  /** `control` is a savepoint operation or a flag; see `Recording`. */
  readonly kind: "statement" | "control" | "describe";
  readonly id: string;
  readonly sql: string;
  /** Encoded `SqlParams`. */
  readonly params: string;
  /** A read may stop after this many rows. */
  readonly rowsMax?: number;
};

/** A statement for the writer of the caller's node, which is not limited to JSON. */
export type LocalStatement = Omit<StatementRequest, "params"> & { readonly params: Packed };

export type KeepaliveRequest = {
  readonly kind: "keepalive";
  readonly id: string;
  /** The total of a local transaction that has been active since its last keepalive. */
  readonly statements?: number;
  /** False once the transaction has written. Only if it is true can the response be `yield`. */
  readonly isYieldable?: boolean;
};

/** Whether the transaction or the write can still succeed; `yield` asks the holder for the lock. */
export type KeepaliveResponse = boolean | "yield";

export type GateRequest =
  | BeginRequest
  | StatementRequest
  /** Begins the transaction of a `Grant` on the leader's writer, and gets a `BeginResponse`. */
  | { readonly kind: "open"; readonly id: string }
  /** The response is the cause, if the gate has already ended it. `isUnused`: no writer has begun it. */
  | { readonly kind: "rollback"; readonly id: string; readonly isUnused?: boolean }
  | KeepaliveRequest
  | { readonly kind: "status" };

/** The response to `status`. */
export type LockStatus = {
  readonly holder: {
    readonly id: string;
    readonly ageMs: number;
    readonly idleMs: number;
    readonly statements: number;
  } | null;
  readonly waiters: number;
  readonly queuedWrites: number;
  /** Since the node started: locks granted, locks taken from idle holders, and failed waits. */
  readonly grants: number;
  readonly expirations: number;
  readonly timeouts: number;
};

export type BeginResponse = {
  /** The last command that the transaction sees. */
  readonly commandIndex: number;
  /** A write with the request id has been applied. */
  readonly isDuplicate: boolean;
};

/** An encoded `PackedResult`, or an error. `hasEnded`: SQLite has rolled the transaction back. */
export type StatementResponse = string | (Pick<Rejection, keyof Rejection> & { hasEnded: boolean });

/** The claim of a write. */
export type WriteClaim = {
  readonly timeoutMs?: number;
  /** How long to wait while a transaction has the write lock. */
  readonly waitMs?: number;
  /** The transaction that this write commits. */
  readonly transaction?: string;
  /** The id in the keepalives of a caller that waits without a timeout of its own. */
  readonly keepalive?: string;
  /** It carries an application's files, and passes the write lock. `awaited`: a commit waits for it. */
  readonly files?: "awaited" | "background";
};

/** The `verdict` of a refusal for which a connection reports `SQLITE_BUSY`. */
export const LOCKED = "locked";

/** The wait for the lock ends before the call's timeout, so that its outcome is known. */
export function lockWaitMs(timeoutMs: number): number {
  return timeoutMs - Math.min(500, timeoutMs / 5);
}

/** WG-12: how long a write waits for a holder that has not written. */
export function yieldWaitMs(busyMs: number): number {
  return Math.min(SQLITE_LIMITS.yieldToWriteMs, busyMs / 2);
}

export function notLeading(): ReplicationError {
  return new ReplicationError("NO_LEADER", "nothing was written: no leader accepts writes");
}

export function lockedError(): ReplicationError {
  return new ReplicationError(
    "OVERLOADED",
    "database is locked by another transaction, and nothing was written: retry, or raise the timeout; inside transaction(), write through tx",
    { verdict: LOCKED, retryAfterMs: 100 },
  );
}

/** @param cause - the gate replaces the default if it has ended the transaction itself */
export function lostTransaction(cause = "the leader changed"): ReplicationError {
  return new ReplicationError(
    "CONFLICT",
    `SQLITE_ABORT_ROLLBACK: the transaction was rolled back (${cause}): run it again`,
  );
}

export function lostResponse({ code, message } = lostTransaction()): StatementResponse {
  return { code, message, hasEnded: false };
}
