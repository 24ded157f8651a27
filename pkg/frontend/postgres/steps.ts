import type { Credentials, Principal, ScramChallenge } from "../../service/index.js";
import type {
  SettingChange,
  SqlArguments,
  SqlBatch,
  SqlColumn,
  SqlNotice,
  SqlStatement,
} from "../../session/index.js";
import type { Frame } from "./frames.js";

/**
 * What the conversation wants done, one after the other. Whoever does it answers with the result, or throws
 * the error into it. `send` and `tell` need no answer.
 */
export type Step =
  | { readonly kind: "read"; readonly isFirst: boolean; readonly bytesMax: number }
  | { readonly kind: "send"; readonly bytes: Uint8Array }
  /** The client is told no more, and the connection ends. */
  | { readonly kind: "end" }
  | { readonly kind: "challenge"; readonly user: string }
  | { readonly kind: "authenticate"; readonly credentials: Credentials }
  | {
      readonly kind: "prove";
      readonly challenge: ScramChallenge;
      readonly message: string;
      readonly proof: Buffer;
    }
  | { readonly kind: "nonce" }
  | { readonly kind: "signed-in"; readonly who: SignedIn }
  /** From now on a statement may take so long; 0: any time, and it is over. */
  | { readonly kind: "limit"; readonly ms: number }
  /** `T`: in a transaction. */
  | { readonly kind: "rest"; readonly isInTransaction: boolean }
  | { readonly kind: "parse"; readonly text: string }
  | {
      readonly kind: "describe";
      readonly statement: SqlStatement;
      readonly types: readonly number[];
      readonly settings: string;
    }
  | {
      readonly kind: "open";
      readonly statement: SqlStatement;
      readonly given: SqlArguments;
      readonly settings: string;
    }
  | { readonly kind: "next"; readonly result: number; readonly rowsMax: number }
  | { readonly kind: "close"; readonly result: number }
  | { readonly kind: "begin" }
  /** The rest of the transaction reads the state that its next statement sees. */
  | { readonly kind: "keep-snapshot" }
  /** Everything of the transaction takes effect, or nothing. */
  | { readonly kind: "finish"; readonly isCommit: boolean }
  /** From now on notices of these channels are heard, and no others. */
  | { readonly kind: "listen"; readonly channels: ReadonlySet<string> }
  /**
   * What was notified. `own`: with what this client has sent itself. `any`: once there is something; nothing as
   * soon as the client has sent a message.
   */
  | { readonly kind: "notices"; readonly until: "own" | "any" }
  | { readonly kind: "savepoint" }
  | { readonly kind: "release" | "roll-back-to"; readonly savepoint: number }
  /** Whether this node leads; asked of those who write. */
  | { readonly kind: "leads" }
  | {
      readonly kind: "write";
      readonly statement: SqlStatement;
      readonly given: SqlArguments;
      readonly settings: string;
    };

export interface SignedIn {
  readonly principal: Principal;
  readonly user: string;
  readonly database: string;
}

/** What the server says of itself to a client that has signed in. */
export interface Welcome {
  readonly processId: number;
  readonly secret: number;
  readonly settings: ReadonlyMap<string, string>;
}

/** A statement that has begun, by the number under which its rows are asked for. */
export interface Opened {
  readonly result: number;
  readonly columns: readonly SqlColumn[];
  readonly head: Uint8Array | undefined;
}

/** A statement that has written, with its rows under that number. */
export interface Written {
  readonly result: number;
  /** null: it gives no rows. */
  readonly columns: readonly SqlColumn[] | null;
  readonly tag: string;
}

/** Answers by the kind of the step. */
interface Answers {
  readonly read: Frame;
  readonly challenge: ScramChallenge | "password" | "none";
  readonly authenticate: Principal;
  readonly prove: { readonly principal: Principal; readonly signature: Buffer };
  readonly nonce: string;
  readonly "signed-in": Welcome;
  readonly parse: readonly SqlStatement[];
  readonly describe: SqlStatement;
  readonly open: Opened & { readonly settingChanges: readonly SettingChange[] };
  readonly next: SqlBatch;
  readonly notices: readonly SqlNotice[];
  readonly savepoint: number;
  readonly leads: boolean;
  readonly write: Written;
}

type AnswerOf<K extends Step["kind"]> = K extends keyof Answers ? Answers[K] : undefined;

/** A part of the conversation: it takes steps, and gives `T` in the end. */
export type Talk<T = void> = Generator<Step, T, unknown>;

/** Takes one step. */
export function* take<S extends Step>(step: S): Talk<AnswerOf<S["kind"]>> {
  return (yield step) as AnswerOf<S["kind"]>;
}

export const send = (...parts: readonly Uint8Array[]): Talk =>
  take({
    kind: "send",
    bytes: parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts),
  });
