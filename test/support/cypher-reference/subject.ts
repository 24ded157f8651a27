/** What the oracle needs from the engine under test. */

import type { Parameters } from "./query.ts";

/** A result value. An entity is identified by its content, and all numbers are `number`. */
export type Cell =
  | null
  | boolean
  | string
  | number
  | readonly Cell[]
  | { readonly labels: readonly string[]; readonly properties: CellMap }
  | { readonly type: string; readonly properties: CellMap }
  | { readonly nodes: readonly Cell[]; readonly relationships: readonly Cell[] };

export type CellMap = Readonly<Record<string, Cell>>;

export interface Result {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly Cell[])[];
}

export type Run = (text: string, parameters: Parameters) => Promise<Result>;

export interface Transaction {
  readonly run: Run;
  commit(): Promise<unknown>;
  rollback(): Promise<unknown>;
}

/** A database that is empty when opened. */
export interface Subject {
  /** Runs a statement in autocommit. */
  readonly run: Run;
  begin(): Promise<Transaction>;
  /** Also rolls back an open transaction. */
  close(): Promise<void>;
}
