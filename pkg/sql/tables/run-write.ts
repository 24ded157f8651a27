import { SqlError } from "../errors.js";
import type { Cell } from "../types/items.js";
import {
  type KnownTable,
  placeOf,
  TABLES,
  type TableDefinition,
  type TableIndex,
} from "./definition.js";
import type { PreparedWrite } from "./prepare-write.js";
import { WAS_THERE } from "./relation.js";
import type { RowSource } from "./row-changes.js";
import {
  checkRequired,
  type KeeperWorld,
  type Row,
  RowKeeper,
  shown,
  wholeRow,
} from "./row-keeper.js";
import { keyOf, NOTHING, rowText, tokenOf, tokensOf } from "./row-text.js";

export interface WriteWorld extends KeeperWorld {
  readonly source: RowSource;
  /** The bound parameter values, by their names in the compiled SQL. */
  readonly given: Readonly<Record<string, Cell>>;
}

/** The number of affected rows, and the encoded rows for RETURNING. */
export interface WriteResult {
  readonly count: number;
  readonly rows: readonly string[];
}

interface Placed {
  readonly key: string;
  readonly row: Row;
}

/** Rows per execution of the CHECK query. */
const ROWS_PER_CHECK = 5_000;

/** Executes an INSERT, UPDATE or DELETE by adding its row changes to the context's write set. */
export function runWrite(write: PreparedWrite, world: WriteWorld): WriteResult {
  const { version, name } = write.table as KnownTable;
  world.changes.see(TABLES, name, version);
  return new Writer(write, world).run();
}

class Writer {
  readonly #write: PreparedWrite;
  readonly #table: TableDefinition;
  readonly #world: WriteWorld;
  readonly #keeper: RowKeeper;
  /** Keys of the rows that this statement has inserted or updated. */
  readonly #own = new Set<string>();

  constructor(write: PreparedWrite, world: WriteWorld) {
    this.#write = write;
    this.#table = write.table;
    this.#world = world;
    this.#keeper = new RowKeeper(world);
  }

  run(): WriteResult {
    const rows = this.#write.kind === "insert" ? this.#insert() : this.#change();
    return { count: rows.length, rows: rows.map(rowText) };
  }

  *#found(): Iterable<readonly Cell[]> {
    const { source, given } = this.#world;
    for (const sql of this.#write.sources) yield* source.query(sql, given);
  }

  #change(): readonly Row[] {
    const { places, kind } = this.#write;
    const before = new Map<string, Row>();
    const after: Placed[] = [];
    for (const [key, data, ...cells] of this.#found()) {
      // A join can return a target row several times; only the first match is used.
      if (before.has(key as string)) continue;
      const row = wholeRow(this.#table, tokensOf(data as string));
      before.set(key as string, row);
      if (kind === "update") after.push({ key: key as string, row: this.#set(row, places, cells) });
    }
    this.#check(after.map(({ row }) => row));
    // Remove all old rows first, so that an update can swap unique values between rows.
    const next = new Map(after.map(({ key, row }) => [key, row]));
    for (const [key, row] of before) this.#keeper.remove(this.#table, key, row, next.get(key));
    for (const { key, row } of after) this.#keeper.add(this.#table, row, key);
    this.#keeper.settle();
    return kind === "update" ? after.map(({ row }) => row) : [...before.values()];
  }

  #insert(): readonly Row[] {
    const { places, conflict } = this.#write;
    const given: Row[] = [];
    for (const cells of this.#found()) given.push(this.#set([], places, cells));
    this.#check(given);
    const written: Row[] = [];
    for (const row of given) {
      const rival = conflict === null ? undefined : this.#rivalOf(row, conflict.on);
      const result = rival === undefined ? this.#addNew(row) : this.#meet(rival, row);
      if (result === undefined) continue;
      written.push(rival === undefined ? result : [...result, WAS_THERE]);
    }
    this.#keeper.settle();
    return written;
  }

  #addNew(row: Row): Row {
    this.#own.add(this.#keeper.add(this.#table, row, undefined));
    return row;
  }

  /**
   * Applies the ON CONFLICT action.
   * @returns the updated row, or undefined if the existing row is left unchanged
   */
  #meet({ key, row: old }: Placed, row: Row): Row | undefined {
    const { conflict } = this.#write;
    const { source, given } = this.#world;
    if (conflict === null || conflict.update === null) return undefined;
    if (this.#own.has(key))
      throw new SqlError("21000", "ON CONFLICT DO UPDATE command cannot affect row a second time", {
        hint: "Ensure that no rows proposed for insertion within the same command have duplicate constrained values.",
      });
    const rows = { old: `[${rowText(old)}]`, rows: `[${rowText(row)}]` };
    const [cells] = source.query(conflict.update, { ...given, ...rows });
    if (cells === undefined) return undefined;
    const result = this.#set(old, conflict.places, cells);
    this.#check([result]);
    this.#keeper.remove(this.#table, key, old, result);
    this.#own.add(this.#keeper.add(this.#table, result, key));
    return result;
  }

  #set(before: Row, places: readonly number[], cells: readonly Cell[]): Row {
    const { columns } = this.#table;
    const row = columns.map((_, place) => before[place] ?? NOTHING);
    for (const [index, place] of places.entries()) {
      const column = columns[place];
      if (column !== undefined) row[place] = tokenOf(cells[index] ?? null, column);
    }
    return row;
  }

  #check(rows: readonly Row[]): void {
    const { name, checks } = this.#table;
    for (const row of rows) checkRequired(this.#table, row);
    if (this.#write.checks === null) return;
    for (let from = 0; from < rows.length; from += ROWS_PER_CHECK) {
      const part = rows.slice(from, from + ROWS_PER_CHECK);
      const list = { rows: `[${part.map(rowText).join(",")}]` };
      let at = 0;
      for (const [broken] of this.#world.source.query(this.#write.checks, list)) {
        const check = broken === null ? undefined : checks[Number(broken)];
        if (check !== undefined) {
          const message = `new row for relation "${name}" violates check constraint "${check.name}"`;
          const detail = `Failing row contains (${shown(part[at] as Row)}).`;
          const of = { constraint: check.name, ...placeOf(this.#table) };
          throw new SqlError("23514", message, { detail, ...of });
        }
        at += 1;
      }
    }
  }

  /** Finds the row that conflicts on a primary or unique key. */
  #rivalOf(row: Row, wanted: readonly TableIndex[] | null): Placed | undefined {
    const { primary, unique, space } = this.#table;
    const { changes } = this.#world;
    const isMeant = (index: TableIndex) => wanted === null || wanted.includes(index);
    const keys: (string | undefined)[] = [];
    if (primary !== null && isMeant(primary)) keys.push(keyOf(row, primary.columns));
    for (const index of unique.filter(isMeant)) {
      const entry = keyOf(row, index.columns);
      const data = entry === undefined ? null : changes.get(index.space, entry);
      keys.push(data === null ? undefined : rowOfEntry(data));
    }
    for (const key of keys) {
      const data = key === undefined ? null : changes.get(space, key);
      if (key !== undefined && data !== null)
        return { key, row: wholeRow(this.#table, tokensOf(data)) };
    }
    return undefined;
  }
}

const rowOfEntry = (data: string): string => (JSON.parse(data) as readonly [string])[0];
