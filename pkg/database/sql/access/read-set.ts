import type { RowSource } from "../dml/write-set.ts";
import { SqlError } from "../errors.ts";
import {
  isInexactNumeric,
  isPlainIndex,
  type TableColumn,
  type TableDefinition,
  type UniqueIndex,
} from "../tables/definition.ts";
import { type EncodedValue, encodeValue, keyPart, rowKeyOfEntry } from "../tables/row-codec.ts";
import type { Cell } from "../types/arrays.ts";
import { isInteger, isNumber } from "../types/types.ts";
import type { ColumnValues } from "./key-predicates.ts";
import type { StatementAccess, TableAccess } from "./statement-access.ts";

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

type Parameters = Readonly<Record<string, Cell>>;
type Source = Pick<RowSource, "query" | "row">;

/** A table occurrence that would have more keys is recorded as a scan. */
const KEYS_MAX = 10_000;

/**
 * Computes the read set of a statement's queries, for SERIALIZABLE. For DML, add `WriteSet.reads`.
 * A table yields keys if constants and parameters fix all columns of its primary key or of a unique
 * index, and a scan otherwise. System catalogs are not covered.
 * @param parameters - the bound values, as passed to the statement: `p1`, `p2`, …
 * @param source - the snapshot that the statement reads, to follow unique entries to their rows
 */
export function readSetOf(
  { accesses, readsGraph }: StatementAccess,
  parameters: Parameters,
  source: Source,
): ReadSet {
  const reads = new Map<string, Read>();
  for (const access of accesses)
    for (const read of keysOf(access, parameters, source) ?? [{ space: access.table.keyspace }])
      reads.set(read.key === undefined ? read.space : `${read.space}\0${read.key}`, read);
  const isNeeded = ({ space, key }: Read) => key === undefined || !reads.has(space);
  return { reads: [...reads.values()].filter(isNeeded), readsGraph };
}

/** @returns undefined for a scan */
function keysOf(access: TableAccess, parameters: Parameters, source: Source): Read[] | undefined {
  const { table } = access;
  const reads: Read[] = [];
  for (const values of access.alternatives()) {
    const index = indexFor(table, values);
    if (index === undefined) return undefined;
    let keys: readonly string[] = [""];
    for (const [at, ordinal] of index.columns.entries()) {
      const cells = evaluate(values.get(ordinal) as string, parameters, source);
      const parts = cells && encodeAll(cells, table.columns[ordinal] as TableColumn);
      if (parts === undefined || reads.length + keys.length * parts.length > KEYS_MAX) return;
      keys = keys.flatMap((key) => parts.map((part) => (at === 0 ? part : `${key},${part}`)));
    }
    for (const key of keys) {
      reads.push({ space: index.keyspace, key });
      const entry = index.keyspace === table.keyspace ? null : source.row(index.keyspace, key).data;
      if (entry !== null) reads.push({ space: table.keyspace, key: rowKeyOfEntry(entry) });
    }
  }
  return reads;
}

function indexFor(
  { primary, unique, keyspace }: TableDefinition,
  values: ColumnValues,
): Pick<UniqueIndex, "columns" | "keyspace"> | undefined {
  const indexes = primary === null ? unique : [{ ...primary, keyspace }, ...unique];
  return indexes
    .filter(isPlainIndex)
    .find(({ columns }) => columns.every((ordinal) => values.has(ordinal)));
}

/** @returns undefined if a cast fails, which the statement itself may never evaluate */
function evaluate(sql: string, parameters: Parameters, source: Source): Cell[] | undefined {
  try {
    return Array.from(source.query(sql, parameters), ([cell]) => cell ?? null);
  } catch (error) {
    if (error instanceof SqlError && error.code.startsWith("22")) return undefined;
    throw error;
  }
}

/**
 * The encodings of the stored values that can equal one of the cells.
 * @returns undefined if a cell has no single encoding
 */
function encodeAll(cells: readonly Cell[], column: TableColumn): EncodedValue[] | undefined {
  // Until its conversion, a row's key can have more digits than the value that is compared.
  if (isInexactNumeric(column)) return undefined;
  // A comparison neither rounds nor truncates its operand, and does not check its range.
  const type = isInteger(column.type) ? "int8" : column.type;
  const exact: TableColumn = { ...column, type, modifiers: [] };
  const encoded: EncodedValue[] = [];
  for (const cell of cells) {
    if (cell === null) continue;
    if (typeof cell === "bigint" || !isInteger(type)) {
      if (typeof cell === "number" && !isNumber(type)) return undefined;
      encoded.push(keyPart(encodeValue(cell, exact)));
    } else if (Number.isInteger(cell)) encoded.push(String(BigInt(cell as number)));
  }
  return encoded;
}
