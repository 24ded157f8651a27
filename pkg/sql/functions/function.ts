import type { Cell } from "../types/items.js";
import type { TextContext } from "../types/text.js";

/** Null arguments make the result null without a call, unless the function wants to see them. */
export type SqlFunction = (...given: readonly never[]) => Cell | boolean | undefined;

/** What functions know of the session, the graph and the moment. */
export interface FunctionContext extends TextContext {
  readonly user: string;
  readonly database: string;
  readonly processId: number;
  readonly startedMicros: bigint;
  readonly isReplica: boolean;
  /** What the session listens to. */
  readonly channels: readonly string[];
  readonly settings: ReadonlyMap<string, string>;
  /** The schemas of `search_path` that exist. */
  readonly searchPath: readonly string[];
  /** @param value - null: the default. @throws SqlError in a statement that cannot change settings */
  setConfig(name: string, value: string | null, isLocal: boolean): void;
  /** The statement that makes a view; undefined for what is none. */
  viewText(oid: number): string | undefined;
  /** Of an index or a constraint of a table; with a column from 1 on its name. */
  partText(oid: number, column?: number): string | undefined;
  /** @param column - 0: of the whole */
  comment(oid: number, column: number): string | undefined;
  /** Where a column draws its numbers. @throws SqlError for a name that nothing has */
  sequenceOfColumn(table: string, column: string): string | undefined;
  /** @param name - of a sequence. @throws SqlError for one that is not there */
  nextNumber(name: string): bigint;
  /** @param from - the sequence's next number. @throws SqlError for one that is not there */
  goOnWith(name: string, from: bigint): void;
  /** @throws SqlError for a channel or payload that is too long */
  notify(channel: string, payload: string): void;
  random(): number;
  uuid(): string;
}
