import type { Cell } from "../types/arrays.js";
import type { TextContext } from "../types/text.js";

/**
 * A strict scalar function: if any argument is NULL, the result is NULL and the function is not
 * called.
 */
export type SqlFunction = (...given: readonly never[]) => Cell | boolean | undefined;

/** The session and catalog state that SQL functions can access. */
export interface FunctionContext extends TextContext {
  readonly user: string;
  readonly database: string;
  readonly processId: number;
  readonly startedMicros: bigint;
  readonly isReplica: boolean;
  /** The channels that the session listens on. */
  readonly channels: readonly string[];
  readonly settings: ReadonlyMap<string, string>;
  /** The schemas of `search_path` that exist. */
  readonly searchPath: readonly string[];
  /**
   * Changes a session setting, for `set_config`.
   * @param value - null resets the setting to its default
   * @throws SqlError in a statement that cannot change settings
   */
  setConfig(name: string, value: string | null, isLocal: boolean): void;
  /** A view's definition; undefined if the OID is not a view. */
  viewDefinition(oid: number): string | undefined;
  /** The definition of an index or constraint. With `column` (from 1), only that column's name. */
  objectDefinition(oid: number, column?: number): string | undefined;
  /**
   * Returns the `COMMENT ON` text of a relation or column, if it has one.
   * @param column - from 1; 0 for the comment on the relation itself
   */
  comment(oid: number, column: number): string | undefined;
  /**
   * The sequence of a serial or identity column.
   * @throws SqlError if the table or column does not exist
   */
  sequenceOfColumn(table: string, column: string): string | undefined;
  /** @throws SqlError if the sequence does not exist */
  nextval(name: string): bigint;
  /**
   * Restarts a sequence.
   * @param from - the value that `nextval` returns next
   * @throws SqlError if the sequence does not exist
   */
  setval(name: string, from: bigint): void;
  /** @throws SqlError for a channel or payload that is too long */
  notify(channel: string, payload: string): void;
  random(): number;
  uuid(): string;
}
