import type { StatementMemory } from "../statement-memory.ts";
import type { Cell } from "../types/arrays.ts";
import type { TextContext } from "../types/text.ts";

/** A strict scalar function: it is not called with a NULL argument, and the result is NULL. */
export type SqlFunction = (...given: readonly never[]) => Cell | boolean | undefined;

/** An aggregate function in the form that is registered with SQLite. */
export interface Aggregate<State = never> {
  start(): State;
  step(state: State, value: Cell, argument?: Cell): State;
  /** Removes the oldest input. Without it, the aggregate cannot be called with OVER. */
  inverse?(state: State, value: Cell): State;
  result(state: State): Cell;
}

/**
 * A function call that only the session can perform. It is plain data. The comment of each variant
 * gives the result that `callSession` returns; a boolean is `1n` or `0n`.
 */
export type SessionCall =
  /** `advisory-lock` waits, and its result is ignored. `advisory-try-lock` returns a boolean. */
  | (AdvisoryLock & {
      readonly kind: "advisory-lock" | "advisory-try-lock";
      /** A session-level lock is counted: it needs one unlock for each successful call. */
      readonly scope: "session" | "transaction";
    })
  /** Releases a session-level lock once. Returns whether it was held in this mode. */
  | (AdvisoryLock & { readonly kind: "advisory-unlock" })
  /** Releases all session-level locks. The result is ignored. */
  | { readonly kind: "advisory-unlock-all" }
  /** Returns whether the process exists. */
  | { readonly kind: "cancel-backend" | "terminate-backend"; readonly processId: number }
  /** Returns the process ids as a JSON array, such as `"[12,15]"` or `"[]"`. */
  | { readonly kind: "blocking-pids"; readonly processId: number };

interface AdvisoryLock {
  /** `"42"` for one `bigint` and `"0,42"` for two `integer`s, so that the forms never collide. */
  readonly key: string;
  readonly isShared: boolean;
}

/** A session, as `pg_stat_activity` shows it. Times are milliseconds since 1970. */
export interface ActivityRow {
  /** `sql` is shown as the backend type `client backend`, any other as `<protocol> client`. */
  readonly protocol: string;
  /** Only SQL connections have one. */
  readonly processId?: number | undefined;
  readonly user: string;
  readonly applicationName?: string | undefined;
  /** `host`, `host:port` or `[host]:port`. */
  readonly address?: string | undefined;
  readonly state: "active" | "idle" | "idle in transaction" | "idle in transaction (aborted)";
  /** The session waits for a lock. */
  readonly isWaiting: boolean;
  readonly statement: string;
  readonly startedMs: number;
  readonly transactionStartedMs: number | null;
  readonly statementStartedMs: number | null;
  readonly stateChangedMs: number;
}

/** A relation, as the inquiry functions see it. */
export interface RelationInfo {
  /** Graph views and system catalogs are `built-in`. */
  readonly kind: "table" | "index" | "view" | "sequence" | "built-in";
  /** In the order of their attribute numbers, including dropped ones. */
  readonly columns: readonly { readonly name: string }[];
  /** Set for a table or an index. */
  readonly btrees?: Btrees | undefined;
}

/** The names of a relation's B-trees in SQLite. */
export interface Btrees {
  readonly main: readonly string[];
  /** Generated row keys and the entries of foreign keys, which belong to no index of the catalog. */
  readonly auxiliary: readonly string[];
  readonly indexes: readonly string[];
}

/** The session and catalog state that SQL functions can access. */
export interface FunctionContext extends TextContext {
  readonly user: string;
  readonly database: string;
  readonly processId: number;
  readonly startedMicros: bigint;
  /** When the statement began, in microseconds since 1970. `now` is when its transaction began. */
  readonly statementStart: bigint;
  clock(): bigint;
  readonly isReplica: boolean;
  /** The user's highest role. */
  readonly role: "read" | "write" | "admin";
  /** Undefined for a session without a network connection. */
  readonly socket:
    | {
        readonly localAddress: string;
        readonly localPort: number;
        readonly remoteAddress: string;
        readonly remotePort: number;
      }
    | undefined;
  /**
   * Finds a relation by OID or name.
   * @throws SqlError `42P01` for an unknown name
   */
  describe(reference: number | string): RelationInfo | undefined;
  readonly memory: StatementMemory;
  /** The channels that the session listens on. */
  readonly channels: readonly string[];
  readonly settings: ReadonlyMap<string, string>;
  /** The schemas of `search_path` that exist. */
  readonly searchPath: readonly string[];
  /**
   * Changes a session setting, for `set_config`.
   * @param value - null resets the setting to its default
   * @returns the canonical form of the new value
   * @throws SqlError for an invalid value, or in a statement that cannot change settings
   */
  setConfig(name: string, value: string | null, isLocal: boolean): string;
  /** A view's definition; undefined if the OID is not a view. */
  viewDefinition(oid: number): string | undefined;
  /** The definition of an index or constraint. With `column` (from 1), only that column's name. */
  objectDefinition(oid: number, column?: number): string | undefined;
  /**
   * Returns the `COMMENT ON` text of a relation or column, if it has one.
   * @param column - from 1; 0 for the comment on the relation itself
   * @param catalog - the system catalog that must list the object
   */
  comment(oid: number, column: number, catalog?: string): string | undefined;
  /**
   * The sequence of a serial or identity column.
   * @throws SqlError if the table or column does not exist
   */
  sequenceOfColumn(table: string, column: string): string | undefined;
  /** @throws SqlError if the sequence does not exist */
  nextval(name: string): bigint;
  /**
   * Restarts a sequence.
   * @param isCalled - false if `nextval` returns this value next
   * @throws SqlError if the sequence does not exist
   */
  setval(name: string, value: bigint, isCalled: boolean): void;
  /** The `last_value` and `is_called` of the sequence with this id, given its stored state. */
  lastValue(
    id: string,
    data: string | null,
  ): { readonly value: bigint; readonly isCalled: boolean };
  /** @throws SqlError for a channel or payload that is too long */
  notify(channel: string, payload: string): void;
  /**
   * Called once for each evaluation of such a function, in evaluation order, and never with a NULL
   * argument. A SELECT that names one parses as `call`; DML, COPY, cursors and views can contain
   * them too. Whatever it throws passes through the statement unchanged.
   */
  callSession(call: SessionCall): Cell;
  /** The rows of `pg_stat_activity`. One statement may call it several times. */
  activity(): readonly ActivityRow[];
  /**
   * A cancellation point, like `_watch`, for functions that can run long.
   * @param chars - the work that follows, as if so many characters were read
   */
  watch(chars?: number): void;
  random(): number;
  uuid(): string;
}
