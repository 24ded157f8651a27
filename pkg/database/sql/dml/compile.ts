import { AccessRecorder } from "../access/statement-access.ts";
import { identifier } from "../catalog/deparse.ts";
import type { CastContext } from "../compile/casts.ts";
import { printSql } from "../compile/print.ts";
import type { Relation, Relations } from "../compile/relations.ts";
import { oneNamed } from "../compile/scope.ts";
import { SelectCompiler } from "../compile/selects.ts";
import type { Column } from "../compile/typed.ts";
import { SqlError, unsupported } from "../errors.ts";
import type {
  Alias,
  Assignment,
  Expression,
  Name,
  OnConflict,
  Select,
  SelectCore,
  Source,
  Target,
  TargetTable,
  WriteCommand,
} from "../parser/ast.ts";
import { parseExpression } from "../parser/commands.ts";
import { arbitersOf } from "../tables/arbiters.ts";
import {
  qualifiedPath,
  type TableColumn,
  type TableDefinition,
  type TableIndex,
  unqualifiedName,
} from "../tables/definition.ts";
import { parameterRelation, ROW_DATA, ROW_KEY, targetRelation } from "../tables/relation.ts";

/** A query in SQLite's SQL. */
interface Query {
  readonly sql: string;
  readonly columns: readonly Column[];
}

export interface PreparedConflict {
  /** The arbiter indexes; null means every unique index. */
  readonly on: readonly TableIndex[] | null;
  /**
   * The query for `DO UPDATE`. It reads the existing row (parameter `@old`) and the proposed row
   * (`@rows`), and returns the new values of the assigned columns, or no row if the WHERE condition
   * is not met. Null for `DO NOTHING`.
   */
  readonly update: string | null;
  readonly assignedColumns: readonly number[];
}

/** An INSERT, UPDATE or DELETE, compiled to read-only queries that compute the changed rows. */
export interface PreparedWrite {
  readonly kind: WriteCommand["kind"];
  readonly table: TableDefinition;
  /**
   * The queries that compute the affected rows. For INSERT they return all columns of the new rows.
   * For UPDATE and DELETE they return each target row's key and encoded data, followed for UPDATE
   * by the assigned columns.
   */
  readonly sources: readonly string[];
  readonly assignedColumns: readonly number[];
  /**
   * A query that returns, for each row in the parameter `@rows`, the index of the first violated
   * CHECK constraint, or NULL. Null for a DELETE or a table without CHECK constraints.
   */
  readonly checks: string | null;
  readonly conflict: PreparedConflict | null;
  /** The RETURNING query over `@rows`, a JSON array of encoded rows. */
  readonly returning: Query | null;
}

/** Internal relations. Their names contain NUL, so no user statement can refer to them. */
const TARGET = "\0target";
const GIVEN = "\0given";
const OLD = "\0old";
const INNER = "\0inner";

/** Long VALUES lists are split, because SQLite limits a statement to a million characters. */
const ROWS_PER_SELECT = 500;

const at = (position: number) => ({ position });
const column = (position: number, ...path: readonly string[]): Expression => ({
  kind: "column",
  path: path.map((text) => ({ text })),
  position,
});
const relation = (name: string, alias: string, position: number): Source => ({
  kind: "relation",
  path: [{ text: name }],
  alias: { name: alias, columns: [] },
  position,
});
const CALL = {
  kind: "call",
  isStar: false,
  isDistinct: false,
  order: [],
  within: [],
  filter: null,
  over: null,
} as const;
const CORE = { kind: "core", distinct: "all", group: [], having: null, windows: [] } as const;
const asSelect = (body: Select["body"], more: Partial<Select> = {}): Select => ({
  body,
  with: [],
  isRecursive: false,
  order: [],
  limit: null,
  offset: null,
  ...more,
});

export function prepareWrite(
  command: WriteCommand,
  relations: Relations,
  context: CastContext,
  recorder = new AccessRecorder(),
): PreparedWrite {
  return new WriteCompiler(command, relations, context, recorder).prepare();
}

/** @throws SqlError `0A000` for a view, a catalog or a graph relation */
export function resolveWritable(
  relations: Relations,
  { path, position }: Pick<TargetTable, "path" | "position">,
): { readonly table: TableDefinition; readonly isChanged: boolean } {
  const { table, name, view, isChanged = false } = relations.find(path, position);
  if (view !== undefined)
    throw unsupported(`Writing to the view "${name}"`, position, "write to its tables");
  if (table !== undefined) return { table, isChanged };
  throw unsupported(
    `Writing "${name}" in SQL`,
    position,
    "write to the graph with openCypher, over Bolt or HTTP",
  );
}

class WriteCompiler {
  readonly #command: WriteCommand;
  readonly #relations: Relations;
  readonly #context: CastContext;
  readonly #table: TableDefinition;
  readonly #name: string;
  readonly #recorder: AccessRecorder;

  constructor(
    command: WriteCommand,
    relations: Relations,
    context: CastContext,
    recorder: AccessRecorder,
  ) {
    const { into } = command;
    this.#command = command;
    const { table, isChanged } = resolveWritable(relations, into);
    recorder.lock(table.name, "row exclusive");
    this.#recorder = recorder;
    this.#table = table;
    this.#name = into.alias ?? unqualifiedName(this.#table);
    this.#context = context;
    const own: Readonly<Record<string, Relation>> = {
      [TARGET]: targetRelation(table, isChanged),
      [GIVEN]: parameterRelation(table, "@rows"),
      [OLD]: parameterRelation(table, "@old"),
    };
    this.#relations = {
      find: (path, position) => own[path[0]?.text ?? ""] ?? relations.find(path, position),
    };
  }

  prepare(): PreparedWrite {
    const command = this.#command;
    const table = this.#table;
    // Compile the clauses in source order: a parameter's type is inferred from its first use.
    const found = command.kind === "insert" ? this.#insert(command) : this.#updateOrDelete(command);
    const conflict =
      command.kind === "insert" && command.conflict !== null
        ? this.#conflict(command.conflict)
        : null;
    const checks = command.kind === "delete" ? null : this.#checks();
    return { kind: command.kind, table, ...found, conflict, checks, returning: this.#returning() };
  }

  #compile(select: Select): Query {
    const compiler = new SelectCompiler(this.#context, this.#relations, this.#recorder);
    const { sql, columns } = compiler.select(select, undefined);
    return { sql: printSql(sql), columns };
  }

  #ordinal(name: Name, position: number): number {
    const found = oneNamed(this.#table.columns, name);
    if (found !== undefined) return this.#table.columns.indexOf(found);
    const message = `column "${name.text}" of relation "${this.#table.name}" does not exist`;
    throw new SqlError("42703", message, { position });
  }

  #assigned(of: Expression, ordinal: number): Expression {
    const own = this.#table.columns[ordinal] as TableColumn;
    if (of.kind === "default") return defaultOf(own, of.position);
    const isOverriding = this.#command.kind === "insert" && this.#command.isOverriding;
    if (own.isAlways && !isOverriding) {
      const message = `cannot insert a non-DEFAULT value into column "${own.name}"`;
      throw new SqlError("428C9", message, {
        position: of.position,
        detail: `Column "${own.name}" is an identity column defined as GENERATED ALWAYS.`,
        hint: "Use OVERRIDING SYSTEM VALUE to override.",
      });
    }
    return { kind: "assigned", of, column: own, position: of.position };
  }

  #insert({ into, columns, rows }: Extract<WriteCommand, { kind: "insert" }>) {
    const { position } = into;
    const ordinals = columns?.map((name) => this.#ordinal(name, position));
    if (ordinals !== undefined && new Set(ordinals).size < ordinals.length)
      throw new SqlError("42701", "a column is specified more than once", { position });
    const all = this.#table.columns.flatMap(({ name }, ordinal) =>
      name.startsWith("\0") ? [] : [ordinal],
    );
    /**
     * Returns one expression per table column, using the default for each omitted column.
     * @param values - in the order of the statement's column list
     */
    const completeRow = (values: readonly Expression[]): readonly Expression[] => {
      const given = ordinals ?? all.slice(0, values.length);
      if (values.length > given.length)
        throw new SqlError("42601", "INSERT has more expressions than target columns", {
          position,
        });
      if (values.length < given.length)
        throw new SqlError("42601", "INSERT has more target columns than expressions", {
          position,
        });
      return this.#table.columns.map((own, ordinal) => {
        const value = values[given.indexOf(ordinal)];
        return value === undefined ? defaultOf(own, position) : this.#assigned(value, ordinal);
      });
    };
    const sources =
      rows === null
        ? [
            this.#compile(
              valuesOf([this.#table.columns.map((own) => defaultOf(own, position))], position),
            ).sql,
          ]
        : this.#sources(withOuter(rows, into), completeRow, ordinals ?? all);
    return { sources, assignedColumns: this.#table.columns.map((_, ordinal) => ordinal) };
  }

  #sources(
    rows: Select,
    completeRow: (values: readonly Expression[]) => readonly Expression[],
    ordinals: readonly number[],
  ): readonly string[] {
    const { body } = rows;
    const isPlain = rows.order.length === 0 && rows.limit === null && rows.offset === null;
    if (body.kind === "values" && isPlain) {
      const width = body.rows[0]?.length;
      if (body.rows.some((row) => row.length !== width))
        throw new SqlError("42601", "VALUES lists must all be the same length", at(body.position));
      const parts: string[] = [];
      for (let from = 0; from < body.rows.length; from += ROWS_PER_SELECT) {
        const part = body.rows.slice(from, from + ROWS_PER_SELECT).map(completeRow);
        const { with: named, isRecursive } = rows;
        parts.push(
          this.#compile({
            ...valuesOf(part, body.position),
            with: named,
            isRecursive,
          }).sql,
        );
      }
      return parts;
    }
    const inner = this.#compile(withAssigned(rows, ordinals, this.#table.columns));
    const names = inner.columns.map((_, ordinal) => String(ordinal));
    const values = names.map((name) => column(body.position, INNER, name));
    const from: Source = {
      kind: "select",
      select: withAssigned(rows, ordinals, this.#table.columns),
      alias: { name: INNER, columns: names } satisfies Alias,
      isLateral: false,
      position: body.position,
    };
    return [
      this.#compile(asSelect(this.#core(completeRow(values), [from], null, body.position))).sql,
    ];
  }

  #core(
    values: readonly Expression[],
    from: readonly Source[],
    where: Expression | null,
    position: number,
  ): SelectCore {
    const targets = values.map((value) => ({ value, alias: null }));
    return { ...CORE, targets, from, where, position };
  }

  #updateOrDelete({
    into,
    from,
    where,
    ...rest
  }: Exclude<WriteCommand, { kind: "insert" }>): Pick<
    PreparedWrite,
    "sources" | "assignedColumns"
  > {
    const { position } = into;
    const set = "set" in rest ? rest.set : [];
    const ordinals = set.map((one) => this.#ordinal(one.column, one.position));
    this.#checkOnce(set, ordinals);
    const values = set.map(({ value }, index) => this.#assigned(value, ordinals[index] as number));
    const own = [ROW_KEY, ROW_DATA].map((name) => column(position, this.#name, name));
    const sources = [relation(TARGET, this.#name, position), ...from];
    const core = this.#core([...own, ...values], sources, where, position);
    return {
      sources: [this.#compile(withOuter(asSelect(core), into)).sql],
      assignedColumns: ordinals,
    };
  }

  #checkOnce(set: readonly Assignment[], ordinals: readonly number[]): void {
    const duplicate = set.find((_, index) => ordinals.indexOf(ordinals[index] as number) !== index);
    if (duplicate === undefined) return;
    const message = `multiple assignments to same column "${duplicate.column.text}"`;
    throw new SqlError("42601", message, at(duplicate.position));
  }

  #conflict({ on, set, where, position }: OnConflict): PreparedConflict {
    const arbiters = on === null ? null : arbitersOf(this.#table, on, position);
    if (set === null) return { on: arbiters, update: null, assignedColumns: [] };
    if (arbiters === null) {
      const message = "ON CONFLICT DO UPDATE requires inference specification or constraint name";
      throw new SqlError("42601", message, {
        position,
        hint: "For example, ON CONFLICT (column_name).",
      });
    }
    if (this.#name === "excluded")
      throw unsupported('DO UPDATE of a table named "excluded"', position, "give it an alias");
    const ordinals = set.map((one) => this.#ordinal(one.column, one.position));
    this.#checkOnce(set, ordinals);
    const values = set.map(({ value }, index) => this.#assigned(value, ordinals[index] as number));
    const from = [relation(OLD, this.#name, position), relation(GIVEN, "excluded", position)];
    const { sql } = this.#compile(
      withOuter(asSelect(this.#core(values, from, where, position)), this.#command.into),
    );
    return { on: arbiters, update: sql, assignedColumns: ordinals };
  }

  #checks(): string | null {
    const { checks } = this.#table;
    if (checks.length === 0) return null;
    const position = 1;
    const branches = checks.map(({ expression }, ordinal) => ({
      when: { kind: "not", of: parseExpression(expression), position } as const,
      result: { kind: "number", value: String(ordinal), position } as const,
    }));
    const violated: Expression = { kind: "case", of: null, branches, otherwise: null, position };
    const from = [relation(GIVEN, unqualifiedName(this.#table), position)];
    const core = this.#core([violated], from, null, position);
    return this.#compile(asSelect(core)).sql;
  }

  #returning(): Query | null {
    const { returning, into, ...rest } = this.#command;
    if (returning === null) return null;
    const { position } = into;
    const from = [relation(GIVEN, this.#name, position)];
    const targets: readonly Target[] = returning;
    const core: SelectCore = { ...CORE, targets, from, where: null, position };
    const hasOthers = "from" in rest && rest.from.length > 0;
    const star = targets.find(({ value }) => value.kind === "all" && value.of.length === 0);
    if (hasOthers && star !== undefined)
      throw unsupported(
        "RETURNING * with FROM or USING",
        star.value.position,
        `RETURNING ${identifier(this.#name)}.* returns the columns of the target table`,
      );
    try {
      return this.#compile(withOuter(asSelect(core), into));
    } catch (error) {
      if (!hasOthers || !(error instanceof SqlError) || !/^42(P01|703)$/.test(error.code))
        throw error;
      throw unsupported("RETURNING columns of other tables", error.details.position);
    }
  }
}

/** The column's default expression: `nextval` for a sequence, else its DEFAULT or NULL. */
export function defaultOf(own: TableColumn, position: number): Expression {
  if (own.sequence !== undefined) {
    const text: Expression = { kind: "text", value: own.sequence, position };
    const of: Expression = {
      ...CALL,
      name: "nextval",
      arguments: [text],
      position,
    };
    return { kind: "assigned", of, column: own, position };
  }
  const of: Expression =
    own.default === null ? { kind: "null", position } : parseExpression(own.default);
  return { kind: "assigned", of, column: own, position };
}

/**
 * Returns a query over the whole table that yields each row's key and encoded data, followed by the
 * expressions in `values`.
 */
export function selectRows(
  table: TableDefinition,
  values: readonly Expression[],
  relations: Relations,
  context: CastContext,
): string {
  const position = 1;
  const { isChanged } = resolveWritable(relations, { path: qualifiedPath(table), position });
  const own = targetRelation(table, isChanged);
  const from = [relation(TARGET, unqualifiedName(table), position)];
  const hiddenColumns = [ROW_KEY, ROW_DATA].map((name) =>
    column(position, unqualifiedName(table), name),
  );
  const targets = [...hiddenColumns, ...values].map((value) => ({ value, alias: null }));
  const find: Relations["find"] = (path, at) =>
    path[0]?.text === TARGET ? own : relations.find(path, at);
  const core: SelectCore = { ...CORE, targets, from, where: null, position };
  return printSql(new SelectCompiler(context, { find }).select(asSelect(core), undefined).sql);
}

const valuesOf = (rows: readonly (readonly Expression[])[], position: number): Select =>
  asSelect({ kind: "values", rows, position });

/** Makes the statement's WITH queries visible to the select. */
function withOuter(select: Select, { with: named, isRecursive }: TargetTable): Select {
  if (named.length === 0) return select;
  return {
    ...select,
    with: [...named, ...select.with],
    isRecursive: isRecursive || select.isRecursive,
  };
}

/** Gives untyped literals and parameters in the select list the types of their target columns. */
function withAssigned(
  select: Select,
  ordinals: readonly number[],
  columns: readonly Column[],
): Select {
  const { body } = select;
  if (body.kind !== "core" || body.distinct !== "all") return select;
  const targets = body.targets.map((target, index) => {
    const { value } = target;
    const own = columns[ordinals[index] ?? -1];
    const isOpen = value.kind === "text" || value.kind === "null" || value.kind === "parameter";
    if (own === undefined || !isOpen) return target;
    const { position } = value;
    return { ...target, value: { kind: "assigned", of: value, column: own, position } as const };
  });
  return { ...select, body: { ...body, targets } };
}
