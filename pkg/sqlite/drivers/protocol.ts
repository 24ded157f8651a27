/** The calls from a driver's handles to the node. */

import type { ReadLevel } from "../../replication/replicator.js";
import type {
  ConnectionResult,
  DirectAccess,
  DirectProgress,
  SavedConnection,
  SavedTransaction,
} from "../api/connection.js";
import type { TimeZone } from "../format/time-zone.js";
import type { ReadPass } from "../node/reader-permit.js";
import type { Response } from "../remote/protocol.js";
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
  /** Set while the transaction holds the lock and has not written: it sees the file as of this index. */
  readonly lockIndex?: number | undefined;
  /** A plain BEGIN has taken the lock, which SQLite would not have. */
  readonly isYieldable?: boolean;
  /** The node has passed a `LEADER` barrier since that BEGIN began. */
  readonly hasBarrier?: boolean;
  readonly direct?: DirectAccess | undefined;
  readonly changes: number;
  readonly lastInsertRowid: bigint;
}

/** A statement can change the state even if it fails. */
export interface SessionResponse extends Response {
  readonly value?: ConnectionResult;
  readonly state: SessionState;
  /** Only in the response to `executeAs`. */
  readonly saved?: SavedSession;
}

/** With this, another node continues a session. */
export interface SavedSession {
  readonly connection: SavedConnection;
  /** That node reports it as lost. */
  readonly transaction: SavedTransaction | undefined;
}

/** Identifies the write or the commit that a statement may be. */
export interface StatementRequest {
  readonly id: string;
  /** It was sent to a node that has gone without a response. */
  readonly isRepeated: boolean;
}

export interface ReadRule {
  readonly level: ReadLevel;
  /** The reads of one synchronous run may share a barrier. */
  readonly sharesBarriers: boolean;
}

export interface DriverPass extends ReadPass {
  readonly rule: ReadRule;
  /** The node is in another process, and its permit in the `ReadStatus`. */
  readonly isInFile: boolean;
}

/** The writer serves the statements of local transactions. The sessions serve `DriverCalls`. */
export type PipeTarget = "writer" | "sessions";

export interface DriverCalls {
  /** Waits for the node's setup. */
  open(handle: number, options: HandleOptions, saved?: SavedSession): Promise<void>;
  execute(
    handle: number,
    sql: string,
    params: SqlParams,
    zone?: TimeZone,
    rowsMax?: number,
    progress?: DirectProgress,
  ): Promise<SessionResponse>;
  /** `execute` for a client that can outlive the node. */
  executeAs(
    request: StatementRequest,
    ...args: Parameters<DriverCalls["execute"]>
  ): Promise<SessionResponse>;
  /** Precedes the handle's own reads at `lockIndex`; see `ReplicatedConnection.confirmLock`. */
  confirm(handle: number): Promise<SessionResponse>;
  /** In place of the first `confirm`, if the client has passed the barrier itself. */
  markRead(handle: number): void;
  /** Ends a transaction that has only read its client's snapshot, which cannot fail. */
  endRead(handle: number): void;
  describe(handle: number, sql: string): Promise<SessionResponse>;
  close(handle: number): Promise<void>;
  barrier(needsMemory: boolean, level?: "LEADER"): Promise<DriverPass>;
  /** Replaces that pipe of the client's thread. @returns its name, if the node can create one */
  pipe(target: PipeTarget): Promise<string | undefined>;
  /** The client's process has listened on a port. */
  listening(): Promise<void>;
  /** The response to a probe. @param isReading - the link responds, because a read blocks its thread */
  alive(isReading?: true): Promise<void>;
  stop(): Promise<void>;
}

export type DriverCall = readonly [method: keyof DriverCalls, args: readonly unknown[]];

/** A procedure that yields its calls, so that one driver can block on them and the other await them. */
export type Steps<T> = Generator<DriverCall, T, unknown>;

type Result<M extends keyof DriverCalls> = Awaited<ReturnType<DriverCalls[M]>>;

export function* call<M extends keyof DriverCalls>(
  method: M,
  ...args: Parameters<DriverCalls[M]>
): Steps<Result<M>> {
  return (yield [method, args]) as Result<M>;
}
