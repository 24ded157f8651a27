import type { Position } from "../../../base/index.ts";
import type { ReadLevel, Receipt, Replicator } from "../../../replication/index.ts";
import type { Clock, Timers } from "../../../runtime/index.ts";
import type { RowCommand } from "../../../storage/index.ts";
import type { ConnectionBudgets } from "../../../storage/sqlite/connection-memory.ts";
import type {
  Propose,
  Session,
  TerminateReason,
  TransactionManager,
  Viewer,
} from "../../txn/index.ts";
import type { StatementProfile } from "../inline/statement-profile.ts";
import type { InlineHost } from "./inline-host.ts";
import type { NumberSupply } from "./numbers.ts";
import type { OpenResults } from "./open-results.ts";
import type { SqlEnvironment, SqlStatement } from "./protocol.ts";
import type { SqlThreads } from "./sql-threads.ts";
import type { StatementCache } from "./statements.ts";

/** A parsed query string. */
export interface ParsedText {
  readonly statements: readonly SqlStatement[];
  /** It was described without an error at least once. */
  wasDescribed: boolean;
  /** For each statement that may run on the calling thread. */
  readonly profiles: readonly (StatementProfile | undefined)[];
}

export interface SqlSessionDeps {
  readonly threads: SqlThreads;
  readonly inline: InlineHost;
  /** Absent if the node has no memory budget. */
  readonly connections?: Pick<ConnectionBudgets, "admitsTransaction"> | undefined;
  readonly transactions: Pick<TransactionManager, "openSession" | "registry">;
  readonly replicator: Pick<Replicator, "isLeader" | "leaderId">;
  readonly supply: Pick<NumberSupply, "of">;
  readonly parsed: StatementCache<ParsedText>;
  /** False in active-active regions, which refuse tables. */
  readonly hasTables: boolean;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Commits row changes atomically. */
  replicate(command: RowCommand, claim: Parameters<Propose>[0]): Promise<Receipt>;
  /** Returns a number that is unique on this node, for a cursor or a transaction. */
  nextId(): number;
}

/** The connection that a session serves. */
export interface SqlClient
  extends Pick<SqlEnvironment, "user" | "database" | "processId" | "startedMs" | "socket"> {
  readonly address: string;
  readonly viewer: Viewer;
  /** The channels that it listens on. */
  channels(): readonly string[];
  role(): NonNullable<SqlEnvironment["role"]>;
  /** @throws if its role may not write */
  authorizeWrite(): void;
  /** Must close the connection and the session. */
  onTerminate(reason: TerminateReason): void;
}

export interface StatementSettings {
  /** See `SqlEnvironment.settings`. */
  readonly text: string;
  /** 0 for no limit. */
  readonly lockTimeoutMs: number;
  readonly readLevel: ReadLevel;
  /** Undefined if the client has not chosen: only the leader then accepts writes. */
  readonly isReadOnly: boolean | undefined;
}

export interface SqlWarning {
  readonly code: string;
  readonly message: string;
  readonly hint?: string | undefined;
}

export interface SessionContext {
  readonly deps: SqlSessionDeps;
  readonly client: SqlClient;
  readonly session: Session;
  readonly results: OpenResults;
  /** A read barrier that a cancel request interrupts. */
  barrier(level: ReadLevel): Promise<Position>;
  warn(warning: SqlWarning): void;
  /** Called after a commit that sent notifications. */
  onNotified(receipt: Receipt): void;
}
