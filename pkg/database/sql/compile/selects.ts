import { AccessRecorder } from "../access/statement-access.ts";
import { SqlError, unsupported } from "../errors.ts";
import type {
  CommonTableExpression,
  Expression,
  Lock,
  Name,
  Select,
  SelectCore,
  SetOperation,
  Values,
} from "../parser/ast.ts";
import type { SqlType } from "../types/types.ts";
import type { KeyedSelect } from "./adjacency.ts";
import { type CastContext, cast, decide } from "./casts.ts";
import { outputNames, type SelectClauses, selectSql } from "./clauses.ts";
import { setOperationSql, withCollations } from "./duplicates.ts";
import { ExpressionCompiler, type Query } from "./expressions.ts";
import { lockedRows, withKeyed, withoutAggregates } from "./locked-rows.ts";
import { meteredRecursion } from "./metering.ts";
import { checkSortable, sortable } from "./operators.ts";
import { inStoredView, type Relations } from "./relations.ts";
import { isSpelled, Scope } from "./scope.ts";
import { type CoreInput, compileCore, outputIndex } from "./select-core.ts";
import { compileFrom, type KnownQuery } from "./sources.ts";
import {
  hasTrait,
  integerOf,
  list,
  marked,
  NULL,
  outputName,
  type Sql,
  sql,
  TRAIT,
  verbatim,
} from "./tree.ts";
import { type Column, columnOf, type Typed } from "./typed.ts";
import { resolvedType, unified } from "./unify.ts";
import { isVolatile } from "./volatile.ts";
import { rowArgumentsIn } from "./whole-rows.ts";
import {
  checkRecursiveTerm,
  definitionsOf,
  type NamedQuery,
  referencesIn,
} from "./with-queries.ts";

type Coerce = CoreInput["coerce"];
const AS_IS: Coerce = (value) => value;

export class SelectCompiler extends ExpressionCompiler {
  readonly #relations: Relations;
  readonly #recorder: AccessRecorder;
  #names = 0;
  /** The WITH queries that are visible. Null marks one of WITH RECURSIVE that is not compiled yet. */
  #known: ReadonlyMap<string, KnownQuery | null> = new Map();

  constructor(context: CastContext, relations: Relations, recorder = new AccessRecorder()) {
    super(context);
    this.#recorder = recorder;
    this.#relations = withKeyed(relations);
  }

  select(select: Select, outer: Scope | undefined, coerce = AS_IS): Query {
    const { body, lock } = select;
    if (lock !== undefined) return this.#locked(select, lock, outer);
    return this.#with(select, outer, () =>
      body.kind === "core"
        ? this.#core(body, select, outer, coerce)
        : this.#simple(body, select, outer),
    );
  }

  protected override subquery(select: Select, outer: Scope): Query {
    return this.select(select, outer);
  }

  #with(select: Select, outer: Scope | undefined, main: () => Query): Query {
    if (select.with.length === 0) return main();
    const before = this.#known;
    const names = select.with.map(({ alias }) => alias.name);
    const twice = names.find((name, at) => names.indexOf(name) !== at);
    if (twice !== undefined)
      throw new SqlError("42712", `WITH query name "${twice}" specified more than once`);
    if (select.isRecursive) for (const name of names) this.#define(name, null);
    const named = select.with.map((one) => this.#named(one, select.isRecursive, outer));
    const query = main();
    this.#known = before;
    const words = select.isRecursive ? sql`WITH RECURSIVE` : sql`WITH`;
    const definitions = definitionsOf(named, select.body, query.sql);
    const prefixed = (rest: Sql) => sql`${words} ${definitions} ${rest}`;
    const keyed = query.keyed && { ...query.keyed, sql: prefixed(query.keyed.sql) };
    return { ...query, sql: prefixed(query.sql), keyed };
  }

  #define(name: string, query: KnownQuery | null): void {
    this.#known = new Map([...this.#known, [name, query]]);
  }

  /** The outer query locks exactly the rows that the inner one returns. */
  #locked({ lock: _, ...select }: Select, lock: Lock, outer: Scope | undefined): Query {
    const { body, limit, offset } = select;
    if (body.kind !== "core" || body.distinct !== "all" || body.group.length > 0)
      throw unsupported("FOR UPDATE with DISTINCT, GROUP BY, VALUES or UNION", lock.position);
    const isNamed = (name: string) =>
      this.#known.has(name) || select.with.some(({ alias }) => alias.name === name);
    const found = lockedRows({ ...select, body }, lock, { relations: this.#relations, isNamed });
    const { sql: rows, columns } = withoutAggregates(lock, () => this.select(found.select, outer));
    for (const table of found.tables) this.#recorder.lock(table, "row share");
    const locks = found.locks(columns.length);
    const shown = columns.slice(0, -locks.length);
    const from = limit === null && offset === null ? sql`(${rows} LIMIT -1)` : sql`(${rows})`;
    return {
      columns: shown,
      sql: selectSql({ outputs: outputNames(shown.length), from, where: locks }),
    };
  }

  /** A view sees no name of the statement, but generated names are unique in all of it. */
  #view(select: Select): Query {
    const compiler = new SelectCompiler(
      this.context,
      inStoredView(this.#relations),
      this.#recorder,
    );
    compiler.#names = this.#names;
    const query = compiler.select(select, undefined);
    this.#names = compiler.#names;
    return query;
  }

  #nextName(letter: string): string {
    this.#names += 1;
    return `${letter}${this.#names}`;
  }

  #named(
    { alias, select, materialized, position }: CommonTableExpression,
    mayRecurse: boolean,
    outer: Scope | undefined,
  ): NamedQuery {
    const sqlName = verbatim(this.#nextName("q"));
    const define = (columns: readonly Column[], nodeIds?: readonly number[]) => {
      if (alias.columns.length > columns.length)
        throw new SqlError("42P10", `WITH query "${alias.name}" has ${columns.length} columns`, {
          position,
        });
      const named = columns.map((column, at) => columnOf(alias.columns[at] ?? column.name, column));
      this.#define(alias.name, { sql: sqlName, columns: named, nodeIds });
    };
    const { columns, ...query } =
      (mayRecurse ? this.#recursive(select, sqlName, define, outer) : undefined) ??
      this.select(select, outer);
    const { sql: rows, nodeIds = [] }: KeyedSelect = query.keyed ?? query;
    define(columns, nodeIds);
    const keys = nodeIds.map((at) => verbatim(`k${at}`));
    const columnList = list([...outputNames(Math.max(columns.length, 1)), ...keys]);
    const named = { name: alias.name, sqlName, columnList, sql: rows, materialized };
    return { ...named, isVolatile: isVolatile(rows) && referencesIn(rows, sqlName) === 0 };
  }

  /**
   * Compiles a UNION whose right operand may refer to the query itself.
   * @returns undefined if it does not
   */
  #recursive(
    select: Select,
    sqlName: Sql,
    define: (columns: readonly Column[]) => void,
    outer: Scope | undefined,
  ): Query | undefined {
    const { body } = select;
    if (body.kind !== "combined" || !body.operator.startsWith("UNION")) return undefined;
    let isRecursive = false;
    const query = this.#with(select, outer, () => {
      const first = this.select(body.left, outer, (value) => decide(value, "text", this.context));
      const { columns } = first;
      define(columns);
      const next = this.select(body.right, outer, (value, at) => {
        const wanted = columns[at]?.type ?? "unknown";
        if (resolvedType(wanted, value.type) !== wanted) return value;
        const result = cast(value, wanted, this.context);
        const isString = wanted === "text" || wanted === "varchar" || wanted === "bytea";
        return isString ? { ...result, sql: meteredRecursion(result.sql) } : result;
      });
      isRecursive = referencesIn(next.sql, sqlName) > 0;
      if (!isRecursive) return first;
      checkRecursiveTerm(select, next, { sql: sqlName, columns }, body.position);
      const start = sql`SELECT * FROM (${first.sql})`;
      const left = body.operator === "UNION" ? withCollations(start, columns) : start;
      return { sql: list([left, next.sql], ` ${body.operator} `), columns };
    });
    return isRecursive ? query : undefined;
  }

  #limits(
    { limit, offset }: Select,
    outer: Scope | undefined,
  ): Pick<SelectClauses, "limit" | "offset"> {
    const count = (value: Expression | null, none: number): Sql | undefined => {
      if (value === null) return undefined;
      const scope = new Scope(outer);
      const compiled = scope.within("LIMIT", () => this.compile(value, scope));
      if (outer?.isNamedIn(compiled.sql))
        throw unsupported("A column of an outer query in LIMIT or OFFSET", value.position);
      const given = cast(compiled, "int8", this.context).sql;
      return (integerOf(given) ?? -1n) >= 0n ? given : sql`coalesce(_limit(${given}), ${none})`;
    };
    return { limit: count(limit, -1), offset: count(offset, 0) };
  }

  #simple(body: Values | SetOperation, select: Select, outer: Scope | undefined): Query {
    const query = body.kind === "values" ? this.#values(body, outer) : this.#combined(body, outer);
    const order = select.order.map((one) => {
      const at = outputIndex(one.by, query.columns, "ORDER BY");
      if (at === undefined)
        throw unsupported("Expressions in ORDER BY after UNION", one.by.position, "name a column");
      const value = { sql: outputName(at), type: (query.columns[at] as Column).type };
      checkSortable(value, one.by.position);
      return { ...one, sql: sortable(value) };
    });
    if (!hasEnd(select)) return query;
    const outputs = outputNames(query.columns.length);
    const from = sql`(${query.sql})`;
    return { ...query, sql: selectSql({ outputs, from, order, ...this.#limits(select, outer) }) };
  }

  #values({ rows, position }: Values, outer: Scope | undefined): Query {
    const scope = new Scope(outer);
    const width = rows[0]?.length ?? 0;
    if (rows.some((row) => row.length !== width))
      throw new SqlError("42601", "VALUES lists must all be the same length", { position });
    const compiled = scope.within("VALUES", () =>
      rows.map((row) => row.map((item) => this.compile(item, scope))),
    );
    const lists = Array.from({ length: width }, (_, at) => {
      const values = compiled.map((row) => row[at] as Typed);
      return unified(values, "VALUES", this.context, position);
    });
    const cells = rows.map((_, row) =>
      width === 0 ? [NULL] : lists.map(([, values]) => values[row] as Sql),
    );
    const columns = lists.map(([type], at) => ({ name: `column${at + 1}`, type }));
    const valuesOf = (some: typeof cells) =>
      sql`VALUES ${list(some.map((row) => sql`(${list(row)})`))}`;
    const [first = [], ...others] = cells;
    if (!first.some((cell) => hasTrait(cell, TRAIT.column))) {
      const outputs = columns.map(({ name }) => verbatim(name));
      return { sql: selectSql({ outputs, from: sql`(${valuesOf(cells)})` }), columns };
    }
    // SQLite would name the columns after the column references in the first row.
    const head = selectSql({ outputs: first });
    if (others.length === 0) return { sql: head, columns };
    return { sql: marked("select", sql`${head} UNION ALL ${valuesOf(others)}`), columns };
  }

  #combined({ operator, left, right, position }: SetOperation, outer: Scope | undefined): Query {
    const a = this.select(left, outer);
    const b = this.select(right, outer, (value, at) => {
      const type = a.columns[at]?.type ?? "unknown";
      return type === "unknown" ? value : decide(value, type, this.context);
    });
    if (a.columns.length !== b.columns.length)
      throw new SqlError("42601", `each ${operator} query must have the same number of columns`, {
        position,
      });
    const columns = a.columns.map(({ name, type }, at) => {
      const common = resolvedType(type, (b.columns[at] as Column).type);
      if (common === undefined)
        throw new SqlError("42804", `${operator} types of column "${name}" cannot be matched`, {
          position,
        });
      if (operator !== "UNION ALL") checkSortable({ sql: NULL, type: common }, position);
      return { name, type: common };
    });
    const isOpen = (select: Select) => select.with.length === 0 && !hasEnd(select);
    const isFull = termsOf(left) % COMPOUND_TERMS_MAX === 0;
    const first = this.#side(a, columns, isOpen(left) && left.body.kind !== "values" && !isFull);
    const second = this.#side(b, columns, isOpen(right) && right.body.kind === "core");
    return { sql: setOperationSql(operator, first, second, columns), columns };
  }

  /** @param isOpen - SQLite accepts the query as an operand without parentheses */
  #side({ sql: query, columns }: Query, wanted: readonly Column[], isOpen: boolean): Sql {
    const typeAt = (at: number): SqlType => (wanted[at] as Column).type;
    if (isOpen && columns.every(({ type }, at) => type === typeAt(at))) return query;
    const outputs = columns.map(({ type }, at) =>
      type === typeAt(at)
        ? outputName(at)
        : cast({ sql: outputName(at), type }, typeAt(at), this.context).sql,
    );
    return selectSql({ outputs, from: sql`(${query})` });
  }

  #core(core: SelectCore, select: Select, outer: Scope | undefined, coerce: Coerce): Query {
    const scope = new Scope(outer, core.windows);
    const nextAlias = () => this.#nextName("r");
    let rowNames: readonly Name[] | undefined;
    const from = compileFrom(core.from, scope, {
      compiler: this,
      relations: this.#relations,
      recorder: this.#recorder,
      named: this.#known,
      subquery: (inner, around) => this.select(inner, around),
      view: (inner) => this.#view(inner),
      nextName: nextAlias,
      isRowValue: (table) => {
        rowNames ??= rowArgumentsIn(select);
        return rowNames.some((name) => isSpelled(table, name));
      },
    });
    const limits = () => this.#limits(select, outer);
    const { order } = select;
    return compileCore({ core, from, scope, order, compiler: this, limits, coerce, nextAlias });
  }
}

const hasEnd = ({ order, limit, offset }: Select): boolean =>
  order.length > 0 || limit !== null || offset !== null;

/** SQLite allows 500 terms in a compound select, so a longer one continues in an outer select. */
const COMPOUND_TERMS_MAX = 400;

const termsOf = ({ body }: Select): number =>
  body.kind === "combined" ? termsOf(body.left) + 1 : 1;
