import type {
  Command,
  CopyIn,
  CopyOptions,
  DdlCommand,
  Format,
  SqlErrorDetails,
  WriteCommand,
} from "../../sql/index.js";
import type { RowCommand } from "../../storage/index.js";
import type { Locked } from "./written-rows.js";

/** What crosses between a front end's thread and those where SQL runs: plain data only. */
export interface SqlEnvironment {
  readonly user: string;
  readonly database: string;
  readonly processId: number;
  readonly isReplica: boolean;
  /** What its session listens to; missing: nothing. */
  readonly channels?: readonly string[];
  readonly startedMs: number;
  /** What `now()` gives. */
  readonly nowMs: number;
  /** JSON, `[name, value]` for each, with names in lower case: hardly any statement looks at them. */
  readonly settings: string;
}

/** A column as clients are told of it. */
export interface SqlColumn {
  readonly name: string;
  readonly typeOid: number;
  /** Bytes; -1: any number. */
  readonly typeSize: number;
  /** `varchar(20)`, packed as PostgreSQL does; -1: nothing. */
  readonly typeModifier: number;
}

/** A command without the select in it. */
export type SqlAction =
  | Exclude<Command, { readonly select: unknown } | WriteCommand | DdlCommand | CopyIn>
  | {
      readonly kind: "write";
      readonly what: (WriteCommand | DdlCommand)["kind"] | "call" | "notify" | "copy-in";
      /** False for notifications, which a read-only transaction may send. */
      readonly needsWriteAccess: boolean;
    }
  | { readonly kind: "select" }
  | { readonly kind: "copy"; readonly options: CopyOptions }
  | { readonly kind: "declare"; readonly name: string; readonly isHeld: boolean };

export interface SqlStatement {
  readonly action: SqlAction;
  /** The text that it is in, which statement of it this is, and what its client said of parameters. */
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
  /** Messages that a client gets as they are. */
  readonly bytes: Uint8Array;
  readonly rows: number;
  readonly isLast: boolean;
}

/** Numbers that an attempt of a statement has drawn, by sequence; the next attempt draws them again. */
export type Drawn = Readonly<Record<string, readonly bigint[]>>;

/** The numbers that are left of a sequence: the next one and the end, for all threads alike. */
export type SharedNumbers = SharedArrayBuffer;

/** A statement that has found out what it writes. */
export interface SqlWriting {
  /** Of `RETURNING`; null: there is none. */
  readonly columns: readonly SqlColumn[] | null;
  readonly tag: string;
  /** What is to be put into the log; null: nothing, or it is kept by the transaction. */
  readonly command: RowCommand | null;
  /** What it changes and relies on. */
  readonly locked: Locked;
  /** Rows that it wants to lock without waiting for others. */
  readonly hurried: Locked;
  /** It sends some, when its transaction is committed. */
  readonly hasNotices: boolean;
  readonly drawn: Drawn;
}

/** A call of `set_config`; a null value resets the setting. */
export interface SettingChange {
  readonly name: string;
  readonly value: string | null;
  readonly isLocal: boolean;
}

/** A statement that has begun. */
export interface SqlBegun {
  readonly columns: readonly SqlColumn[];
  /** Of a COPY with a header. */
  readonly head: Uint8Array | undefined;
  readonly settingChanges: readonly SettingChange[];
  /** All of its rows, if they are few; undefined: they are asked for. */
  readonly whole: SqlBatch | undefined;
}

export interface SqlFailure {
  readonly code: string;
  readonly message: string;
  readonly details: SqlErrorDetails;
}

export type SqlAnswer<T> =
  | { readonly value: T }
  | { readonly failed: SqlFailure }
  /** The sequence has no numbers left here, or is to go on from another one. */
  | {
      readonly missing: {
        readonly sequence: string;
        readonly drawn: Drawn;
        readonly from: bigint | undefined;
      };
    };

/** Why a statement is to end: a number in memory that both threads see. 0: it goes on. */
export const CANCEL = { user: 1, timeout: 2, closing: 3 } as const;
