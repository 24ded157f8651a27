import { SqlError, unsupported } from "../errors.ts";
import type { Expression, FunctionCall, Name, Ordering, SelectCore } from "../parser/ast.ts";
import type { CastContext } from "./casts.ts";
import type { SortKey } from "./clauses.ts";
import type { IndexedColumns } from "./relations.ts";
import { isSameSql, type Sql, someNode, tableOfColumn } from "./tree.ts";
import type { Column, Typed } from "./typed.ts";

/** A property may be there all the same: who knows the graph looks for it. */
export class UnknownColumn extends SqlError {
  readonly column: Name;

  constructor(column: Name, message: string, position: number, code = "42703") {
    super(code, message, { position });
    this.column = column;
  }
}

/** A column that can be named, and where it is found. */
export interface Field extends Column {
  readonly sql: Sql;
  /** Of a join `USING`: the one that is hidden behind the other. */
  readonly isHidden?: boolean;
  /** `tableoid`, which is there when it is named, and not in `*`. */
  readonly isSystem?: boolean;
  /** See `Typed`. */
  readonly nodeKey?: Sql | undefined;
}

export interface Compiler {
  readonly castContext: CastContext;
  compile(expression: Expression, scope: Scope): Typed;
  value(expression: Expression, scope: Scope): Typed;
  condition(expression: Expression, scope: Scope, place: string): Sql;
  argumentsOf(call: FunctionCall, scope: Scope): readonly Typed[];
  sortKeys(order: readonly Ordering[], scope: Scope): readonly SortKey[];
}

/** A condition that each row of a table must meet to contribute to the result. */
export interface Filter {
  readonly condition: Expression;
  /** The tables that the condition can name. */
  readonly tables: readonly Table[];
  readonly compiler: Compiler;
}

/** One table of a FROM clause. */
export interface Table {
  readonly name: string;
  readonly fields: readonly Field[];
  /** An SQLite column that ties an expression to the loop over this table. */
  readonly anchor: Sql;
  /** For a stored relation: its query, and the columns that an index can look up. */
  readonly stored?: {
    readonly query: Sql;
    readonly keys: readonly Sql[];
    readonly indexed?: IndexedColumns | undefined;
    readonly rowKey?: string | undefined;
  };
  /** See `Relation`. */
  readonly onExpand?: (() => void) | undefined;
  /** Places of the columns of its primary key, from 0. */
  readonly primary?: readonly number[] | undefined;
  /** For a function that returns one column. Its name stands for that value, not for a row. */
  readonly isScalar?: boolean | undefined;
  /** For a function or a lateral subquery: the number of the row. */
  readonly ordinal?: Sql | undefined;
  /**
   * Columns that are all NULL exactly where an outer join has found no row. They are set if that can
   * happen and the query uses the whole row.
   */
  markers?: readonly Sql[] | undefined;
}

/** What the names of one select mean, and of those around it. */
export class Scope {
  tables: readonly Table[] = [];
  /** The tables for whose rows the current clause is evaluated; none for arguments of a function in FROM. */
  rowTables: readonly Table[] = [];
  readonly outer: Scope | undefined;
  /** Columns that were named and are neither grouped by nor inside an aggregate. */
  readonly uses: { readonly name: string; readonly position: number }[] = [];
  /** The grouping expressions, and the columns that depend on them functionally. */
  readonly #groups: Sql[] = [];
  /** Marks the aggregate and window functions that this query computes. */
  readonly id = Symbol();
  readonly windows: SelectCore["windows"];
  aggregates = 0;
  /** Counts the references to columns of this query. */
  references = 0;
  /** The clause that is being compiled; null for the select list and ORDER BY. */
  place: string | null = null;
  /** The compiled operands of the expression that is being compiled. */
  operands: Sql[] = [];

  constructor(outer: Scope | undefined, windows: SelectCore["windows"] = []) {
    this.outer = outer;
    this.windows = windows;
  }

  within<T>(place: string, compile: () => T): T {
    const before = this.place;
    this.place = place;
    const result = compile();
    this.place = before;
    return result;
  }

  /** This scope and those around it, from the inside out. */
  get levels(): readonly Scope[] {
    return [this, ...(this.outer?.levels ?? [])];
  }

  /** Whether the SQL names a column of this query or of one around it. */
  isNamedIn(root: Sql): boolean {
    return namesAny(
      root,
      this.levels.flatMap(({ tables, rowTables }) => [...tables, ...rowTables]),
    );
  }

  #use({ name, sql }: Field, position: number): void {
    this.references += 1;
    if (!this.isGrouped(sql)) this.uses.push({ name, position });
  }

  /** Grouping by a primary key determines all columns of its table. */
  groupBy(values: readonly Sql[]): void {
    this.#groups.push(...values);
    for (const { fields, primary = [] } of this.tables) {
      const isWhole = primary.every((place) => this.isGrouped((fields[place] as Field).sql));
      if (primary.length > 0 && isWhole) this.#groups.push(...fields.map(({ sql }) => sql));
    }
  }

  isGrouped(value: Sql): boolean {
    return this.#groups.some((group) => isSameSql(group, value));
  }

  /**
   * The row of the table that is named as a value; undefined if the name is no table's.
   * @param isStarred - as in `t.*`, where a column of that name does not hide the table
   */
  row(
    name: Name,
    position: number,
    isStarred: boolean,
  ): Pick<Table, "fields" | "markers" | "isScalar"> | undefined {
    const path = [name];
    for (let scope: Scope | undefined = this; scope !== undefined; scope = scope.outer) {
      if (!isStarred && scope.#own(path, position) !== undefined) return undefined;
      const table = scope.#table(name);
      if (table === undefined) continue;
      return {
        fields: scope.all(path, position),
        markers: table.markers,
        isScalar: table.isScalar,
      };
    }
    return undefined;
  }

  /** @throws SqlError `42703`, `42P01` or `42702` */
  find(path: readonly Name[], position: number): Typed {
    for (let scope: Scope | undefined = this; scope !== undefined; scope = scope.outer) {
      const field = scope.#own(path, position);
      if (field === undefined) continue;
      scope.#use({ ...field, name: path.map(({ text }) => text).join(".") }, position);
      const { sql, type, modifiers, nodeKey, origin } = field;
      return { sql, type, ...(modifiers && { modifiers }), nodeKey, origin };
    }
    throw this.#unknown(path, position);
  }

  /** All columns, or those of one table, for `*`. */
  all(of: readonly Name[], position: number): readonly Field[] {
    const name = of.at(-1);
    const table = name && this.#table(name);
    if (name !== undefined && table === undefined) {
      if (this.outer === undefined) throw noTable(name.text, position);
      return this.outer.all(of, position);
    }
    expand(table === undefined ? this.tables : [table]);
    const fields = table?.fields.filter(isNamed).filter(isListed) ?? shownFields(this.tables);
    for (const field of fields) this.#use(field, position);
    return fields;
  }

  #table(name: Name): Table | undefined {
    return oneNamed(this.tables, name);
  }

  #own(path: readonly Name[], position: number): Field | undefined {
    const name = path.at(-1) as Name;
    if (path.length > 1) {
      const table = this.#table(path.at(-2) as Name);
      const fields = table?.fields.filter((field) => field.name === name.text) ?? [];
      if (fields.length > 1) throw ambiguous(name, position);
      return table && oneNamed(table.fields, name);
    }
    const exact = this.#fields(({ name: own }) => own === name.text);
    const found = exact.length > 0 ? exact : this.#fields((field) => isSpelled(field.name, name));
    if (found.length > 1) throw ambiguous(name, position);
    return found[0];
  }

  #fields(isIt: (field: Field) => boolean): readonly Field[] {
    return this.tables.flatMap(({ fields }) => fields.filter((one) => isShown(one) && isIt(one)));
  }

  #unknown(path: readonly Name[], position: number): SqlError {
    const name = path.map(({ text }) => text).join(".");
    if (path.length > 1 && !this.#knows(path.at(-2) as Name))
      return noTable((path.at(-2) as Name).text, position);
    const message = `column ${path.length > 1 ? name : `"${name}"`} does not exist`;
    const column = path.at(-1) as Name;
    const isRow = path.length === 1 && this.#knows(column);
    const isSystem = SYSTEM_COLUMNS.has(column.text) && this.tables.some(({ stored }) => stored);
    if (!isRow && !isSystem) return new UnknownColumn(column, message, position);
    const error = unsupported(isRow ? "A row as a value" : `The system column ${column.text}`);
    return new UnknownColumn(column, error.message, position, error.code);
  }

  #knows(name: Name): boolean {
    if (this.#table(name) !== undefined) return true;
    return this.outer === undefined ? false : this.outer.#knows(name);
  }
}

/** False for a dropped or internal column. */
export const isNamed = ({ name }: Pick<Column, "name">): boolean => !name.startsWith("\0");
const isListed = ({ isSystem }: Field) => isSystem !== true;
const isShown = (field: Field) => field.isHidden !== true && isNamed(field);

export const SYSTEM_COLUMNS: ReadonlySet<string> = new Set([
  "ctid",
  "xmin",
  "xmax",
  "cmin",
  "cmax",
  "tableoid",
]);

/** The columns that `*` stands for. */
export const shownFields = (tables: readonly Table[]): readonly Field[] =>
  tables.flatMap(({ fields }) => fields.filter(isShown).filter(isListed));

/** Reports that the statement uses the columns of the tables without naming them. */
export function expand(tables: readonly Pick<Table, "onExpand">[]): void {
  for (const { onExpand } of tables) onExpand?.();
}

export function namesAny(root: Sql, tables: readonly Table[]): boolean {
  const aliases = tables.map(({ anchor }) => tableOfColumn(anchor));
  return someNode(root, (node) => node.kind === "column" && aliases.includes(tableOfColumn(node)));
}

const ambiguous = ({ text }: Name, position: number) =>
  new SqlError("42702", `column reference "${text}" is ambiguous`, { position });

function noTable(name: string, position: number): SqlError {
  const message = `missing FROM-clause entry for table "${name}"`;
  return new SqlError("42P01", message, { position });
}

export const isSpelled = (known: string, { text, raw }: Name) =>
  known === text || (raw !== undefined && known.toLowerCase() === text);

/** As it is spelled; a name without quotes also in other letters, if only one is meant. */
export function oneNamed<T extends { readonly name: string }>(
  things: readonly T[],
  name: Name,
): T | undefined {
  const exact = things.find((thing) => thing.name === name.text);
  if (exact !== undefined) return exact;
  const similar = things.filter((thing) => isSpelled(thing.name, name));
  return similar.length === 1 ? similar[0] : undefined;
}
