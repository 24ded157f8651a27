/** The calls from a driver's handles to the node. */

import type { ReadLevel } from "../../replication/replicator.ts";
import type {
  ConnectionResult,
  DirectAccess,
  DirectProgress,
  SavedConnection,
  SavedTransaction,
} from "../api/connection.ts";
import type { TimeZone } from "../format/time-zone.ts";
import type { ReadPass } from "../node/reader-permit.ts";
import type { Response } from "../remote/protocol.ts";
import type { PhaseName } from "../session/connection.ts";
import type { SqlParams } from "../values.ts";

export interface HandleOptions {
  readonly isReadOnly: boolean;
  readonly mustExist: boolean;
  /** The application's thread waits for each call. */
  readonly isBlocking: boolean;
  readonly hasForeignKeys: boolean;
  readonly busyMs: number;
}

export interface SessionState {
  readonly transaction: PhaseName;
  /** See `ReplicatedConnection.readIndex`. */
  readonly readIndex?: number | undefined;
  /** In the response to BEGIN: the node has passed a barrier, and has applied the log up to the lock. */
  readonly hasBarrier?: boolean;
  /** The savepoints, if the first of them has begun the transaction. */
  readonly savepoints?: readonly string[] | undefined;
  readonly direct?: DirectAccess | undefined;
  /** See `ReplicatedConnection.droppedTemporaries`. */
  readonly droppedTemporaries?: readonly string[] | undefined;
  readonly changes: number;
  readonly lastInsertRowid: bigint;
}

export const NEW_STATE: SessionState = { transaction: "none", changes: 0, lastInsertRowid: 0n };

export interface StatementOptions {
  readonly zone?: TimeZone;
  readonly rowsMax?: number | undefined;
  readonly progress?: DirectProgress | undefined;
  /** See `mayCommit`. Without a response, the outcome of such a statement is unknown. */
  readonly mayCommit?: boolean;
  /** Given by a client that can outlive the node. */
  readonly request?: StatementRequest;
}

/** A statement can change the state even if it fails. */
export interface SessionResponse extends Response {
  readonly value?: ConnectionResult;
  readonly state: SessionState;
  /** Only in the response to a statement with a `request`. */
  readonly saved?: SavedSession;
}

/** With this, another node continues a session. */
export interface SavedSession {
  readonly connection: SavedConnection;
  /** That node reports it as lost. */
  readonly transaction: SavedTransaction | undefined;
}

/** Identifies the write or the commit that a statement may be. */
interface StatementRequest {
  readonly id: string;
  /** It may have committed on a node that has gone without a response. */
  readonly isRepeated: boolean;
}

export interface DriverPass extends ReadPass {
  /** The level of a read that names none. */
  readonly rule: { readonly level: ReadLevel };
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
    options?: StatementOptions,
  ): Promise<SessionResponse>;
  /** See `ReplicatedConnection.markRead`. It is repeated while the handle reads. */
  markRead(handle: number, index: number): void;
  /** Ends a transaction that has only read its client's snapshot, which cannot fail. */
  endRead(handle: number): void;
  describe(handle: number, sql: string): Promise<SessionResponse>;
  /** Reports the state once the handle's last call has ended. */
  settle(handle: number): Promise<SessionResponse>;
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
