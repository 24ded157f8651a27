import { SqlError } from "../errors.ts";
import { rowBytes } from "../statement-memory.ts";
import {
  TABLES,
  type TableDefinition,
  type TableIndex,
  type VersionedTable,
} from "../tables/definition.ts";
import { UPDATED_MARKER } from "../tables/relation.ts";
import {
  checkNoNul,
  ENCODED_NULL,
  encodeRow,
  encodeValue,
  indexKey,
  rowKeyOfEntry,
  splitRow,
} from "../tables/row-codec.ts";
import type { Cell } from "../types/arrays.ts";
import type { PreparedWrite } from "./compile.ts";
import {
  checkNotNull,
  checkViolation,
  type Row,
  RowWriter,
  type RowWriterContext,
  withMissingValues,
} from "./row-writer.ts";

export interface DmlContext extends RowWriterContext {
  /** The bound parameter values, by their names in the compiled SQL. */
  readonly parameters: Readonly<Record<string, Cell>>;
  /** Told the index of the source row that an INSERT works on, so that an error can name it. */
  readonly onRow?: ((index: number | undefined) => void) | undefined;
}

/** The number of affected rows, and the encoded rows for RETURNING. */
export interface WriteResult {
  readonly count: number;
  readonly rows: readonly string[];
}

interface KeyedRow {
  readonly key: string;
  readonly row: Row;
}

/** Maximum number of rows passed to one run of the query that evaluates CHECK constraints. */
const ROWS_PER_CHECK = 5_000;

/** Executes an INSERT, UPDATE or DELETE by adding its row changes to the context's write set. */
export function executeDml(write: PreparedWrite, context: DmlContext): WriteResult {
  const { version, name } = write.table as VersionedTable;
  context.changes.guardVersion(TABLES, name, version);
  context.changes.lockTable(name, "row exclusive");
  return new DmlExecutor(write, context).run();
}

class DmlExecutor {
  readonly #write: PreparedWrite;
  readonly #table: TableDefinition;
  readonly #context: DmlContext;
  readonly #rowWriter: RowWriter;
  /** Keys of the rows that this statement has inserted or updated. */
  readonly #writtenKeys = new Set<string>();
  #rowCount = 0;
  #rowChars = 0;

  constructor(write: PreparedWrite, context: DmlContext) {
    this.#write = write;
    this.#table = write.table;
    this.#context = context;
    this.#rowWriter = new RowWriter(context);
  }

  run(): WriteResult {
    const rows = this.#write.kind === "insert" ? this.#insert() : this.#updateOrDelete();
    return { count: rows.length, rows: this.#write.returning === null ? [] : rows.map(encodeRow) };
  }

  *#sourceRows(): Iterable<readonly Cell[]> {
    const { source, parameters: given } = this.#context;
    for (const sql of this.#write.sources) yield* source.query(sql, given);
  }

  #updateOrDelete(): readonly Row[] {
    const { assignedColumns, kind } = this.#write;
    const before = new Map<string, Row>();
    const after: KeyedRow[] = [];
    for (const [key, data, ...cells] of this.#sourceRows()) {
      // A join can return a target row several times; only the first match is used.
      if (before.has(key as string)) continue;
      const row = withMissingValues(this.#table, splitRow(data as string));
      before.set(key as string, row);
      const changed = kind === "update" ? this.#set(row, assignedColumns, cells) : undefined;
      if (changed !== undefined) after.push({ key: key as string, row: changed });
      this.#count(changed ?? [], true);
      this.#context.changes.memory.hold(rowBytes(row));
    }
    this.#check(after.map(({ row }) => row));
    // Remove all old rows first, so that an update can swap unique values between rows.
    const next = new Map(after.map(({ key, row }) => [key, row]));
    for (const [key, row] of before) this.#rowWriter.remove(this.#table, key, row, next.get(key));
    for (const { key, row } of after) this.#rowWriter.add(this.#table, row, key);
    this.#rowWriter.enforceForeignKeys();
    return kind === "update" ? after.map(({ row }) => row) : [...before.values()];
  }

  #insert(): readonly Row[] {
    const { assignedColumns, conflict } = this.#write;
    const { onRow } = this.#context;
    const given: Row[] = [];
    onRow?.(0);
    for (const cells of this.#sourceRows()) {
      const row = this.#set([], assignedColumns, cells);
      this.#count(row, conflict === null);
      given.push(row);
      onRow?.(given.length);
    }
    this.#check(given);
    const written: Row[] = [];
    for (const [index, row] of given.entries()) {
      onRow?.(index);
      const conflicting = conflict === null ? undefined : this.#findConflict(row, conflict.on);
      const result =
        conflicting === undefined ? this.#addNew(row) : this.#resolveConflict(conflicting, row);
      if (result === undefined) continue;
      written.push(conflicting === undefined ? result : [...result, UPDATED_MARKER]);
    }
    onRow?.(undefined);
    this.#rowWriter.enforceForeignKeys();
    return written;
  }

  /**
   * Counts a buffered row, so that a statement over an endless source ends at its limit.
   * @param isWritten - false if ON CONFLICT may still skip the row
   */
  #count(row: Row, isWritten: boolean): void {
    const { changes } = this.#context;
    if (isWritten) {
      this.#rowCount += 1;
      for (const value of row) this.#rowChars += value.length;
      changes.checkSize(this.#rowCount, this.#rowChars);
    }
    changes.memory.hold(rowBytes(row));
  }

  #addNew(row: Row): Row {
    this.#writtenKeys.add(this.#rowWriter.add(this.#table, row, undefined));
    return row;
  }

  /**
   * Applies the ON CONFLICT action.
   * @returns the updated row, or undefined if the existing row is left unchanged
   */
  #resolveConflict({ key, row: old }: KeyedRow, row: Row): Row | undefined {
    const { conflict } = this.#write;
    const { source, changes, parameters: given } = this.#context;
    if (conflict === null || conflict.update === null) {
      changes.markConflict(this.#table.keyspace, key);
      return undefined;
    }
    if (this.#writtenKeys.has(key))
      throw new SqlError("21000", "ON CONFLICT DO UPDATE command cannot affect row a second time", {
        hint: "Ensure that no rows proposed for insertion within the same command have duplicate constrained values.",
      });
    // The lock comes first: it is held even if the condition fails or the update is rejected.
    changes.lockRow(this.#table.keyspace, key);
    const rows = { old: `[${encodeRow(old)}]`, rows: `[${encodeRow(row)}]` };
    const [cells] = source.query(conflict.update, { ...given, ...rows });
    if (cells === undefined) return undefined;
    const result = this.#set(old, conflict.assignedColumns, cells);
    this.#check([result]);
    this.#rowWriter.remove(this.#table, key, old, result);
    this.#writtenKeys.add(this.#rowWriter.add(this.#table, result, key));
    return result;
  }

  #set(before: Row, ordinals: readonly number[], cells: readonly Cell[]): Row {
    const { columns } = this.#table;
    const row = columns.map((_, ordinal) => before[ordinal] ?? ENCODED_NULL);
    for (const [index, ordinal] of ordinals.entries()) {
      const column = columns[ordinal];
      if (column === undefined) continue;
      const cell = cells[index] ?? null;
      if (typeof cell === "string") checkNoNul(cell, column);
      row[ordinal] = encodeValue(cell, column);
    }
    return row;
  }

  #check(rows: readonly Row[]): void {
    const { checks } = this.#table;
    const { onRow } = this.#context;
    for (const [index, row] of rows.entries()) {
      onRow?.(index);
      checkNotNull(this.#table, row);
    }
    if (this.#write.checks === null) return;
    for (let from = 0; from < rows.length; from += ROWS_PER_CHECK) {
      const part = rows.slice(from, from + ROWS_PER_CHECK);
      const list = { rows: `[${part.map(encodeRow).join(",")}]` };
      let at = 0;
      onRow?.(from);
      for (const [violated] of this.#context.source.query(this.#write.checks, list)) {
        const check = violated === null ? undefined : checks[Number(violated)];
        if (check !== undefined) throw checkViolation(this.#table, check.name, part[at] as Row);
        at += 1;
        onRow?.(from + at);
      }
    }
  }

  /** Finds the row that conflicts on a primary or unique key. */
  #findConflict(row: Row, arbiters: readonly TableIndex[] | null): KeyedRow | undefined {
    const { primary, unique, keyspace } = this.#table;
    const { changes } = this.#context;
    const isArbiter = (index: TableIndex) => arbiters === null || arbiters.includes(index);
    const keys: (string | undefined)[] = [];
    if (primary !== null && isArbiter(primary)) keys.push(indexKey(row, primary.columns));
    for (const index of unique.filter(isArbiter)) {
      const entry = this.#rowWriter.expressions.uniqueKey(this.#table, index, row);
      const data = entry === undefined ? null : changes.get(index.keyspace, entry);
      keys.push(data === null ? undefined : rowKeyOfEntry(data));
    }
    for (const key of keys) {
      const data = key === undefined ? null : changes.get(keyspace, key);
      if (key !== undefined && data !== null)
        return { key, row: withMissingValues(this.#table, splitRow(data)) };
    }
    return undefined;
  }
}
