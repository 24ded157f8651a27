import { SqlError } from "../errors.ts";
import {
  errorFieldsOf,
  type ForeignKey,
  indexKeysOf,
  isPlainIndex,
  TABLES,
  type TableColumn,
  type TableDefinition,
  type TableIndex,
  type UniqueIndex,
  type VersionedTable,
} from "../tables/definition.ts";
import {
  ENCODED_NULL,
  type EncodedValue,
  encodeRow,
  formatValue,
  indexKey,
  recodeValue,
  rowKeyOfEntry,
  splitRow,
} from "../tables/row-codec.ts";
import type { TextContext } from "../types/text.ts";
import { RowExpressions } from "./row-expressions.ts";
import type { RowSource, WriteSetBuilder } from "./write-set.ts";

export type Row = readonly EncodedValue[];

export interface RowWriterContext {
  readonly changes: WriteSetBuilder;
  readonly source: RowSource;
  readonly text: TextContext;
  /** While ALTER TABLE rewrites a table: the definition under which its old rows were indexed. */
  readonly previous?: TableDefinition;
  /** All tables, because any of them may reference the changed rows. */
  readonly tables: readonly VersionedTable[];
  /** Generates unique, ascending row keys for tables without a primary key. */
  readonly newKey: () => string;
}

/**
 * A key that foreign keys may reference and whose row was deleted or updated. Its ON DELETE or ON
 * UPDATE action has yet to run.
 */
interface RemovedKey {
  readonly foreign: ForeignKey;
  readonly table: TableDefinition;
  readonly parent: TableDefinition;
  readonly key: string;
  /** The new version of the referenced row after an UPDATE; undefined after a DELETE. */
  readonly next: Row | undefined;
}

interface PendingReference {
  readonly foreign: ForeignKey;
  readonly table: TableDefinition;
  readonly row: Row;
  /** The key of the referencing row's entry in the index that backs the foreign key. */
  readonly entry: string;
}

/** Maximum depth of cascading referential actions; more is treated as an endless cycle. */
const CASCADE_DEPTH_MAX = 1_000;

/**
 * Writes rows together with their unique index and foreign key entries, and enforces those
 * constraints.
 */
export class RowWriter {
  readonly expressions: RowExpressions;
  readonly #context: RowWriterContext;
  #removedKeys: RemovedKey[] = [];
  #pendingReferences: PendingReference[] = [];

  constructor(context: RowWriterContext) {
    this.#context = context;
    this.expressions = new RowExpressions(context);
  }

  /**
   * Deletes a row with its unique index and foreign key entries.
   * @param next - the new version of the row in an UPDATE; undefined in a DELETE
   */
  remove(table: TableDefinition, key: string, row: Row, next: Row | undefined): void {
    const { changes, tables } = this.#context;
    changes.write(table.keyspace, key, null);
    for (const index of table.unique) {
      const entry = this.#storedKey(table, index, row);
      if (entry !== undefined) changes.set(index.keyspace, entry, null);
    }
    for (const foreign of table.foreign ?? []) {
      const entry = indexKey(row, foreign.columns);
      if (entry !== undefined) changes.set(foreign.keyspace, `${entry}|${key}`, null);
    }
    for (const child of tables.filter(({ name }) => table.referencedBy?.includes(name))) {
      changes.guardVersion(TABLES, child.name, child.version);
      for (const foreign of child.foreign ?? []) {
        const removed =
          foreign.parent === table.name ? indexKey(row, foreign.parentColumns) : undefined;
        const isKept = next !== undefined && indexKey(next, foreign.parentColumns) === removed;
        if (removed !== undefined && !isKept)
          this.#removedKeys.push({ foreign, table: child, parent: table, key: removed, next });
      }
    }
  }

  #storedKey(table: TableDefinition, index: UniqueIndex, row: Row): string | undefined {
    const { previous } = this.#context;
    if (previous?.keyspace !== table.keyspace || isPlainIndex(index))
      return this.expressions.uniqueKey(table, index, row);
    const built = previous.unique.find(({ keyspace }) => keyspace === index.keyspace);
    return built && this.expressions.uniqueKey(previous, built, row);
  }

  /**
   * Inserts a row with its unique index and foreign key entries.
   * @param known - in an UPDATE, the previous row key, which is reused if the table has no primary
   * key
   * @returns the row key
   */
  add(table: TableDefinition, row: Row, known: string | undefined): string {
    const { changes, newKey } = this.#context;
    const { keyspace, primary, unique, foreign: all = [] } = table;
    const own = primary === null ? undefined : (indexKey(row, primary.columns) as string);
    if (primary !== null && own !== undefined && changes.get(keyspace, own) !== null) {
      changes.markConflict(keyspace, own);
      throw this.#duplicate(table, primary, row);
    }
    const key = own ?? known ?? newKey();
    checkLength(key, primary);
    changes.write(keyspace, key, encodeRow(row));
    for (const index of unique) {
      const entry = this.expressions.uniqueKey(table, index, row);
      if (entry === undefined) continue;
      checkLength(entry, index);
      const existing = changes.get(index.keyspace, entry);
      if (existing !== null) {
        changes.markConflict(index.keyspace, entry);
        changes.markConflict(keyspace, rowKeyOfEntry(existing));
        throw this.#duplicate(table, index, row);
      }
      changes.set(index.keyspace, entry, `[${JSON.stringify(key)}]`);
    }
    for (const foreign of all) {
      const entry = indexKey(row, foreign.columns);
      if (entry === undefined) continue;
      checkLength(`${entry}|${key}`, foreign);
      changes.set(foreign.keyspace, `${entry}|${key}`, `[${JSON.stringify(key)}]`);
      // As in PostgreSQL, an update that keeps the reference neither checks nor locks the parent.
      if (!changes.isChanged(foreign.keyspace, `${entry}|${key}`)) continue;
      changes.lockTable(foreign.parent, "row share");
      changes.markInsert(foreign.keyspace, `${entry}|`);
      this.#pendingReferences.push({ foreign, table, row, entry: `${entry}|${key}` });
    }
    return key;
  }

  #duplicate(table: TableDefinition, index: TableIndex, row: Row): SqlError {
    const { name } = index;
    const keys = indexKeysOf(index).map(({ value }) =>
      typeof value === "string" ? value : namesOf(table, [value]),
    );
    const values = formatRow(this.expressions.keyValues(table, index, row) ?? []);
    const message = `duplicate key value violates unique constraint "${name}"`;
    const detail = `Key (${keys.join(", ")})=(${values}) already exists.`;
    return new SqlError("23505", message, { detail, constraint: name, ...errorFieldsOf(table) });
  }

  /** Also runs referential actions. Call it after the statement's last row change. */
  enforceForeignKeys(): void {
    for (let step = 0; this.#removedKeys.length > 0; step += 1) {
      if (step > CASCADE_DEPTH_MAX)
        throw new SqlError("54001", "foreign key actions cascade too deeply");
      const removed = this.#removedKeys;
      this.#removedKeys = [];
      const moved = new Set<string>();
      for (const one of removed) this.#runReferentialAction(one, moved);
    }
    const { changes } = this.#context;
    for (const { foreign, table, row, entry } of this.#pendingReferences) {
      const key = indexKey(row, foreign.columns) as string;
      const isGone = changes.get(foreign.keyspace, entry) === null;
      if (isGone || changes.guardExistence(foreign.parentKeyspace, key)) continue;
      const message = `insert or update on table "${table.name}" violates foreign key constraint "${foreign.name}"`;
      const names = namesOf(table, foreign.columns);
      const detail = `Key (${names})=(${valuesOf(row, foreign.columns)}) is not present in table "${foreign.parent}".`;
      const { name: constraint } = foreign;
      throw new SqlError("23503", message, { detail, constraint, ...errorFieldsOf(table) });
    }
    this.#pendingReferences = [];
  }

  /**
   * @param moved - the references that this round has updated. They follow their own parent, even
   * if its new key is one that the statement took from another row.
   */
  #runReferentialAction(
    { foreign, table, parent, key, next }: RemovedKey,
    moved: Set<string>,
  ): void {
    const { changes } = this.#context;
    const action = next === undefined ? foreign.onDelete : foreign.onUpdate;
    // Only NO ACTION accepts another row that has taken over the key.
    if (action === "none" && changes.get(foreign.parentKeyspace, key) !== null) return;
    const children = changes.under(foreign.keyspace, `${key}|`);
    const isRejected = action === "none" || action === "restrict";
    changes.lockTable(table.name, isRejected ? "row share" : "row exclusive");
    for (const data of children) {
      const child = rowKeyOfEntry(data);
      const text = changes.get(table.keyspace, child);
      if (text === null || moved.has(`${foreign.keyspace}|${child}`)) continue;
      const row = withMissingValues(table, splitRow(text));
      if (isRejected) throw stillReferenced(foreign, table, parent, key);
      if (action === "cascade" && next === undefined) this.remove(table, child, row, undefined);
      else {
        const change = { child, row, next: action === "null" ? undefined : next };
        moved.add(`${foreign.keyspace}|${this.#updateReference(foreign, table, change)}`);
      }
    }
  }

  /**
   * Points the referencing row at the new key (ON UPDATE CASCADE), or sets its columns to NULL.
   * @returns its row key afterwards
   */
  #updateReference(
    { columns, parentColumns }: ForeignKey,
    table: TableDefinition,
    {
      child,
      row,
      next,
    }: { readonly child: string; readonly row: Row; readonly next: Row | undefined },
  ): string {
    const changed = [...row];
    for (const [at, ordinal] of columns.entries())
      changed[ordinal] = recodeValue(
        next?.[parentColumns[at] as number] ?? ENCODED_NULL,
        table.columns[ordinal] as TableColumn,
      );
    checkNotNull(table, changed);
    const violated = this.expressions.violatedCheck(table, changed);
    if (violated !== undefined) throw checkViolation(table, violated, changed);
    this.remove(table, child, row, changed);
    return this.add(table, changed, child);
  }
}

/** Fills in the columns that were added after the row was written. */
export const withMissingValues = ({ columns }: TableDefinition, row: Row): Row =>
  row.length >= columns.length
    ? row
    : columns.map((column, ordinal) => row[ordinal] ?? column.missingValue ?? ENCODED_NULL);

/** @throws SqlError `23502` if the row has NULL in a NOT NULL column */
export function checkNotNull(table: TableDefinition, row: Row): void {
  const { columns, name } = table;
  const missing = columns.find(
    (column, ordinal) => column.isNotNull && row[ordinal] === ENCODED_NULL,
  );
  if (missing === undefined) return;
  const message = `null value in column "${missing.name}" of relation "${name}" violates not-null constraint`;
  const detail = `Failing row contains (${formatRow(row)}).`;
  throw new SqlError("23502", message, { detail, column: missing.name, ...errorFieldsOf(table) });
}

function stillReferenced(
  { name, parentColumns }: ForeignKey,
  table: TableDefinition,
  parent: TableDefinition,
  key: string,
): SqlError {
  const message = `update or delete on table "${parent.name}" violates foreign key constraint "${name}" on table "${table.name}"`;
  const detail = `Key (${namesOf(parent, parentColumns)})=(${formatRow(key.split(","))}) is still referenced from table "${table.name}".`;
  return new SqlError("23503", message, { detail, constraint: name, ...errorFieldsOf(table) });
}

export function checkViolation(table: TableDefinition, constraint: string, row: Row): SqlError {
  const message = `new row for relation "${table.name}" violates check constraint "${constraint}"`;
  const detail = `Failing row contains (${formatRow(row)}).`;
  return new SqlError("23514", message, { detail, constraint, ...errorFieldsOf(table) });
}

const namesOf = ({ columns }: TableDefinition, ordinals: readonly number[]) =>
  ordinals.map((ordinal) => (columns[ordinal] as TableColumn).name).join(", ");

const valuesOf = (row: Row, ordinals: readonly number[]) =>
  formatRow(ordinals.map((ordinal) => row[ordinal] as EncodedValue));

const formatRow = (row: Row) => row.map(formatValue).join(", ");

/** Maximum size of a row key or index key; the storage enforces the same limit. */
const KEY_BYTES_MAX = 2_048;

function checkLength(key: string, index: { readonly name: string } | null): void {
  const bytes = Buffer.byteLength(key);
  if (bytes <= KEY_BYTES_MAX) return;
  const message = `index row size ${bytes} exceeds maximum ${KEY_BYTES_MAX} for index "${index?.name}"`;
  throw new SqlError("54000", message);
}
