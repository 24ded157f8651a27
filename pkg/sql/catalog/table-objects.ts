import type { Relation } from "../compile/relations.js";
import {
  type ForeignKey,
  qualifiedPath,
  sequenceName,
  type TableColumn,
  type TableDefinition,
  type TableIndex,
  unqualifiedName,
} from "../tables/definition.js";
import { typeInfo } from "../types/types.js";
import { quoteName } from "./search-path.js";
import type { CatalogSource, TableObject } from "./source.js";
import type { Row } from "./tables.js";

const BTREE = 403;
/** The OID of `pg_class`. */
const PG_CLASS_OID = 1259;

/**
 * Returns a table's indexes, constraints and sequences as catalog objects.
 * @param oidOf - assigns an OID to each of them
 */
export function objectsOf(
  { table }: Relation,
  tableOid: number,
  oidOf: (name: string) => number,
): readonly TableObject[] {
  if (table === undefined) return [];
  const { primary, unique, indexes, checks, foreign = [], columns } = table;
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
    })),
    ...keys
      .filter(({ isPrimary, name }) => isPrimary || constraints.has(name))
      .map((object) => ({
        ...object,
        kind: "constraint" as const,
        oid: oidOf(`constraint ${table.name} ${object.name}`),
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
    })),
    ...columns.flatMap((column, ordinal) => {
      if (column.sequence === undefined) return [];
      const name = sequenceName(table, column);
      const oid = oidOf(`sequence ${name}`);
      const rest = { tableOid, table, isPrimary: false, isUnique: false, column: ordinal };
      return [{ kind: "sequence" as const, oid, name, ...rest }];
    }),
    ...checks.map(({ name, expression }) => ({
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

const displayName = (table: TableDefinition) =>
  qualifiedPath(table)
    .slice(table.schema === undefined ? 1 : 0)
    .map(({ text }) => quoteName(text))
    .join(".");

const columnList = ({ table, index, foreign }: TableObject) =>
  ((index ?? foreign)?.columns ?? [])
    .map((ordinal) => quoteName(table.columns[ordinal]?.name ?? ""))
    .join(", ");

const ACTIONS = { none: "", cascade: " CASCADE", null: " SET NULL" };

function foreignKeyDefinition(
  object: TableObject,
  foreign: ForeignKey,
  parent: TableDefinition,
): string {
  const columns = foreign.parentColumns.map((ordinal) =>
    quoteName(parent.columns[ordinal]?.name ?? ""),
  );
  const on = (what: string, action: ForeignKey["onDelete"]) =>
    action === "none" ? "" : ` ON ${what}${ACTIONS[action]}`;
  const actions = on("UPDATE", foreign.onUpdate) + on("DELETE", foreign.onDelete);
  return `FOREIGN KEY (${columnList(object)}) REFERENCES ${displayName(parent)}(${columns.join(", ")})${actions}`;
}

const inParentheses = (text: string) => (/^\(.*\)$/s.test(text) ? text : `(${text})`);

/**
 * The CREATE INDEX statement of an index, or the definition of a constraint.
 * @param column - from 1, to return only that column's name
 */
export function objectDefinition(
  object: TableObject,
  tableNamed: (name: string) => TableDefinition,
  column = 0,
): string | undefined {
  if (object.kind === "sequence") return undefined;
  if (column > 0) return columnList(object).split(", ")[column - 1];
  const { foreign } = object;
  if (foreign !== undefined)
    return foreignKeyDefinition(object, foreign, tableNamed(foreign.parent));
  if (object.expression !== undefined) return `CHECK ((${object.expression}))`;
  if (object.kind === "constraint")
    return `${object.isPrimary ? "PRIMARY KEY" : "UNIQUE"} (${columnList(object)})`;
  const unique = object.isUnique ? "UNIQUE " : "";
  const { name, table, index } = object;
  const on = `${quoteName(table.schema ?? "public")}.${quoteName(unqualifiedName(table))}`;
  const where = index?.where === undefined ? "" : ` WHERE ${inParentheses(index.where)}`;
  return `CREATE ${unique}INDEX ${quoteName(name)} ON ${on} USING btree (${columnList(object)})${where}`;
}

export const isIndex = ({ kind }: TableObject) => kind === "index";
const isConstraint = ({ kind }: TableObject) => kind === "constraint";
const attributeNumbers = ({ index, foreign }: TableObject) =>
  ((index ?? foreign)?.columns ?? []).map((ordinal) => ordinal + 1);

const isSequence = ({ kind }: TableObject) => kind === "sequence";

export function* objectClasses({ objects, schemas }: CatalogSource): Iterable<Row> {
  const schemaOf = ({ table }: TableObject) => schemas.get(table.schema ?? "public") as number;
  for (const object of objects.filter(isSequence))
    yield {
      oid: object.oid,
      relname: object.name,
      relnamespace: schemaOf(object),
      relowner: 10,
      relkind: "S",
      relpersistence: "p",
      relreplident: "n",
      relnatts: 3,
      relispopulated: true,
      relpages: 1,
      reltuples: 1,
    };
  for (const { oid, name, index, table } of objects.filter(isIndex))
    yield {
      oid,
      relname: name,
      relnamespace: schemas.get(table.schema ?? "public") as number,
      relowner: 10,
      relam: BTREE,
      relkind: "i",
      relpersistence: "p",
      relreplident: "n",
      relnatts: index?.columns.length ?? 0,
      relispopulated: true,
      reltuples: -1,
    };
}

export function* indexes({ objects }: CatalogSource): Iterable<Row> {
  for (const object of objects.filter(isIndex)) {
    const ordinals = attributeNumbers(object);
    const zeros = ordinals.map(() => 0).join(" ");
    yield {
      indexrelid: object.oid,
      indrelid: object.tableOid,
      indnatts: ordinals.length,
      indnkeyatts: ordinals.length,
      indisunique: object.isUnique,
      indisprimary: object.isPrimary,
      indimmediate: true,
      indisvalid: true,
      indisready: true,
      indislive: true,
      indkey: ordinals.join(" "),
      indcollation: zeros,
      indclass: zeros,
      indoption: zeros,
      indpred: object.index?.where === undefined ? null : inParentheses(object.index.where),
    };
  }
}

function typeOfConstraint({ isPrimary, isUnique, foreign }: TableObject) {
  if (foreign !== undefined) return "f";
  return isPrimary ? "p" : isUnique ? "u" : "c";
}

const ACTION_LETTERS = { none: "a", cascade: "c", null: "n" };

export function* constraints({ objects, views, schemas }: CatalogSource): Iterable<Row> {
  for (const object of objects.filter(isConstraint)) {
    const { foreign } = object;
    const parent = views.find(({ view }) => view.name === foreign?.parent);
    const index = objects.find((one) => isIndex(one) && one.index === object.index);
    yield {
      oid: object.oid,
      conname: object.name,
      connamespace: schemas.get(object.table.schema ?? "public") as number,
      contype: typeOfConstraint(object),
      convalidated: true,
      conrelid: object.tableOid,
      conindid: object.index === undefined ? 0 : (index?.oid ?? 0),
      conislocal: true,
      connoinherit: object.isUnique,
      conkey: object.expression === undefined ? JSON.stringify(attributeNumbers(object)) : null,
      ...(foreign && {
        confrelid: parent?.oid ?? 0,
        confkey: JSON.stringify(foreign.parentColumns.map((ordinal) => ordinal + 1)),
        confupdtype: ACTION_LETTERS[foreign.onUpdate],
        confdeltype: ACTION_LETTERS[foreign.onDelete],
        confmatchtype: "s",
      }),
      conbin: object.expression ?? null,
    };
  }
}

export function* defaults({ views }: CatalogSource): Iterable<Row> {
  for (const { oid, view } of views)
    for (const [at, column] of (view.table?.columns ?? []).entries())
      if (defaultOf(view.table as TableDefinition, column) !== null) {
        const adbin = defaultOf(view.table as TableDefinition, column);
        yield { oid: oid + at, adrelid: oid, adnum: at + 1, adbin };
      }
}

/** A column's default as PostgreSQL displays it. Identity columns have none. */
export function defaultOf(table: TableDefinition, column: TableColumn): string | null {
  const isSerial = column.sequence !== undefined && column.isAlways === undefined;
  if (isSerial) return `nextval('${sequenceName(table, column)}'::regclass)`;
  const { type, default: text } = column;
  if (text === null || /^null$/i.test(text)) return null;
  const [, literal] = /^'((?:[^']|'')*)'$/.exec(text) ?? [];
  if (literal === undefined) return text;
  const isPlain = (type === "int4" || type === "bool") && !literal.startsWith("-");
  return isPlain ? literal : `${text}::${type === "bpchar" ? type : typeInfo(type).displayName}`;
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
  for (const object of objects.filter(isConstraint))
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
    const ordinals = foreign?.parentColumns ?? object.index?.columns ?? [];
    for (const ordinal of ordinals)
      yield {
        ...names(database, object),
        table_schema: table?.schema ?? "public",
        table_name: table === undefined ? "" : unqualifiedName(table),
        column_name: table?.columns[ordinal]?.name ?? "",
      };
  }
}

const ACTION_WORDS = { none: "NO ACTION", cascade: "CASCADE", null: "SET NULL" };

export function* references({ objects, database }: CatalogSource): Iterable<Row> {
  for (const object of objects.filter(isConstraint)) {
    const { foreign } = object;
    if (foreign === undefined) continue;
    const isTarget = ({ table, index, isPrimary }: TableObject) =>
      table.name === foreign.parent &&
      index !== undefined &&
      ("keyspace" in index ? index.keyspace : isPrimary && table.keyspace) ===
        foreign.parentKeyspace;
    const target = objects.find(isTarget);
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
      : [{ ...names(database, object), check_clause: `(${object.expression})` }],
  );

const LARGEST = { int2: 32_767, int4: 2_147_483_647 } as const;

/** The sequences of serial and identity columns. All start at 1 and increment by 1. */
export const sequences = ({ objects }: CatalogSource) =>
  objects.filter(isSequence).map((object) => {
    const { type } = object.table.columns[object.column as number] as TableColumn;
    const last = type === "int2" || type === "int4" ? BigInt(LARGEST[type]) : 2n ** 63n - 1n;
    return { part: object, type, last };
  });

export const sequenceRows = (source: CatalogSource): readonly Row[] =>
  sequences(source).map(({ part: object, type, last }) => ({
    seqrelid: object.oid,
    seqtypid: typeInfo(type).oid,
    seqstart: 1,
    seqincrement: 1,
    seqmin: 1,
    seqmax: last,
    seqcache: 1,
  }));

/** `pg_depend`: each sequence depends on the column that owns it. */
export const dependencies = ({ objects }: CatalogSource): readonly Row[] =>
  objects.filter(isSequence).map(({ oid, tableOid, column, table }) => ({
    classid: PG_CLASS_OID,
    objid: oid,
    objsubid: 0,
    refclassid: PG_CLASS_OID,
    refobjid: tableOid,
    refobjsubid: (column as number) + 1,
    deptype: table.columns[column as number]?.isAlways === undefined ? "a" : "i",
  }));

export const indexDefinitions = ({ objects }: CatalogSource): readonly Row[] =>
  objects.filter(isIndex).map((object) => ({
    schemaname: object.table.schema ?? "public",
    tablename: unqualifiedName(object.table),
    indexname: object.name,
    indexdef: objectDefinition(object, () => object.table) ?? null,
  }));
