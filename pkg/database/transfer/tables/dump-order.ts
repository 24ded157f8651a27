/**
 * Reorders a dump that has large tables. A dump adds keys after the rows, but adding one writes an
 * entry for every row in a single transaction. So the keys are created first, and each large table
 * is loaded after the tables that it references.
 */
import { NAME, type RowUnit, type SqlUnit, type StatementUnit } from "./sql-unit.ts";

/** The index entries of a table within both bounds fit into one transaction. */
const SMALL_ROWS = 20_000;
const SMALL_CHARS = 4 * 1024 * 1024;

const pattern = (source: string) => new RegExp(source.replaceAll("NAME", () => NAME));
const ADD = String.raw`^ALTER TABLE (?:ONLY )?(NAME)\s+ADD CONSTRAINT NAME `;
const UNIQUE_KEY = pattern(`${ADD}(PRIMARY KEY|UNIQUE)|^CREATE UNIQUE INDEX `);
const FOREIGN_KEY = pattern(String.raw`${ADD}FOREIGN KEY \((.*?)\) REFERENCES (NAME)`);
const DEFINITION = pattern("^(?:CREATE (?:UNLOGGED )?|ALTER )TABLE (?:ONLY )?(NAME)");
const INSERT = pattern("^INSERT INTO (NAME)");

const namesOf = (list: string | undefined): string[] => list?.match(new RegExp(NAME, "g")) ?? [];

const tableOf = (unit: SqlUnit): string | undefined =>
  unit.kind === "row" ? unit.table : INSERT.exec(unit.text)?.[1];

interface ForeignKey {
  readonly unit: SqlUnit;
  readonly table: string;
  readonly columns: readonly string[];
  readonly parent: string;
}

interface TableInfo {
  rows: number;
  chars: number;
  /** Its CREATE TABLE and ALTER TABLE statements. */
  definition: string;
  /** The tables that must be loaded before it. */
  readonly parents: Set<string>;
  /** Columns of foreign keys in a cycle. They are null until all rows exist. */
  readonly deferred: Set<string>;
}

export class DumpOrder {
  readonly #tables = new Map<string, TableInfo>();
  readonly #keys: SqlUnit[] = [];
  readonly #foreignKeys: ForeignKey[] = [];
  #hasData = false;

  /** Call with every unit of the dump, before `plan`. */
  survey(unit: SqlUnit): void {
    const filled = tableOf(unit);
    if (filled !== undefined) {
      const info = this.#info(filled);
      info.rows += unit.kind === "row" ? 1 : unit.text.split("\n").length;
      info.chars += unit.text.length;
      this.#hasData = true;
      return;
    }
    const defined = DEFINITION.exec(unit.text)?.[1];
    if (defined !== undefined) this.#info(defined).definition += `${unit.text}\n`;
    if (!this.#hasData) return;
    const [, table, columns, parent = ""] = FOREIGN_KEY.exec(unit.text) ?? [];
    if (UNIQUE_KEY.test(unit.text)) this.#keys.push(unit);
    else if (table !== undefined)
      this.#foreignKeys.push({ unit, table, columns: namesOf(columns), parent });
  }

  /** @returns the units in the order of loading, and how often that reads the dump */
  plan(read: () => Iterable<SqlUnit>): {
    readonly passes: number;
    readonly units: Iterable<SqlUnit>;
  } {
    const isLarge = ({ rows, chars }: TableInfo) => rows > SMALL_ROWS || chars > SMALL_CHARS;
    if (![...this.#tables.values()].some(isLarge)) return { passes: 1, units: read() };
    const early = this.#foreignKeys.filter(({ table }) => isLarge(this.#info(table)));
    // A cycle can be broken only at a nullable column, so the others are placed first.
    for (const isNullable of [false, true])
      for (const key of early.filter((one) => this.#isNullable(one) === isNullable)) {
        const info = this.#info(key.table);
        if (!this.#dependsOn(key.parent, key.table)) info.parents.add(key.parent);
        else if (isNullable && this.#primaryKey(key.table).length > 0)
          for (const column of key.columns) info.deferred.add(column);
      }
    const levels = new Map([...this.#tables.keys()].map((name) => [name, this.#level(name)]));
    const depth = Math.max(...levels.values()) + 1;
    const hoisted = [...this.#keys, ...early.map(({ unit }) => unit)];
    return { passes: depth + 1, units: this.#reorder(read, hoisted, levels, depth) };
  }

  *#reorder(
    read: () => Iterable<SqlUnit>,
    hoisted: readonly SqlUnit[],
    levels: ReadonlyMap<string, number>,
    depth: number,
  ): Generator<SqlUnit> {
    for (let level = 0; level <= depth; level += 1) {
      let isDefining = true;
      for (const unit of read()) {
        const table = tableOf(unit);
        if (isDefining && table !== undefined && level === 0) yield* hoisted;
        isDefining &&= table === undefined;
        if (table === undefined) {
          const isDue = level === (isDefining ? 0 : depth);
          if (isDue && !hoisted.some(({ text }) => text === unit.text)) yield unit;
        } else if (unit.kind !== "row" || this.#info(table).deferred.size === 0) {
          if (levels.get(table) === level) yield unit;
        } else if (levels.get(table) === level) yield this.#withoutDeferred(unit);
        else if (level === depth) yield* this.#setDeferred(unit);
      }
    }
  }

  #withoutDeferred(unit: RowUnit): RowUnit {
    const { deferred } = this.#info(unit.table);
    const fields = fieldsOf(unit).map(([column, value]) => (deferred.has(column) ? "\\N" : value));
    return { ...unit, text: fields.join("\t") };
  }

  #setDeferred(unit: RowUnit): readonly StatementUnit[] {
    const { file, line, table } = unit;
    const fields = fieldsOf(unit).filter(([, value]) => value !== "\\N");
    // An escape string has the backslash sequences of COPY, except for the vertical tab.
    const literal = (value: string) =>
      value.replace(/\\.|'/g, (one) => (one === "'" ? "''" : one === "\\v" ? "\v" : one));
    const equalities = (columns: readonly string[]) =>
      fields.flatMap(([name, value]) =>
        columns.includes(name) ? `${name} = E'${literal(value)}'` : [],
      );
    const set = equalities([...this.#info(table).deferred]).join(", ");
    const text = `UPDATE ${table} SET ${set} WHERE ${equalities(this.#primaryKey(table)).join(" AND ")}`;
    return set === "" ? [] : [{ kind: "statement", file, line, text, isGenerated: true }];
  }

  #info(table: string): TableInfo {
    const empty = () => ({
      rows: 0,
      chars: 0,
      definition: "",
      parents: new Set<string>(),
      deferred: new Set<string>(),
    });
    const info = this.#tables.get(table) ?? empty();
    this.#tables.set(table, info);
    return info;
  }

  #primaryKey(table: string): readonly string[] {
    return namesOf(/PRIMARY KEY \((.*?)\)/.exec(this.#info(table).definition)?.[1]);
  }

  #isNullable({ table, columns }: ForeignKey): boolean {
    const lines = this.#info(table).definition.split("\n");
    return !lines.some(
      (line) =>
        /NOT NULL,?\s*$/.test(line) && columns.some((one) => line.trim().startsWith(`${one} `)),
    );
  }

  #dependsOn(table: string, other: string): boolean {
    return (
      table === other || [...this.#info(table).parents].some((one) => this.#dependsOn(one, other))
    );
  }

  #level(table: string): number {
    return Math.max(-1, ...[...this.#info(table).parents].map((one) => this.#level(one))) + 1;
  }
}

function fieldsOf({ copy, table, text }: RowUnit): (readonly [column: string, value: string])[] {
  const columns = namesOf(copy.slice(copy.indexOf(table) + table.length, copy.lastIndexOf(")")));
  return text.split("\t").map((value, at) => [columns[at] ?? "", value]);
}
