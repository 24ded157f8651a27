import type { RowSource } from "../dml/write-set.js";
import type { Cell } from "../types/arrays.js";
import type { StatementAccess } from "./statement-access.js";

/** One key of a keyspace, whether or not it exists; without `key`, a scan of the keyspace. */
export interface Read {
  readonly space: string;
  readonly key?: string;
}

/** A write that changes the result of a statement's queries writes something in its read set. */
export interface ReadSet {
  readonly reads: readonly Read[];
  /** Any write to the graph may change the result. */
  readonly readsGraph: boolean;
}

/**
 * Computes the read set of a statement's queries, for SERIALIZABLE. For DML, add `WriteSet.reads`.
 * System catalogs are not covered.
 * @param parameters - the bound values, as passed to the statement: `p1`, `p2`, …
 * @param source - the snapshot that the statement reads, to follow unique entries to their rows
 */
export function readSetOf(
  { accesses, readsGraph }: StatementAccess,
  _parameters: Readonly<Record<string, Cell>>,
  _source: Pick<RowSource, "query" | "row">,
): ReadSet {
  const spaces = new Set(accesses.map(({ table }) => table.keyspace));
  return { reads: [...spaces].map((space) => ({ space })), readsGraph };
}
