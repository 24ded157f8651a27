import { SqlError } from "../errors.js";
import {
  type ForeignKey,
  type KnownTable,
  placeOf,
  TABLES,
  type TableColumn,
  type TableDefinition,
  type TableIndex,
} from "./definition.js";
import type { RowChanges } from "./row-changes.js";
import { keyOf, NOTHING, rowText, type Token, tokensOf } from "./row-text.js";

export type Row = readonly Token[];

export interface KeeperWorld {
  readonly changes: RowChanges;
  /** All tables, because any of them may reference the changed rows. */
  readonly tables: readonly KnownTable[];
  /** Generates unique, ascending row keys for tables without a primary key. */
  readonly newKey: () => string;
}

/** The referenced key of a deleted or updated row, pending its referential action. */
interface LostKey {
  readonly foreign: ForeignKey;
  readonly table: TableDefinition;
  readonly parent: TableDefinition;
  readonly key: string;
  /** The updated row; undefined if it was deleted. */
  readonly next: Row | undefined;
}

interface WantedKey {
  readonly foreign: ForeignKey;
  readonly table: TableDefinition;
  readonly row: Row;
  /** The key of the referencing row's foreign key entry. */
  readonly entry: string;
}

/** Maximum depth of cascading referential actions; more is treated as an endless cycle. */
const STEPS_MAX = 1_000;

/**
 * Writes rows together with their unique index and foreign key entries, and enforces those
 * constraints.
 */
export class RowKeeper {
  readonly #world: KeeperWorld;
  #lost: LostKey[] = [];
  #wanted: WantedKey[] = [];

  constructor(world: KeeperWorld) {
    this.#world = world;
  }

  /** @param next - the row that replaces it in an update */
  remove(table: TableDefinition, key: string, row: Row, next: Row | undefined): void {
    const { changes, tables } = this.#world;
    changes.set(table.space, key, null);
    for (const index of table.unique) {
      const entry = keyOf(row, index.columns);
      if (entry !== undefined) changes.set(index.space, entry, null);
    }
    for (const foreign of table.foreign ?? []) {
      const entry = keyOf(row, foreign.columns);
      if (entry !== undefined) changes.set(foreign.space, `${entry}|${key}`, null);
    }
    for (const child of tables.filter(({ name }) => table.referredBy?.includes(name))) {
      changes.see(TABLES, child.name, child.version);
      for (const foreign of child.foreign ?? []) {
        const lost = foreign.parent === table.name ? keyOf(row, foreign.parentColumns) : undefined;
        if (lost !== undefined)
          this.#lost.push({ foreign, table: child, parent: table, key: lost, next });
      }
    }
  }

  /**
   * @param known - the previous row key, which is reused if the table has no primary key
   * @returns the row key
   */
  add(table: TableDefinition, row: Row, known: string | undefined): string {
    const { changes, newKey } = this.#world;
    const { space, primary, unique, foreign: all = [] } = table;
    const own = primary === null ? undefined : (keyOf(row, primary.columns) as string);
    if (primary !== null && own !== undefined && changes.get(space, own) !== null)
      throw duplicate(table, primary, row);
    const key = own ?? known ?? newKey();
    checkLength(key, primary);
    changes.set(space, key, rowText(row));
    for (const index of unique) {
      const entry = keyOf(row, index.columns);
      if (entry === undefined) continue;
      checkLength(entry, index);
      if (changes.get(index.space, entry) !== null) throw duplicate(table, index, row);
      changes.set(index.space, entry, `[${JSON.stringify(key)}]`);
    }
    for (const foreign of all) {
      const entry = keyOf(row, foreign.columns);
      if (entry === undefined) continue;
      checkLength(`${entry}|${key}`, foreign);
      changes.set(foreign.space, `${entry}|${key}`, `[${JSON.stringify(key)}]`);
      changes.join(foreign.space, `${entry}|`);
      this.#wanted.push({ foreign, table, row, entry: `${entry}|${key}` });
    }
    return key;
  }

  /**
   * Runs referential actions and checks foreign keys. Call it after the statement's last row
   * change.
   */
  settle(): void {
    for (let step = 0; this.#lost.length > 0; step += 1) {
      if (step > STEPS_MAX) throw new SqlError("54001", "foreign key actions cascade too deeply");
      const lost = this.#lost;
      this.#lost = [];
      for (const one of lost) this.#replace(one);
    }
    const { changes } = this.#world;
    for (const { foreign, table, row, entry } of this.#wanted) {
      const key = keyOf(row, foreign.columns) as string;
      const isGone = changes.get(foreign.space, entry) === null;
      if (isGone || changes.mustBeThere(foreign.target, key)) continue;
      const message = `insert or update on table "${table.name}" violates foreign key constraint "${foreign.name}"`;
      const names = namesOf(table, foreign.columns);
      const detail = `Key (${names})=(${valuesOf(row, foreign.columns)}) is not present in table "${foreign.parent}".`;
      const { name: constraint } = foreign;
      throw new SqlError("23503", message, { detail, constraint, ...placeOf(table) });
    }
    this.#wanted = [];
  }

  #replace({ foreign, table, parent, key, next }: LostKey): void {
    const { changes } = this.#world;
    if (changes.get(foreign.target, key) !== null) return;
    const children = changes.under(foreign.space, `${key}|`);
    const action = next === undefined ? foreign.onDelete : foreign.onUpdate;
    for (const data of children) {
      const child = (JSON.parse(data) as readonly [string])[0];
      const text = changes.get(table.space, child);
      if (text === null) continue;
      const row = wholeRow(table, tokensOf(text));
      if (action === "none") throw stillReferred(foreign, table, parent, key);
      if (action === "cascade" && next === undefined) this.remove(table, child, row, undefined);
      else this.#refer(foreign, table, { child, row, next: action === "null" ? undefined : next });
    }
  }

  /** Points the referencing row at the new key (ON UPDATE CASCADE), or sets its columns to NULL. */
  #refer(
    { columns, parentColumns }: ForeignKey,
    table: TableDefinition,
    {
      child,
      row,
      next,
    }: { readonly child: string; readonly row: Row; readonly next: Row | undefined },
  ): void {
    const changed = [...row];
    for (const [at, place] of columns.entries())
      changed[place] = next?.[parentColumns[at] as number] ?? NOTHING;
    checkRequired(table, changed);
    this.remove(table, child, row, changed);
    this.add(table, changed, child);
  }
}

/** Fills in the columns that were added after the row was written. */
export const wholeRow = ({ columns }: TableDefinition, row: Row): Row =>
  row.length >= columns.length
    ? row
    : columns.map((column, place) => row[place] ?? column.missing ?? NOTHING);

/** @throws SqlError `23502` */
export function checkRequired(table: TableDefinition, row: Row): void {
  const { columns, name } = table;
  const missing = columns.find((column, place) => column.isNotNull && row[place] === NOTHING);
  if (missing === undefined) return;
  const message = `null value in column "${missing.name}" of relation "${name}" violates not-null constraint`;
  const detail = `Failing row contains (${shown(row)}).`;
  throw new SqlError("23502", message, { detail, column: missing.name, ...placeOf(table) });
}

function stillReferred(
  { name, parentColumns }: ForeignKey,
  table: TableDefinition,
  parent: TableDefinition,
  key: string,
): SqlError {
  const message = `update or delete on table "${parent.name}" violates foreign key constraint "${name}" on table "${table.name}"`;
  const detail = `Key (${namesOf(parent, parentColumns)})=(${shown(key.split(","))}) is still referenced from table "${table.name}".`;
  return new SqlError("23503", message, { detail, constraint: name, ...placeOf(table) });
}

function duplicate(table: TableDefinition, { name, columns }: TableIndex, row: Row): SqlError {
  const message = `duplicate key value violates unique constraint "${name}"`;
  const detail = `Key (${namesOf(table, columns)})=(${valuesOf(row, columns)}) already exists.`;
  return new SqlError("23505", message, { detail, constraint: name, ...placeOf(table) });
}

const namesOf = ({ columns }: TableDefinition, places: readonly number[]) =>
  places.map((place) => (columns[place] as TableColumn).name).join(", ");

const valuesOf = (row: Row, places: readonly number[]) =>
  shown(places.map((place) => row[place] as Token));

export const shown = (row: Row) =>
  row.map((token) => (/^".*"$/s.test(token) ? JSON.parse(token) : token)).join(", ");

/** Maximum size of a row key or index key; the storage enforces the same limit. */
const KEY_BYTES_MAX = 2_048;

function checkLength(key: string, index: { readonly name: string } | null): void {
  const bytes = Buffer.byteLength(key);
  if (bytes <= KEY_BYTES_MAX) return;
  const message = `index row size ${bytes} exceeds maximum ${KEY_BYTES_MAX} for index "${index?.name}"`;
  throw new SqlError("54000", message);
}
