import type { Credentials, Principal, ScramChallenge } from "../../service/index.ts";
import type {
  ParsedText,
  SettingChange,
  SqlArguments,
  SqlBatch,
  SqlColumn,
  SqlNotice,
  SqlStatement,
  SqlWarning,
  StatementSettings,
} from "../../session/sql/index.ts";
import type { Frame } from "./frames.ts";

/**
 * An effect: a request for I/O or for a SQL session call, yielded by the generator that implements
 * the wire protocol. The connection performs the effect and resumes the generator with the result,
 * or throws the error into the generator.
 */
export type Effect =
  | { readonly kind: "read"; readonly isFirst: boolean; readonly bytesMax: number }
  /** Returns the next message only if it has already arrived. */
  | { readonly kind: "read-buffered"; readonly bytesMax: number }
  /** Waits for the memory to execute a large message, or the data of a COPY. */
  | { readonly kind: "admit"; readonly content: Buffer; readonly isSql: boolean }
  /** Waits for the memory to receive more data of a COPY, which has this size so far. */
  | { readonly kind: "copy-progress"; readonly bytes: number }
  | { readonly kind: "send"; readonly bytes: Uint8Array }
  /** Flushes the output before the connection closes. */
  | { readonly kind: "end" }
  | { readonly kind: "challenge"; readonly user: string; readonly isAnonymous: boolean }
  | { readonly kind: "authenticate"; readonly credentials: Credentials }
  | {
      readonly kind: "prove";
      readonly challenge: ScramChallenge;
      readonly message: string;
      readonly proof: Buffer;
    }
  | { readonly kind: "nonce" }
  | { readonly kind: "authenticated"; readonly client: AuthenticatedClient }
  /** Marks the session active and starts the statement timeout; 0 ms means none. */
  | { readonly kind: "start-statement"; readonly text: string; readonly timeoutMs: number }
  | { readonly kind: "end-statement"; readonly isFailed: boolean }
  /** Updates the session's entry in the list of running work. */
  | { readonly kind: "status"; readonly applicationName: string; readonly isAborted: boolean }
  /** The request is complete. The connection is closed unless another arrives within the timeout. */
  | { readonly kind: "idle"; readonly isInTransaction: boolean; readonly timeoutMs: number }
  /** Fetches the warnings of the last statement. */
  | { readonly kind: "warnings" }
  | { readonly kind: "parse"; readonly text: string }
  | {
      readonly kind: "describe" | "lock-tables";
      readonly statement: SqlStatement;
      readonly settings: StatementSettings;
    }
  | {
      readonly kind: "open" | "write";
      readonly statement: SqlStatement;
      readonly given: SqlArguments;
      readonly settings: StatementSettings;
    }
  | { readonly kind: "next"; readonly result: number; readonly rowsMax: number }
  | { readonly kind: "close"; readonly result: number }
  | { readonly kind: "begin" }
  /** Pins the snapshot of the next statement for the rest of the transaction. */
  | {
      readonly kind: "keep-snapshot";
      readonly isSerializable: boolean;
      readonly isImplicit: boolean;
    }
  /** A statement of the transaction block has failed. */
  | { readonly kind: "abort" }
  /** Releases the session-level advisory locks. */
  | { readonly kind: "unlock-all" }
  /** Commits or rolls back the open transaction. */
  | { readonly kind: "finish"; readonly isCommit: boolean }
  /** Replaces the set of channels listened on. */
  | { readonly kind: "listen"; readonly channels: ReadonlySet<string> }
  /**
   * Fetches LISTEN/NOTIFY notifications. With `own`, waits for the ones that this session sent.
   * With `any`, waits for the next notification, but returns none as soon as the client sends a
   * message.
   */
  | { readonly kind: "notices"; readonly until: "own" | "any" }
  | { readonly kind: "savepoint" }
  | { readonly kind: "release" | "roll-back-to"; readonly savepoint: number }
  /** Checks before a write whether this node is the leader. */
  | { readonly kind: "is-leader" };

export interface AuthenticatedClient {
  readonly principal: Principal;
  readonly user: string;
  readonly database: string;
}

/** BackendKeyData and the server-provided settings, sent after authentication. */
export interface StartupInfo {
  readonly processId: number;
  readonly secret: number;
  readonly settings: ReadonlyMap<string, string>;
}

/** An open result, with the handle by which its rows are fetched. */
export interface OpenResult {
  readonly result: number;
  readonly columns: readonly SqlColumn[];
  readonly head: Uint8Array | undefined;
}

/** The result of a write statement, with the handle of its RETURNING rows. */
export interface WriteResult {
  readonly result: number;
  /** null if the statement returns no rows. */
  readonly columns: readonly SqlColumn[] | null;
  readonly tag: string;
  readonly settingChanges: readonly SettingChange[];
}

/** The result type of each kind of effect. */
interface EffectResults {
  readonly read: Frame;
  readonly challenge: ScramChallenge | "password" | "none" | "anonymous";
  readonly authenticate: Principal;
  readonly prove: { readonly principal: Principal; readonly signature: Buffer };
  readonly nonce: string;
  readonly authenticated: StartupInfo;
  readonly "read-buffered": Frame | undefined;
  readonly warnings: readonly SqlWarning[];
  readonly parse: ParsedText;
  readonly describe: SqlStatement;
  readonly open: OpenResult & { readonly settingChanges: readonly SettingChange[] };
  readonly next: SqlBatch;
  readonly notices: readonly SqlNotice[];
  readonly savepoint: number;
  readonly "is-leader": boolean;
  readonly write: WriteResult;
}

type ResultOf<K extends Effect["kind"]> = K extends keyof EffectResults
  ? EffectResults[K]
  : undefined;

export type Routine<T = void> = Generator<Effect, T, unknown>;

export function* perform<S extends Effect>(effect: S): Routine<ResultOf<S["kind"]>> {
  return (yield effect) as ResultOf<S["kind"]>;
}

export const send = (...parts: readonly Uint8Array[]): Routine =>
  perform({
    kind: "send",
    bytes: parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts),
  });
