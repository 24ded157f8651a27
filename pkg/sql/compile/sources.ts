import type { Filter } from "../access/key-predicates.js";
import type { AccessRecorder } from "../access/statement-access.js";
import { SqlError, unsupported } from "../errors.js";
import type { Alias, Expression, Name, Select, Source } from "../parser/ast.js";
import { unqualifiedName } from "../tables/definition.js";
import { isNumber, isOid } from "../types/types.js";
import { type KeyedSelect, withKeyEquality, withNodeKeys } from "./adjacency.js";
import type { ExpressionCompiler, Query } from "./expressions.js";
import { meteredArray, meteredGroup, meteredInput } from "./metering.js";
import type { Relation, Relations } from "./relations.js";
import { type Field, oneNamed, type Scope, type Table } from "./scope.js";
import { givesRows, type Rows, rowsOf } from "./table-functions.js";
import { type Column, columnOf, type Typed } from "./typed.js";
import { evaluatedOnce, isVolatile, unflattened } from "./volatile.js";
import { unpropagated, watchedConjuncts, watchOf } from "./watch.js";

/** Part of a FROM clause in SQLite, and what can be named in it. */
export interface From {
  readonly sql: string;
  readonly tables: readonly Table[];
  /** It is a single relation that has its own cancellation point. */
  readonly isWatched: boolean;
  /** The cancellation points that must lead the WHERE clause, unless `isWatched` is set. */
  readonly watches: readonly string[];
  /** For each stored table, the conditions that restrict its rows. */
  readonly filters: readonly Filter[][];
}

const single = (sql: string, table: Table): From => ({
  sql,
  tables: [table],
  isWatched: false,
  watches: [watchOf(table)],
  filters: [],
});

/** Records that only the rows of `from` that meet the condition contribute to the result. */
export function restrict(from: From, filter: Filter): void {
  for (const filters of from.filters) filters.push(filter);
}

/** A select that a WITH names. */
export interface KnownQuery extends KeyedSelect {
  readonly columns: readonly Column[];
}

export interface SourceParts {
  readonly compiler: ExpressionCompiler;
  readonly relations: Relations;
  readonly recorder: AccessRecorder;
  readonly named: ReadonlyMap<string, KnownQuery>;
  readonly subquery: (select: Select, outer: Scope | undefined) => Query;
  /** Of a view, where the names of the statement around it mean nothing. */
  readonly view: (select: Select) => Query;
  /** A name that nothing else has in the statement. */
  readonly nextName: () => string;
}

/** Says a FROM clause in SQLite. The scope gets the tables one after the other, for functions. */
export function compileFrom(sources: readonly Source[], scope: Scope, parts: SourceParts): From {
  let all: From = { sql: "", tables: [], isWatched: true, watches: [], filters: [] };
  for (const source of sources) {
    const next = compileSource(source, scope, parts, false);
    const isOuter = source.kind === "join" && hasOuterRight(source);
    const sql = isOuter && all.sql !== "" ? `(${next.sql})` : next.sql;
    all = {
      sql: all.sql === "" ? sql : `${all.sql}, ${sql}`,
      tables: [...all.tables, ...next.tables],
      isWatched: all.sql === "" && next.isWatched,
      watches: [...all.watches, ...next.watches],
      filters: [...all.filters, ...next.filters],
    };
    scope.tables = all.tables;
  }
  scope.rowTables = all.tables;
  const names = all.tables.map(({ name }) => name);
  const twice = names.find((name, at) => name !== "" && names.indexOf(name) !== at);
  if (twice !== undefined)
    throw new SqlError("42712", `table name "${twice}" specified more than once`);
  return all;
}

/**
 * SQLite would look at all rows of a view again for each row of another one, unless a key finds them. What it reads
 * as a whole it gives an index; the limit makes it do so.
 */
export function readOnce(from: string, tables: readonly Table[], where: string): string {
  let sql = from;
  for (const { keys, fields } of tables.slice(1)) {
    const alias = fields[0]?.sql.split(".")[0];
    if (keys === undefined || alias === undefined) continue;
    const key = `${alias}\\.c(?:${keys.join("|")})\\b`;
    const isFound = keys.length > 0 && new RegExp(`${key} = |= ${key}`).test(`${from} ${where}`);
    if (!isFound) sql = sql.replace(new RegExp(`\\) AS ${alias}\\b`), ` LIMIT -1) AS ${alias}`);
  }
  return sql;
}

const hasOuterRight = (source: Source): boolean =>
  source.kind === "join" &&
  (source.join === "right" || source.join === "full" || hasOuterRight(source.left));

/** @param isEnclosed - SQLite may finish this join before it evaluates the WHERE clause */
function compileSource(
  source: Source,
  scope: Scope,
  parts: SourceParts,
  isEnclosed: boolean,
): From {
  if (source.kind === "join")
    return compileJoin(source, scope, parts, isEnclosed || hasOuterRight(source));
  if (source.kind === "call") return compileCall(source, scope, parts);
  if (source.kind === "beside") return compileBeside(source, scope, parts);
  const alias = parts.nextName();
  if (source.kind === "select") {
    if (source.isLateral) return compileLateral(source, scope, parts);
    const query = parts.subquery(source.select, scope.outer);
    const { sql, nodeIds }: KeyedSelect = query.keyed ?? query;
    const table = tableOf(source.alias, "", query.columns, alias, source.position);
    return single(`(${unflattened(sql)}) AS ${alias}`, withNodeKeys(table, alias, nodeIds));
  }
  const name = source.path.at(-1) as Name;
  const known = source.path.length === 1 ? parts.named.get(name.text) : undefined;
  if (known !== undefined) {
    const table = tableOf(source.alias, name.text, known.columns, alias, source.position);
    return single(`${known.sql} AS ${alias}`, withNodeKeys(table, alias, known.nodeIds));
  }
  const relation = parts.relations.find(source.path, source.position);
  parts.recorder.read(relation);
  if (relation.view !== undefined) {
    const table = tableOf(
      source.alias,
      unqualifiedName(relation),
      relation.columns,
      alias,
      source.position,
    );
    const { sql, nodeIds } = viewSql(relation.view, parts.view(relation.view.select));
    return single(`(${unflattened(sql)}) AS ${alias}`, withNodeKeys(table, alias, nodeIds));
  }
  const { keys, isWatched, columns, sql } = relation;
  const own = tableOf(source.alias, unqualifiedName(relation), columns, alias, source.position);
  const keyed = withNodeKeys(own, alias, relation.nodeIds);
  const fields = [...keyed.fields, ...systemFields(relation, alias)];
  const table = { ...own, fields, keys, primary: relation.table?.primary?.columns };
  const filters = relation.table ? [parts.recorder.occurrence(relation.table, table)] : [];
  return { ...single(`(${sql}) AS ${alias}`, table), isWatched, filters };
}

function systemFields({ oid, xmax, columns }: Relation, alias: string): readonly Field[] {
  const fields: Field[] = [];
  if (oid !== undefined)
    fields.push({ name: "tableoid", type: "oid", sql: `${oid}`, isSystem: true });
  if (xmax !== undefined)
    fields.push({ name: "xmax", type: "int8", sql: `${alias}.c${xmax + 1}`, isSystem: true });
  return fields.filter(({ name }) => !columns.some((column) => column.name === name));
}

/**
 * SQLite's subqueries in FROM cannot name the tables beside them, but arguments of its functions can: for each row of
 * those this one's rows are made as one list, which a function takes apart.
 */
function compileLateral(
  { select, alias, position }: Extract<Source, { readonly kind: "select" }>,
  scope: Scope,
  { subquery, nextName }: SourceParts,
): From {
  const sqlName = nextName();
  const { sql, columns } = subquery(select, scope);
  const items = columns.map(({ type }, at) => {
    const value = `c${at + 1}`;
    if (type === "bytea") return `iif(${value} IS NULL, NULL, hex(${value}))`;
    // Else JSON stands in the list as it is, and the text '5' would come out as the number.
    return isNumber(type) || isOid(type) || type === "bool" ? value : textOf(value);
  });
  const table = tableOf(alias, "", columns, sqlName, position);
  const fields = table.fields.map((field, at) => {
    const item = `json_extract(${sqlName}.value, '$[${at}]')`;
    return { ...field, sql: field.type === "bytea" ? `unhex(${item})` : item };
  });
  const row = meteredInput(`json_array(${items.join(", ")})`);
  const list = `(SELECT ${meteredGroup(`json_group_array(json(${row}))`)} FROM (${unflattened(sql)}))`;
  const rows = `json_each(${list}) AS ${sqlName}`;
  return single(rows, { ...table, fields, anchor: `${sqlName}.value` });
}

/** Numbers stay what they are. */
const textOf = (value: string) => `iif(typeof(${value}) = 'text', ${value} || '', ${value})`;

/** By their names: what the view reads may have got more columns since. */
function viewSql(
  { outputs }: Exclude<Relation["view"], undefined>,
  { sql, columns, keyed }: Query,
): KeyedSelect {
  const nodeIds: number[] = [];
  const list = outputs.map((name, at) => {
    const place = columns.findIndex((column) => column.name === name);
    const column = `${place < 0 ? "NULL" : `c${place + 1}`} AS c${at + 1}`;
    if (!keyed?.nodeIds?.includes(place + 1)) return column;
    nodeIds.push(at + 1);
    return `${column}, k${place + 1} AS k${at + 1}`;
  });
  return { sql: `SELECT ${list.join(", ")} FROM (${keyed?.sql ?? sql})`, nodeIds };
}

function tableOf(
  alias: Alias | null,
  name: string,
  columns: readonly Column[],
  sqlName: string,
  position: number,
): Table {
  const names = alias?.columns ?? [];
  if (names.length > columns.length)
    throw new SqlError("42P10", `table has ${columns.length} columns, ${names.length} are named`, {
      position,
    });
  const fields = columns.map((column, at) => ({
    ...columnOf(names[at] ?? column.name, column),
    type: column.type === "unknown" ? ("text" as const) : column.type,
    sql: `${sqlName}.c${at + 1}`,
  }));
  return { name: alias?.name ?? name, fields, anchor: `${sqlName}.c1` };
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
  const { sql, columns, ordinality } = givesRows(call.name)
    ? rowsOf(
        call.name,
        call.arguments.map((one) => compiler.compile(one, scope)),
        compiler.castContext,
        position,
      )
    : oneRow(call.name, compiler.value(call, scope));
  const names = alias?.columns ?? [];
  const fields: Field[] = columns.map(({ type, name, read }, at) => {
    // A function of one column gives it the name of the table.
    const own = columns.length === 1 ? (alias?.name ?? name) : name;
    return { name: names[at] ?? own, type, sql: `(${sqlName}.${read})` };
  });
  if (hasOrdinality) {
    const name = names[columns.length] ?? "ordinality";
    fields.push({ name, type: "int8", sql: `(${sqlName}.${ordinality})` });
  }
  const table = { name: alias?.name ?? call.name, fields, anchor: `${sqlName}.value` };
  return single(`${sql} AS ${sqlName}`, table);
}

/** `FROM current_schema()`: a function that gives a value gives one row. */
function oneRow(name: string, value: Typed): Rows {
  const { sql, type } = value;
  if (type === "bytea") throw unsupported(`${name} in FROM`);
  // Else a list would be taken apart.
  const columns = [{ name, type, read: "value" }];
  const { from, column } = evaluatedOnce(value);
  const item = isVolatile(sql) ? `(SELECT ${textOf(column.sql)} FROM ${from})` : textOf(sql);
  return { sql: `json_each(json_array(${item}))`, columns, ordinality: "1" };
}

/** `unnest` of several lists, each a column. */
function compileLists(
  { call, alias, hasOrdinality, position }: Extract<Source, { readonly kind: "call" }>,
  scope: Scope,
  parts: SourceParts,
): From {
  if (hasOrdinality) throw unsupported("WITH ORDINALITY of several lists", position);
  const calls = call.arguments.map((list) => ({ ...call, arguments: [list] }));
  const name = alias?.name ?? call.name;
  const from = compileBeside({ kind: "beside", calls, name, position }, scope, parts);
  const tables = from.tables.map((table) => ({
    ...table,
    fields: table.fields.map((field, at) => ({
      ...field,
      name: alias?.columns[at] ?? call.name,
    })),
  }));
  return { ...from, tables };
}

/** Rows of several functions side by side, the shorter ones filled up with null. */
function compileBeside(
  { calls, name }: Extract<Source, { readonly kind: "beside" }>,
  scope: Scope,
  { compiler, nextName }: SourceParts,
): From {
  const sqlName = nextName();
  const lists = calls.map((call) => {
    const given = call.arguments.map((one) => compiler.compile(one, scope));
    const { sql, columns } = rowsOf(call.name, given, compiler.castContext, call.position);
    const [column, ...others] = columns;
    if (column === undefined || others.length > 0 || column.type === "bytea")
      throw unsupported(`${call.name} beside another function`, call.position);
    const list = `(SELECT ${meteredArray(column.read)} FROM ${sql})`;
    return { list, type: column.type };
  });
  const fields = lists.map(({ type }, at) => ({
    name: `${at + 1}`,
    type,
    sql: `${sqlName}.c${at + 1}`,
  }));
  const sql = `_beside(json_array(${lists.map(({ list }) => `json(${list})`).join(", ")}))`;
  return single(`${sql} AS ${sqlName}`, { name, fields, anchor: `${sqlName}.c1` });
}

const WORDS = {
  inner: "JOIN",
  cross: "JOIN",
  left: "LEFT JOIN",
  right: "RIGHT JOIN",
  full: "FULL JOIN",
};

function compileJoin(
  join: Extract<Source, { readonly kind: "join" }>,
  scope: Scope,
  parts: SourceParts,
  isEnclosed: boolean,
): From {
  const before = scope.tables;
  const left = compileSource(join.left, scope, parts, isEnclosed);
  scope.tables = [...before, ...left.tables];
  const right = compileSource(join.right, scope, parts, true);
  const joined = [...left.tables, ...right.tables];
  scope.tables = [...before, ...joined];
  scope.rowTables = joined;
  const { tables, conditions } =
    join.using === null
      ? { tables: joined, conditions: onConditions(join.on, scope, parts) }
      : joinUsing(join, left, right);
  scope.rowTables = [];
  if (join.on !== null) {
    // An outer join keeps the rows of its preserved side whether or not they meet the condition.
    const filter = { condition: join.on, tables: scope.tables, compiler: parts.compiler };
    if (join.join === "inner" || join.join === "right") restrict(left, filter);
    if (join.join === "inner" || join.join === "left") restrict(right, filter);
  }
  // An outer join tests ON before WHERE, so its cancellation points belong in ON. The first table
  // has no ON clause; a function, which can be endless, gets one from a join with a single row.
  const on = [...(isEnclosed || join.join === "left" ? right.watches : []), ...conditions];
  const first =
    isEnclosed && join.left.kind === "call" ? ` JOIN (SELECT 1) ON ${left.watches[0]}` : "";
  const rightSql = join.right.kind === "join" ? `(${right.sql})` : right.sql;
  const sql = `${left.sql}${first} ${WORDS[join.join]} ${rightSql}`;
  return {
    sql: on.length === 0 ? sql : `${sql} ON ${on.join(" AND ")}`,
    tables,
    isWatched: false,
    watches: join.join === "left" ? left.watches : [...left.watches, ...right.watches],
    filters: [...left.filters, ...right.filters],
  };
}

function onConditions(
  on: Expression | null,
  scope: Scope,
  { compiler }: SourceParts,
): readonly string[] {
  if (on === null) return [];
  const uses = scope.uses.length;
  const place = scope.place;
  scope.place = "JOIN conditions";
  const conditions = watchedConjuncts(on, scope, "JOIN/ON", compiler);
  scope.place = place;
  scope.uses.length = uses;
  return conditions;
}

/** Columns that both sides have are shown once. */
function joinUsing(
  { using, join, position }: Extract<Source, { readonly kind: "join" }>,
  left: From,
  right: From,
): { readonly tables: readonly Table[]; readonly conditions: readonly string[] } {
  const shown = (from: From) =>
    from.tables.flatMap(({ fields }) =>
      fields.filter(({ isHidden, isSystem }) => !isHidden && !isSystem),
    );
  const [ours, theirs] = [shown(left), shown(right)];
  const names: readonly Name[] =
    using === "natural"
      ? ours
          .filter(({ name }) => theirs.some((one) => one.name === name))
          .map((one) => ({ text: one.name }))
      : (using ?? []);
  if (join === "full" && names.length > 0)
    throw unsupported("FULL JOIN with USING", position, "use ON, and coalesce");
  const pairs = names.map((name) => {
    const [a, b] = [oneNamed(ours, name), oneNamed(theirs, name)];
    if (a !== undefined && b !== undefined) return [a, b] as const;
    const message = `column "${name.text}" specified in USING clause does not exist in both tables`;
    throw new SqlError("42703", message, { position });
  });
  const hidden = new Set(pairs.map(([a, b]) => (join === "right" ? a : b)));
  const tables = [...left.tables, ...right.tables].map(({ fields, ...table }) => ({
    ...table,
    fields: fields.map((field) => (hidden.has(field) ? { ...field, isHidden: true } : field)),
  }));
  const equalities = pairs.map(([a, b]) => withKeyEquality(`${a.sql} = ${b.sql}`, a, b));
  return { tables, conditions: equalities.map(unpropagated) };
}
