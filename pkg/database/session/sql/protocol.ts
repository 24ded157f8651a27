import type { RowCommand, UncommittedRow, UncommittedSteps } from "../../../storage/index.ts";
import type {
  ActivityRow,
  Cell,
  Command,
  ConversionStep,
  CopyIn,
  CopyOptions,
  Counter,
  DdlCommand,
  Format,
  FunctionContext,
  LockTable,
  SessionCall,
  SqlErrorDetails,
  WriteCommand,
} from "../../sql/index.ts";
import type { Execution, LockSet } from "../../txn/index.ts";

/** The session state that SQL functions see. Like all types here, it is plain data that is sent to a worker. */
export interface SqlEnvironment {
  readonly user: string;
  readonly database: string;
  readonly processId: number;
  readonly isReplica: boolean;
  readonly role?: FunctionContext["role"];
  readonly socket?: FunctionContext["socket"];
  /** The channels that the session listens on. */
  readonly channels?: readonly string[];
  readonly startedMs: number;
  /** What `now()` gives. */
  readonly nowMs: number;
  /** When the statement began; defaults to `nowMs`. */
  readonly statementMs?: number;
  /** A JSON array of `[name, value, resetValue]`, with names in lower case. Others have their defaults. */
  readonly settings: string;
}

/** A column of a RowDescription. */
export interface SqlColumn {
  readonly name: string;
  readonly typeOid: number;
  /** In bytes; -1 for a variable size. */
  readonly typeSize: number;
  /** `varchar(20)`, packed as PostgreSQL does; -1: nothing. */
  readonly typeModifier: number;
  /** The OID of the source relation and the attribute number, if it is a plain column. */
  readonly origin?: readonly [number, number] | undefined;
}

/** A command without the select in it. */
export type SqlAction =
  | Exclude<Command, { readonly select: unknown } | WriteCommand | DdlCommand | CopyIn | LockTable>
  | Pick<LockTable, "kind" | "mode" | "noWait">
  | {
      readonly kind: "write";
      /** No SQL text parses as `convert-numerics`: only `NumericConversion` runs it. */
      readonly what:
        | (WriteCommand | DdlCommand)["kind"]
        | "call"
        | "notify"
        | "copy-in"
        | "convert-numerics";
      /** False for notifications and session calls, which a read-only transaction may make. */
      readonly needsWriteAccess: boolean;
      readonly returnsRows: boolean;
    }
  | { readonly kind: "select" }
  | { readonly kind: "copy"; readonly options: CopyOptions }
  | { readonly kind: "declare"; readonly name: string; readonly isHeld: boolean };

export interface SqlStatement {
  readonly action: SqlAction;
  /** The query string, the statement's position in it, and the declared parameter types. */
  readonly text: string;
  readonly place: number;
  readonly types: readonly number[];
  /** null: it gives no rows. */
  readonly columns: readonly SqlColumn[] | null;
  /** Types of its parameters. */
  readonly parameters: readonly number[];
}

export interface SqlArguments {
  readonly values: readonly (Uint8Array | null)[];
  /** One for each, one for all, or none for texts. */
  readonly formats: readonly Format[];
  /** Of the columns of the result; alike. */
  readonly resultFormats: readonly Format[];
}

export interface SqlBatch {
  /** Encoded protocol messages. */
  readonly bytes: Uint8Array;
  readonly rows: number;
  readonly isLast: boolean;
}

/** The sequence values that an execution has taken, by sequence. The next execution reuses them. */
export type Drawn = Readonly<Record<string, readonly bigint[]>>;

/** A node's block of sequence values, shared by all its workers. */
export type SharedNumbers = SharedArrayBuffer;

/** What a transaction did before it was pinned, in order: savepoints by number, and writes. */
export type History = readonly (number | BufferedWrites)[];

/** Identifies a transaction's state on the worker that it is pinned to. */
export interface TransactionRef {
  readonly id: number;
  /** Present in the first call, which creates the state. */
  readonly history?: History | undefined;
  /** The cursor id of the last accepted execution. The writes of any later one are discarded. */
  readonly accepted: number;
  /** Switches to the newest snapshot first. */
  readonly isRenewed?: boolean | undefined;
}

/** The results of the session calls that earlier executions of a statement asked for. */
export interface RecordedCalls {
  /** By `callName`, in call order. */
  readonly results: ReadonlyMap<string, readonly Cell[]>;
  readonly activity: readonly ActivityRow[] | undefined;
}

export interface DescribeRequest {
  /** Undefined if the statement takes its own snapshot and has no earlier writes to see. */
  readonly transaction: TransactionRef | undefined;
  readonly statement: SqlStatement;
  readonly environment: SqlEnvironment;
  readonly cancel: Int32Array;
}

export interface OpenRequest extends DescribeRequest {
  /** Identifies this execution, and its cursor if the result is large. */
  readonly cursor: number;
  readonly given: SqlArguments;
  /** It belongs to a transaction block, which need not be pinned. */
  readonly isInBlock?: boolean | undefined;
  /** Asks for the read set. */
  readonly tracksReads?: boolean | undefined;
  readonly recorded?: RecordedCalls | undefined;
}

export interface WriteRequest extends OpenRequest {
  /** The lock keys of rows that other transactions hold, for `SKIP LOCKED` and `NOWAIT`. */
  readonly busy?: readonly string[] | undefined;
  readonly drawn?: Drawn | undefined;
  /** By sequence. */
  readonly numbers?: Readonly<Record<string, SharedNumbers>> | undefined;
}

/** What every execution reports. */
export interface SqlExecuted {
  /** The log index of the snapshot that it read. */
  readonly snapshot: number;
  /** The lock keys of the tables that it read. */
  readonly tablesRead: readonly string[];
  /** The validation keys of its read set, if they were asked for. */
  readonly reads: readonly string[] | undefined;
  /** All result rows if they fit into one batch. Otherwise the worker keeps a cursor. */
  readonly whole: SqlBatch | undefined;
}

/** The writes and commit preconditions of a statement or a transaction. */
export interface BufferedWrites extends UncommittedSteps {
  readonly rows: readonly UncommittedRow[];
}

/** An execution of a statement that writes or locks. Nothing has been committed. */
export interface SqlWriting extends SqlExecuted {
  /** Null if the statement returns no rows. */
  readonly columns: readonly SqlColumn[] | null;
  readonly tag: string;
  /** Outside a transaction: the command to commit, or null if nothing is written. */
  readonly command: RowCommand | null;
  /** The worker keeps memory reserved for `command` until `releaseCommand`. */
  readonly isReserved: boolean;
  /** Inside a transaction: a copy of the statement's writes, unless they are large. */
  readonly writes: BufferedWrites | undefined;
  readonly locks: LockSet;
  readonly noWait: Execution["noWait"];
  /** The lock keys of rows that prevented an insert. Their writers are awaited; no lock is kept. */
  readonly conflicts: readonly string[];
  /** A constraint violation. It stands only if the execution is still valid under its locks. */
  readonly failure: SqlFailure | undefined;
  readonly settingChanges?: readonly SettingChange[] | undefined;
  readonly hasNotices: boolean;
  readonly drawn: Drawn;
  readonly conversion?: ConversionStep | undefined;
}

/** A call of `set_config`; a null value resets the setting. */
export interface SettingChange {
  readonly name: string;
  readonly value: string | null;
  readonly isLocal: boolean;
}

/** An execution of a query. */
export interface SqlBegun extends SqlExecuted {
  readonly columns: readonly SqlColumn[];
  /** Of a COPY with a header. */
  readonly head: Uint8Array | undefined;
  readonly settingChanges: readonly SettingChange[];
}

export interface SqlFailure {
  readonly code: string;
  readonly message: string;
  readonly details: SqlErrorDetails;
}

/** The node has no values of a sequence left, or `setval` restarts it. */
export interface SequenceNeed {
  readonly counter: Counter;
  /** The rows of an INSERT with a VALUES list, each of which is likely to take a value. */
  readonly rows?: number;
  readonly restart?: { readonly next: bigint; readonly isCalled: boolean } | undefined;
}

/** Why an execution was abandoned: the session must do something, then execute the statement again. */
export type SqlNeed =
  | ({ readonly kind: "sequence" } & SequenceNeed)
  /** @property unused - the number of recorded results that the execution has not asked for again */
  | {
      readonly kind: "call";
      readonly call: SessionCall;
      readonly unused: number;
      /** Set if the statement has changed `lock_timeout` before the call. */
      readonly lockTimeoutMs?: number | undefined;
    }
  | { readonly kind: "activity" }
  /** The statement is too expensive for the calling thread. */
  | { readonly kind: "worker" };

export type SqlAnswer<T> =
  | { readonly value: T }
  | { readonly failed: SqlFailure }
  | { readonly need: SqlNeed; readonly drawn: Drawn };
