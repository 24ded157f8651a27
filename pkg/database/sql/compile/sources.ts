import type { AccessRecorder } from "../access/statement-access.ts";
import { SqlError, unsupported } from "../errors.ts";
import type { Alias, Expression, Name, Select, Source } from "../parser/ast.ts";
import { primaryKeyOf, unqualifiedName } from "../tables/definition.ts";
import { isNumber, isOid } from "../types/types.ts";
import { type KeyedSelect, withNodeKeys } from "./adjacency.ts";
import { aggregateCall, selectSql } from "./clauses.ts";
import type { ExpressionCompiler, Query } from "./expressions.ts";
import { leftJoinLookups } from "./join-indexes.ts";
import { joinUsing } from "./join-using.ts";
import { meteredGroup, meteredInput } from "./metering.ts";
import { padded } from "./padding.ts";
import type { Relation, Relations } from "./relations.ts";
import {
  expand,
  type Field,
  type Filter,
  isNamed,
  namesAny,
  type Scope,
  shownFields,
  type Table,
} from "./scope.ts";
import { zipped } from "./set-functions.ts";
import { givesRows, type Rows, rowsOf } from "./table-functions.ts";
import {
  call as callSql,
  columnRef,
  EMPTY,
  list,
  literal,
  NULL,
  outputName,
  type Sql,
  sql,
  tableOfColumn,
  verbatim,
} from "./tree.ts";
import { type Column, columnOf, type Typed } from "./typed.ts";
import { unflattened } from "./volatile.ts";
import { watchedConjuncts, watchOf } from "./watch.ts";

/** Part of a FROM clause in SQLite, and what can be named in it. */
export interface From {
  /** `EMPTY` without a FROM clause. */
  readonly sql: Sql;
  /** What names can refer to. USING and aliases make it differ from `items`. */
  readonly tables: readonly Table[];
  readonly items: readonly Table[];
  /** It is a single relation that has its own cancellation point. */
  readonly isWatched: boolean;
  /** The cancellation points that must lead the WHERE clause, unless `isWatched` is set. */
  readonly watches: readonly Sql[];
  /** For each stored relation, the conditions that restrict its rows. */
  readonly filters: ReadonlyMap<Table, Filter[]>;
}

const single = (item: Sql, alias: string, table: Table): From => ({
  sql: sql`${item} AS ${verbatim(alias)}`,
  tables: [table],
  items: [table],
  isWatched: false,
  watches: [watchOf(table)],
  filters: new Map(),
});

/** Records that only the rows of `from` that meet the condition contribute to the result. */
export function restrict(from: From, filter: Filter): void {
  for (const filters of from.filters.values()) filters.push(filter);
}

/** A select that a WITH names. */
export interface KnownQuery extends KeyedSelect {
  readonly columns: readonly Column[];
}

export interface SourceParts {
  readonly compiler: ExpressionCompiler;
  readonly relations: Relations;
  readonly recorder: AccessRecorder;
  readonly named: ReadonlyMap<string, KnownQuery | null>;
  readonly subquery: (select: Select, outer: Scope | undefined) => Query;
  /** Of a view, where the names of the statement around it mean nothing. */
  readonly view: (select: Select) => Query;
  /** A name that nothing else has in the statement. */
  readonly nextName: () => string;
  /** Whether the query may use the whole row of the table with this name. */
  readonly isRowValue: (table: string) => boolean;
  /** Set on the side of an outer join that can lack a row. */
  readonly isNullable?: boolean | undefined;
}

/** Says a FROM clause in SQLite. The scope gets the tables one after the other, for functions. */
export function compileFrom(sources: readonly Source[], scope: Scope, parts: SourceParts): From {
  let all: From = {
    sql: EMPTY,
    tables: [],
    items: [],
    isWatched: true,
    watches: [],
    filters: new Map(),
  };
  for (const source of sources) {
    const next = scope.within("FROM", () => compileSource(source, scope, parts, false));
    const isFirst = all.sql === EMPTY;
    const item = hasFullJoin(source) && !isFirst ? sql`(${next.sql})` : next.sql;
    all = {
      sql: isFirst ? item : list([all.sql, item]),
      tables: [...all.tables, ...next.tables],
      items: [...all.items, ...next.items],
      isWatched: isFirst && next.isWatched,
      watches: [...all.watches, ...next.watches],
      filters: new Map([...all.filters, ...next.filters]),
    };
    scope.tables = all.tables;
  }
  scope.rowTables = all.items;
  const names = all.tables.map(({ name }) => name);
  const twice = names.find((name, at) => name !== "" && names.indexOf(name) !== at);
  if (twice !== undefined)
    throw new SqlError("42712", `table name "${twice}" specified more than once`);
  return all;
}

/** Whether the chain of joins has a FULL JOIN outside of parentheses, as SQLite receives it. */
const hasFullJoin = (source: Source): boolean =>
  source.kind === "join" &&
  (source.join === "full" || hasFullJoin(source.join === "right" ? source.right : source.left));

/** @param isEnclosed - SQLite may finish this join before it evaluates the WHERE clause */
function compileSource(
  source: Source,
  scope: Scope,
  parts: SourceParts,
  isEnclosed: boolean,
): From {
  // As in PostgreSQL 15, the row of an aliased join is never NULL.
  if (source.kind === "join")
    return compileJoin(source, scope, parts, isEnclosed || hasFullJoin(source));
  const from = compileTable(source, scope, parts);
  const [table] = from.tables as [Table];
  if (!parts.isNullable || !parts.isRowValue(table.name)) return from;
  // A function may be lateral, so it cannot move into a subquery. Its rows have an ordinal.
  if (table.ordinal !== undefined || table.primary?.length) {
    table.markers = table.ordinal
      ? [table.ordinal]
      : table.fields.filter(isStored).map((one) => one.sql);
    return from;
  }
  const alias = tableOfColumn(table.anchor);
  table.markers = [columnRef(alias, "present")];
  return { ...from, sql: sql`(SELECT *, 1 AS present FROM ${from.sql}) AS ${verbatim(alias)}` };
}

const isStored = (field: Field): boolean => field.isSystem !== true && isNamed(field);

function compileTable(
  source: Exclude<Source, { readonly kind: "join" }>,
  scope: Scope,
  parts: SourceParts,
): From {
  if (source.kind === "call") return compileCall(source, scope, parts);
  const alias = parts.nextName();
  if (source.kind === "select") {
    if (source.isLateral) return compileLateral(source, scope, parts);
    const query = parts.subquery(source.select, scope.outer);
    const { sql: rows, nodeIds }: KeyedSelect = query.keyed ?? query;
    const table = tableOf(source.alias, "", query.columns, alias, source.position);
    return single(sql`(${unflattened(rows)})`, alias, withNodeKeys(table, alias, nodeIds));
  }
  const name = source.path.at(-1) as Name;
  const known = source.path.length === 1 ? parts.named.get(name.text) : undefined;
  if (known === null)
    throw unsupported(
      `This reference to the recursive query "${name.text}"`,
      source.position,
      "it may occur only after UNION, or after its definition",
    );
  if (known !== undefined) {
    const table = tableOf(source.alias, name.text, known.columns, alias, source.position);
    return single(known.sql, alias, withNodeKeys(table, alias, known.nodeIds));
  }
  const relation = parts.relations.find(source.path, source.position);
  parts.recorder.read(relation);
  const { oid, onExpand } = relation;
  if (source.alias?.columns.length) onExpand?.();
  const columns = relation.columns.map(
    (one, at): Column => (oid ? { ...one, origin: [oid, at + 1] } : one),
  );
  if (relation.view !== undefined) {
    const table = tableOf(source.alias, unqualifiedName(relation), columns, alias, source.position);
    const { sql: rows, nodeIds } = viewSql(relation.view, parts.view(relation.view.select));
    return single(sql`(${unflattened(rows)})`, alias, withNodeKeys(table, alias, nodeIds));
  }
  const { keys, isWatched, indexed, rowKey } = relation;
  const stored = {
    query: verbatim(relation.sql),
    keys: keys.map((key) => columnRef(alias, `c${key}`)),
    indexed,
    rowKey,
  };
  const own = tableOf(source.alias, unqualifiedName(relation), columns, alias, source.position);
  const keyed = withNodeKeys(own, alias, relation.nodeIds);
  const fields = [...keyed.fields.map(withPadding), ...systemFields(relation, alias)];
  const table = {
    ...own,
    fields,
    stored,
    onExpand,
    primary: relation.table && primaryKeyOf(relation.table)?.columns,
  };
  const filters = new Map([
    [table, relation.table ? parts.recorder.occurrence(relation.table, table) : []],
  ]);
  return { ...single(sql`(${stored.query})`, alias, table), isWatched, filters };
}

function withPadding(field: Field): Field {
  const width = field.type === "bpchar" ? field.modifiers?.[0] : undefined;
  return width === undefined ? field : { ...field, sql: padded(field.sql, width) };
}

function systemFields({ oid, xmax, columns }: Relation, alias: string): readonly Field[] {
  const fields: Field[] = [];
  if (oid !== undefined)
    fields.push({ name: "tableoid", type: "oid", sql: literal(BigInt(oid)), isSystem: true });
  if (xmax !== undefined)
    fields.push({
      name: "xmax",
      type: "int8",
      sql: columnRef(alias, `c${xmax + 1}`),
      isSystem: true,
    });
  return fields.filter(({ name }) => !columns.some((column) => column.name === name));
}

/**
 * In SQLite a subquery in FROM cannot refer to preceding tables, but a function's arguments can. So
 * the subquery's rows are aggregated into a list, which a table function expands.
 */
function compileLateral(
  { select, alias, position }: Extract<Source, { readonly kind: "select" }>,
  scope: Scope,
  { subquery, nextName }: SourceParts,
): From {
  const sqlName = nextName();
  const { sql: query, columns } = subquery(select, scope);
  const items = columns.map(({ type }, at) => {
    const value = outputName(at);
    if (type === "bytea") return sql`iif(${value} IS NULL, NULL, hex(${value}))`;
    // SQLite writes a negative zero without its sign.
    if (type === "float4" || type === "float8")
      return sql`iif(${value} = 0 AND atan2(${value}, -1) < 0, json('-0.0'), ${value})`;
    // Else JSON stands in the list as it is, and the text '5' would come out as the number.
    return isNumber(type) || isOid(type) || type === "bool" ? value : textOf(value);
  });
  const table = tableOf(alias, "", columns, sqlName, position);
  const fields = table.fields.map((field, at) => {
    const item = callSql("json_extract", columnRef(sqlName, "value"), literal(`$[${at}]`));
    return { ...field, sql: field.type === "bytea" ? callSql("unhex", item) : item };
  });
  const row = callSql("json", meteredInput(sql`json_array(${list(items)})`));
  const rows = selectSql({
    outputs: [meteredGroup(aggregateCall("json_group_array", [row]))],
    from: sql`(${unflattened(query)})`,
  });
  const anchor = columnRef(sqlName, "value");
  return single(sql`json_each((${rows}))`, sqlName, {
    ...table,
    fields,
    anchor,
    ordinal: columnRef(sqlName, "key"),
  });
}

/** Numbers stay what they are. */
const textOf = (value: Sql) => sql`iif(typeof(${value}) = 'text', ${value} || '', ${value})`;

/** By their names: what the view reads may have got more columns since. */
function viewSql(
  { outputs }: Exclude<Relation["view"], undefined>,
  { sql: query, columns, keyed }: Query,
): KeyedSelect {
  const places = outputs.map((name) => columns.findIndex((column) => column.name === name));
  const nodeIds = places.flatMap((place, at) =>
    keyed?.nodeIds?.includes(place + 1) ? at + 1 : [],
  );
  const rows = selectSql({
    outputs: places.map((place) => (place < 0 ? NULL : outputName(place))),
    extraOutputs: nodeIds.map((at) => verbatim(`k${(places[at - 1] as number) + 1} AS k${at}`)),
    from: sql`(${keyed?.sql ?? query})`,
  });
  return { sql: rows, nodeIds };
}

function tableOf(
  alias: Alias | null,
  name: string,
  columns: readonly Column[],
  sqlName: string,
  position: number,
): Table {
  const names = alias?.columns ?? [];
  const shown = names.length === 0 ? [] : columns.filter(isNamed);
  if (names.length > shown.length)
    throw new SqlError("42P10", `table has ${shown.length} columns, ${names.length} are named`, {
      position,
    });
  const fields = columns.map((column, at) => ({
    ...columnOf(names[shown.indexOf(column)] ?? column.name, column),
    type: column.type === "unknown" ? ("text" as const) : column.type,
    sql: columnRef(sqlName, `c${at + 1}`),
  }));
  return { name: alias?.name ?? name, fields, anchor: columnRef(sqlName, "c1") };
}

function compileCall(
  source: Extract<Source, { readonly kind: "call" }>,
  scope: Scope,
  parts: SourceParts,
): From {
  const { call, alias, hasOrdinality, position } = source;
  if (call.name === "unnest" && call.arguments.length > 1)
    return compileLists(source, scope, parts);
  const { compiler, nextName } = parts;
  const sqlName = nextName();
  const {
    sql: rows,
    columns,
    ordinality,
    columnName,
  } = givesRows(call.name)
    ? rowsOf(
        call.name,
        call.arguments.map((one) => compiler.compile(one, scope)),
        compiler.castContext,
        position,
      )
    : oneRow(call.name, compiler.value(call, scope));
  const names = alias?.columns ?? [];
  if (names.length > columns.length + Number(hasOrdinality))
    throw new SqlError("42P10", `table "${alias?.name}" has fewer columns than names`, {
      position,
    });
  const fields: Field[] = columns.map(({ type, name, read }, at) => {
    // A function of one column gives it the name of the table.
    const own = columns.length === 1 ? (alias?.name ?? name) : name;
    return { name: names[at] ?? own, type, sql: sql`(${columnRef(sqlName, read)})` };
  });
  const [first] = fields as [Field];
  const hasOwnName = columnName !== undefined && names.length === 0 && first.name !== columnName;
  // In a stored view, `*` returns the column under the alias, which the view's outputs record.
  if (hasOwnName && source.isStored) fields.push({ ...first, name: columnName, isSystem: true });
  else if (hasOwnName) {
    fields[0] = { ...first, name: columnName };
    if (!hasOrdinality) fields.push({ ...first, isSystem: true });
  }
  if (hasOrdinality) {
    const name = names[columns.length] ?? "ordinality";
    fields.push({ name, type: "int8", sql: sql`(${columnRef(sqlName, ordinality)})` });
  }
  const table = {
    name: alias?.name ?? call.name,
    fields,
    anchor: columnRef(sqlName, "value"),
    ordinal: columnRef(sqlName, ordinality),
    isScalar: columns.length === 1 && !hasOrdinality,
    onExpand: hasOwnName ? compiler.castContext.onUnstorableName : undefined,
  };
  return single(rows, sqlName, table);
}

/** `FROM current_schema()`: a function that gives a value gives one row. */
function oneRow(name: string, value: Typed): Rows {
  const { type } = value;
  if (type === "bytea") throw unsupported(`${name} in FROM`);
  const columns = [{ name, type, read: "value" }];
  // The subquery evaluates the call once, and drops its JSON subtype so that it stays one value.
  const item = sql`(SELECT ${textOf(outputName(0))} FROM (SELECT ${value.sql} AS c1 LIMIT -1 OFFSET 0))`;
  return { sql: sql`json_each(json_array(${item}))`, columns, ordinality: "key + 1" };
}

/** `unnest` of several lists, each a column. */
function compileLists(
  { call, alias, hasOrdinality, position }: Extract<Source, { readonly kind: "call" }>,
  scope: Scope,
  parts: SourceParts,
): From {
  if (hasOrdinality) throw unsupported("WITH ORDINALITY of several arrays", position);
  const { compiler } = parts;
  const sqlName = parts.nextName();
  const calls = call.arguments.map((array) =>
    rowsOf(call.name, [compiler.compile(array, scope)], compiler.castContext, position),
  );
  const columns = calls.flatMap((rows) => rows.columns);
  const rows = zipped(calls.map((one) => [one.sql, verbatim("value")]));
  return single(rows, sqlName, tableOf(alias, call.name, columns, sqlName, position));
}

/** SQLite uses no index for the inner side of a RIGHT JOIN, so its operands are swapped. */
const WORDS = {
  inner: "JOIN",
  cross: "JOIN",
  left: "LEFT JOIN",
  right: "LEFT JOIN",
  full: "FULL JOIN",
};

function compileJoin(
  join: Extract<Source, { readonly kind: "join" }>,
  scope: Scope,
  parts: SourceParts,
  isEnclosed: boolean,
): From {
  const before = scope.tables;
  const isSwapped = join.join === "right";
  const sideOf = (isNullable: boolean): SourceParts => ({
    ...parts,
    isNullable: parts.isNullable || isNullable || join.join === "full",
  });
  const left = compileSource(join.left, scope, sideOf(isSwapped), isEnclosed || isSwapped);
  scope.tables = [...before, ...left.tables];
  const right = compileSource(
    join.right,
    scope,
    sideOf(join.join === "left"),
    isEnclosed || !isSwapped,
  );
  if ((join.join === "right" || join.join === "full") && namesAny(right.sql, left.items)) {
    const message = "the combining JOIN type must be INNER or LEFT for a LATERAL reference";
    throw new SqlError("42P10", message, { position: join.position });
  }
  const joined = [...left.tables, ...right.tables];
  const [outer, inner] = isSwapped ? [right, left] : [left, right];
  const items = [...outer.items, ...inner.items];
  scope.tables = joined;
  scope.rowTables = items;
  const { tables, conditions } =
    join.using === null
      ? { tables: joined, conditions: onConditions(join.on, scope, parts) }
      : joinUsing(join, left.tables, right.tables, parts.compiler.castContext);
  scope.rowTables = [];
  if (join.on !== null) {
    // An outer join keeps the rows of its preserved side whether or not they meet the condition.
    const filter = { condition: join.on, tables: joined, compiler: parts.compiler };
    if (join.join === "inner" || join.join === "right") restrict(left, filter);
    if (join.join === "inner" || join.join === "left") restrict(right, filter);
  }
  // An outer join tests ON before WHERE, so its cancellation points belong in ON. The first table
  // has no ON clause; a function, which can be endless, gets one from a join with a single row.
  const isLeft = join.join === "left" || isSwapped;
  const [outerSource, innerSource] = isSwapped ? [join.right, join.left] : [join.left, join.right];
  const on = [...(isEnclosed || isLeft ? inner.watches : []), ...conditions];
  if (isLeft && innerSource.kind !== "join")
    on.push(...leftJoinLookups(inner.items[0] as Table, conditions));
  const outerSql =
    isEnclosed && outerSource.kind === "call"
      ? sql`${outer.sql} JOIN (SELECT 1) ON ${outer.watches[0] as Sql}`
      : outer.sql;
  const innerSql = innerSource.kind === "join" ? sql`(${inner.sql})` : inner.sql;
  const both = sql`${outerSql} ${verbatim(WORDS[join.join])} ${innerSql}`;
  return {
    sql: on.length === 0 ? both : sql`${both} ON ${list(on, " AND ")}`,
    tables: join.alias ? [aliased(tables, join.alias, join.position)] : tables,
    items,
    isWatched: false,
    watches: isLeft ? outer.watches : [...outer.watches, ...inner.watches],
    filters: new Map([...left.filters, ...right.filters]),
  };
}

function onConditions(
  on: Expression | null,
  scope: Scope,
  { compiler }: SourceParts,
): readonly Sql[] {
  if (on === null) return [];
  return scope.within("JOIN conditions", () => watchedConjuncts(on, scope, "JOIN/ON", compiler));
}

function aliased(tables: readonly Table[], alias: Alias, position: number): Table {
  const shown = shownFields(tables);
  if (alias.columns.length > 0) expand(tables);
  const { fields } = tableOf(alias, "", shown, "", position);
  return {
    name: alias.name,
    fields: shown.map((field, at) => ({ ...field, name: (fields[at] as Field).name })),
    anchor: (tables[0] as Table).anchor,
    onExpand: () => expand(tables),
  };
}
