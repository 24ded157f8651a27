import type { Relation } from "../compile/relations.ts";
import { oneNamed } from "../compile/scope.ts";
import type { Name } from "../parser/ast.ts";
import { parseExpression } from "../parser/commands.ts";
import { columnsIn } from "../parser/walk.ts";
import {
  indexKeysOf,
  type TableIndex,
  type UniqueIndex,
  unqualifiedName,
} from "../tables/definition.ts";
import { ACTION_WORDS, defaultText, expressionText, indexDefinition } from "./deparse.ts";
import { ACCESS_METHOD_OIDS, USER_OID } from "./oids.ts";
import type { CatalogSource, TableObject } from "./source.ts";
import type { Row } from "./tables.ts";

/**
 * Returns a table's indexes and constraints as catalog objects.
 * @param oidOf - assigns an OID to each of them
 */
export function objectsOf(
  { table }: Relation,
  tableOid: number,
  oidOf: (name: string) => number,
): readonly TableObject[] {
  if (table === undefined) return [];
  const { primary, unique, indexes, checks, foreign = [] } = table;
  const of = (index: TableIndex, isPrimary: boolean, isUnique: boolean) => {
    const { name } = index;
    return { name, tableOid, table, index, isPrimary, isUnique };
  };
  const keys = [
    ...(primary === null ? [] : [of(primary, true, true)]),
    ...unique.map((one) => of(one, one.isPrimary ?? false, true)),
  ];
  const constraints = new Set(unique.filter((one) => one.isConstraint).map(({ name }) => name));
  return [
    ...[...keys, ...indexes.map((one) => of(one, false, false))].map((object) => ({
      ...object,
      kind: "index" as const,
      oid: oidOf(`index ${object.name}`),
      comment: object.index.comment,
    })),
    ...keys
      .filter(({ isPrimary, name }) => isPrimary || constraints.has(name))
      .map((object) => ({
        ...object,
        kind: "constraint" as const,
        oid: oidOf(`constraint ${table.name} ${object.name}`),
        comment: object.index.constraintComment,
      })),
    ...foreign.map((one) => ({
      kind: "constraint" as const,
      oid: oidOf(`constraint ${table.name} ${one.name}`),
      name: one.name,
      tableOid,
      table,
      isPrimary: false,
      isUnique: false,
      foreign: one,
      comment: one.constraintComment,
    })),
    ...checks.map(({ name, expression, constraintComment: comment }) => ({
      comment,
      kind: "constraint" as const,
      oid: oidOf(`constraint ${table.name} ${name}`),
      name,
      tableOid,
      table,
      isPrimary: false,
      isUnique: false,
      expression,
    })),
  ];
}

export const isIndex = ({ kind }: TableObject) => kind === "index";
const isConstraint = ({ kind }: TableObject) => kind === "constraint";

/** The positions of a constraint's columns. */
function ordinalsOf({ table, index, foreign, expression }: TableObject): readonly number[] {
  if (expression === undefined) return (index ?? foreign)?.columns ?? [];
  const columns = columnsIn(parseExpression(expression)).map(({ path }) =>
    oneNamed(table.columns, path.at(-1) as Name),
  );
  return [...new Set(columns)].flatMap((column) => (column ? [table.columns.indexOf(column)] : []));
}

const attributeNumbers = (object: TableObject) => ordinalsOf(object).map((ordinal) => ordinal + 1);

/** The keys of an index, followed by its included columns: positions, or texts of expressions. */
export const indexValuesOf = (index: TableIndex) => [
  ...indexKeysOf(index).map(({ value }) => value),
  ...(index.included ?? []),
];

/** The index that a foreign key references. */
function referencedIndex({ foreign }: TableObject, objects: readonly TableObject[]) {
  return objects.find(
    ({ kind, table, index }) =>
      kind === "index" &&
      table.name === foreign?.parent &&
      (index === table.primary ? table.keyspace : (index as Partial<UniqueIndex>).keyspace) ===
        foreign.parentKeyspace,
  );
}

export function* indexClasses({ objects, schemas }: CatalogSource): Iterable<Row> {
  for (const { oid, name, index, table } of objects.filter(isIndex))
    yield {
      oid,
      relname: name,
      relnamespace: schemas.get(table.schema ?? "public") as number,
      relowner: USER_OID,
      relam: ACCESS_METHOD_OIDS[index?.method ?? "btree"] as number,
      relkind: "i",
      relpersistence: "p",
      relreplident: "n",
      relnatts: indexValuesOf(index as TableIndex).length,
      relpages: 0,
      relispopulated: true,
      reltuples: -1,
    };
}

export function* indexes({ objects }: CatalogSource): Iterable<Row> {
  for (const object of objects.filter(isIndex)) {
    const index = object.index as TableIndex & Partial<UniqueIndex>;
    const [keys, values] = [indexKeysOf(index), indexValuesOf(index)];
    const zeros = keys.map(() => 0).join(" ");
    const expressions = values.filter((value) => typeof value === "string").map(expressionText);
    yield {
      indexrelid: object.oid,
      indrelid: object.tableOid,
      indnatts: values.length,
      indnkeyatts: keys.length,
      indisunique: object.isUnique,
      indnullsnotdistinct: index.areNullsEqual ?? false,
      indisprimary: object.isPrimary,
      indimmediate: true,
      indisvalid: true,
      indisready: true,
      indislive: true,
      indkey: values.map((value) => (typeof value === "number" ? value + 1 : 0)).join(" "),
      indcollation: zeros,
      indclass: zeros,
      // Bit 0 is DESC, and bit 1 NULLS FIRST.
      indoption: keys
        .map(
          ({ isDescending = false, nulls = isDescending ? "first" : "last" }) =>
            Number(isDescending) + (nulls === "first" ? 2 : 0),
        )
        .join(" "),
      indexprs: expressions.join(", ") || null,
      indpred: index.where === undefined ? null : expressionText(index.where),
    };
  }
}

function typeOfConstraint({ isPrimary, isUnique, foreign }: TableObject) {
  if (foreign !== undefined) return "f";
  return isPrimary ? "p" : isUnique ? "u" : "c";
}

const ACTION_LETTERS = { none: "a", restrict: "r", cascade: "c", null: "n" };

/** The index of a key, or the one that a foreign key references. */
export const supportingIndex = (
  constraint: TableObject,
  objects: readonly TableObject[],
): TableObject | undefined =>
  constraint.foreign
    ? referencedIndex(constraint, objects)
    : objects.find((one) => isIndex(one) && one.index === constraint.index);

export function* constraints({ objects, views, schemas }: CatalogSource): Iterable<Row> {
  for (const object of objects.filter(isConstraint)) {
    const { foreign } = object;
    const parent = views.find(({ view }) => view.name === foreign?.parent);
    const index = supportingIndex(object, objects);
    yield {
      oid: object.oid,
      conname: object.name,
      connamespace: schemas.get(object.table.schema ?? "public") as number,
      contype: typeOfConstraint(object),
      convalidated: true,
      conrelid: object.tableOid,
      conindid: index?.oid ?? 0,
      conislocal: true,
      coninhcount: 0,
      connoinherit: object.expression === undefined,
      conkey: JSON.stringify(attributeNumbers(object)),
      ...(foreign && {
        confrelid: parent?.oid ?? 0,
        confkey: JSON.stringify(foreign.parentColumns.map((ordinal) => ordinal + 1)),
        confupdtype: ACTION_LETTERS[foreign.onUpdate],
        confdeltype: ACTION_LETTERS[foreign.onDelete],
        confmatchtype: "s",
      }),
      conbin: object.expression === undefined ? null : expressionText(object.expression),
    };
  }
}

/** The columns that have a default, each with an OID that is unique in `pg_attrdef`. */
export function* columnDefaults({ views, naming }: CatalogSource) {
  for (const { oid: tableOid, view } of views)
    for (const [at, column] of (view.table?.columns ?? []).entries()) {
      const text = defaultText(column, naming);
      if (text !== null) yield { oid: tableOid + at, tableOid, number: at + 1, column, text };
    }
}

export function* defaults(source: CatalogSource): Iterable<Row> {
  for (const { oid, tableOid, number, text } of columnDefaults(source))
    yield { oid, adrelid: tableOid, adnum: number, adbin: text };
}

const WORDS = { p: "PRIMARY KEY", u: "UNIQUE", c: "CHECK", f: "FOREIGN KEY" };

export function* tableConstraints({ objects, database }: CatalogSource): Iterable<Row> {
  for (const object of objects.filter(isConstraint))
    yield {
      ...names(database, object),
      constraint_type: WORDS[typeOfConstraint(object)],
      is_deferrable: "NO",
      initially_deferred: "NO",
      enforced: "YES",
    };
}

const names = (database: string, { name, table }: TableObject): Row => ({
  constraint_catalog: database,
  constraint_schema: table.schema ?? "public",
  constraint_name: name,
  table_catalog: database,
  table_schema: table.schema ?? "public",
  table_name: unqualifiedName(table),
});

export function* keyColumns({ objects, database }: CatalogSource): Iterable<Row> {
  for (const object of objects.filter((one) => isConstraint(one) && one.expression === undefined))
    for (const [at, ordinal] of attributeNumbers(object).entries())
      yield {
        ...names(database, object),
        column_name: object.table.columns[ordinal - 1]?.name ?? "",
        ordinal_position: at + 1,
        position_in_unique_constraint: object.foreign === undefined ? null : at + 1,
      };
}

/**
 * `constraint_column_usage`: a constraint's columns, or the referenced columns of a foreign key.
 */
export function* usedColumns({ objects, views, database }: CatalogSource): Iterable<Row> {
  for (const object of objects.filter(isConstraint)) {
    const { foreign } = object;
    const table =
      foreign === undefined
        ? object.table
        : views.find(({ view }) => view.name === foreign.parent)?.view.table;
    const ordinals = foreign?.parentColumns ?? ordinalsOf(object);
    for (const ordinal of ordinals)
      yield {
        ...names(database, object),
        table_schema: table?.schema ?? "public",
        table_name: table === undefined ? "" : unqualifiedName(table),
        column_name: table?.columns[ordinal]?.name ?? "",
      };
  }
}

export function* references({ objects, database }: CatalogSource): Iterable<Row> {
  for (const object of objects.filter(isConstraint)) {
    const { foreign } = object;
    if (foreign === undefined) continue;
    const target = referencedIndex(object, objects);
    yield {
      ...names(database, object),
      unique_constraint_catalog: database,
      unique_constraint_schema: target?.table.schema ?? "public",
      unique_constraint_name: target?.name ?? null,
      match_option: "NONE",
      update_rule: ACTION_WORDS[foreign.onUpdate],
      delete_rule: ACTION_WORDS[foreign.onDelete],
    };
  }
}

export const checks = ({ objects, database }: CatalogSource): readonly Row[] =>
  objects.flatMap((object) =>
    object.expression === undefined
      ? []
      : [{ ...names(database, object), check_clause: `(${expressionText(object.expression)})` }],
  );

export const indexDefinitions = ({ objects }: CatalogSource): readonly Row[] =>
  objects.filter(isIndex).map((object) => ({
    schemaname: object.table.schema ?? "public",
    tablename: unqualifiedName(object.table),
    indexname: object.name,
    indexdef: indexDefinition(object, object.index as TableIndex),
  }));
