import type { StoredLiteral } from "../parser/stored-literal.ts";
import type { SqlType } from "../types/types.ts";
import type { Sql } from "./tree.ts";

/** A compiled expression with its PostgreSQL type. */
export interface Typed {
  readonly sql: Sql;
  readonly type: SqlType;
  /** Of an `unknown` one: its text; null for NULL. */
  readonly text?: string | null;
  readonly stored?: StoredLiteral | undefined;
  /** Of an `unknown` one: the number of the parameter, from 1. */
  readonly parameter?: number;
  /** What a column or a cast says beside its type: `varchar(20)`, `numeric(10, 2)`. */
  readonly modifiers?: readonly number[];
  /** It is a whole row of a table, as JSON. */
  readonly isRow?: boolean;
  /** For a relationship's `from_id` or `to_id`: the SQLite column with that node's local key. */
  readonly nodeKey?: Sql | undefined;
  readonly origin?: Column["origin"];
}

export const quoteText = (text: string) => `'${text.replaceAll("'", "''")}'`;

/** A column of a result, or of what is read from. */
export interface Column {
  readonly name: string;
  readonly type: SqlType;
  readonly modifiers?: readonly number[];
  /** The relation and attribute number that the values come from unchanged. */
  readonly origin?: readonly [oid: number, attribute: number] | undefined;
}

/** What of a value a column of a result has. */
export const columnOf = (
  name: string,
  { type, modifiers, origin }: Omit<Typed, "sql">,
): Column => ({
  name,
  type,
  ...(modifiers === undefined ? {} : { modifiers }),
  origin,
});
