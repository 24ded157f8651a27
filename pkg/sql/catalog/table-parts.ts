import type { Relation } from "../compile/relations.js";
import {
  type ForeignKey,
  pathOf,
  sequenceName,
  type TableColumn,
  type TableDefinition,
  type TableIndex,
  titleOf,
} from "../tables/definition.js";
import { factsOf } from "../types/types.js";
import { quoteName } from "./search-path.js";
import type { CatalogSource, TablePart } from "./source.js";
import type { Row } from "./tables.js";

const BTREE = 403;
/** The OID of `pg_class`. */
const CLASSES = 1259;

/** @param oidOf - assigns an OID to each index, constraint and sequence */
export function partsOf(
  { table }: Relation,
  tableOid: number,
  oidOf: (name: string) => number,
): readonly TablePart[] {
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
    ...[...keys, ...indexes.map((one) => of(one, false, false))].map((part) => ({
      ...part,
      kind: "index" as const,
      oid: oidOf(`index ${part.name}`),
    })),
    ...keys
      .filter(({ isPrimary, name }) => isPrimary || constraints.has(name))
      .map((part) => ({
        ...part,
        kind: "constraint" as const,
        oid: oidOf(`constraint ${table.name} ${part.name}`),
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
    ...columns.flatMap((column, place) => {
      if (column.sequence === undefined) return [];
      const name = sequenceName(table, column);
      const oid = oidOf(`sequence ${name}`);
      const rest = { tableOid, table, isPrimary: false, isUnique: false, column: place };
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

const shown = (table: TableDefinition) =>
  pathOf(table)
    .slice(table.schema === undefined ? 1 : 0)
    .map(({ text }) => quoteName(text))
    .join(".");

const columnList = ({ table, index, foreign }: TablePart) =>
  ((index ?? foreign)?.columns ?? [])
    .map((place) => quoteName(table.columns[place]?.name ?? ""))
    .join(", ");

const ACTIONS = { none: "", cascade: " CASCADE", null: " SET NULL" };

function foreignText(part: TablePart, foreign: ForeignKey, parent: TableDefinition): string {
  const columns = foreign.parentColumns.map((place) =>
    quoteName(parent.columns[place]?.name ?? ""),
  );
  const on = (what: string, action: ForeignKey["onDelete"]) =>
    action === "none" ? "" : ` ON ${what}${ACTIONS[action]}`;
  const actions = on("UPDATE", foreign.onUpdate) + on("DELETE", foreign.onDelete);
  return `FOREIGN KEY (${columnList(part)}) REFERENCES ${shown(parent)}(${columns.join(", ")})${actions}`;
}

const inParentheses = (text: string) => (/^\(.*\)$/s.test(text) ? text : `(${text})`);

/**
 * The CREATE INDEX statement of an index, or the definition of a constraint.
 * @param column - from 1, to return only that column's name
 */
export function partText(
  part: TablePart,
  tableNamed: (name: string) => TableDefinition,
  column = 0,
): string | undefined {
  if (part.kind === "sequence") return undefined;
  if (column > 0) return columnList(part).split(", ")[column - 1];
  const { foreign } = part;
  if (foreign !== undefined) return foreignText(part, foreign, tableNamed(foreign.parent));
  if (part.expression !== undefined) return `CHECK ((${part.expression}))`;
  if (part.kind === "constraint")
    return `${part.isPrimary ? "PRIMARY KEY" : "UNIQUE"} (${columnList(part)})`;
  const unique = part.isUnique ? "UNIQUE " : "";
  const { name, table, index } = part;
  const on = `${quoteName(table.schema ?? "public")}.${quoteName(titleOf(table))}`;
  const where = index?.where === undefined ? "" : ` WHERE ${inParentheses(index.where)}`;
  return `CREATE ${unique}INDEX ${quoteName(name)} ON ${on} USING btree (${columnList(part)})${where}`;
}

export const isIndex = ({ kind }: TablePart) => kind === "index";
const isConstraint = ({ kind }: TablePart) => kind === "constraint";
const placesOf = ({ index, foreign }: TablePart) =>
  ((index ?? foreign)?.columns ?? []).map((place) => place + 1);

const isSequence = ({ kind }: TablePart) => kind === "sequence";

export function* partClasses({ parts, schemas }: CatalogSource): Iterable<Row> {
  const schemaOf = ({ table }: TablePart) => schemas.get(table.schema ?? "public") as number;
  for (const part of parts.filter(isSequence))
    yield {
      oid: part.oid,
      relname: part.name,
      relnamespace: schemaOf(part),
      relowner: 10,
      relkind: "S",
      relpersistence: "p",
      relreplident: "n",
      relnatts: 3,
      relispopulated: true,
      relpages: 1,
      reltuples: 1,
    };
  for (const { oid, name, index, table } of parts.filter(isIndex))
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

export function* indexes({ parts }: CatalogSource): Iterable<Row> {
  for (const part of parts.filter(isIndex)) {
    const places = placesOf(part);
    const zeros = places.map(() => 0).join(" ");
    yield {
      indexrelid: part.oid,
      indrelid: part.tableOid,
      indnatts: places.length,
      indnkeyatts: places.length,
      indisunique: part.isUnique,
      indisprimary: part.isPrimary,
      indimmediate: true,
      indisvalid: true,
      indisready: true,
      indislive: true,
      indkey: places.join(" "),
      indcollation: zeros,
      indclass: zeros,
      indoption: zeros,
      indpred: part.index?.where === undefined ? null : inParentheses(part.index.where),
    };
  }
}

function typeOfConstraint({ isPrimary, isUnique, foreign }: TablePart) {
  if (foreign !== undefined) return "f";
  return isPrimary ? "p" : isUnique ? "u" : "c";
}

const ACTION_LETTERS = { none: "a", cascade: "c", null: "n" };

export function* constraints({ parts, views, schemas }: CatalogSource): Iterable<Row> {
  for (const part of parts.filter(isConstraint)) {
    const { foreign } = part;
    const parent = views.find(({ view }) => view.name === foreign?.parent);
    const index = parts.find((one) => isIndex(one) && one.index === part.index);
    yield {
      oid: part.oid,
      conname: part.name,
      connamespace: schemas.get(part.table.schema ?? "public") as number,
      contype: typeOfConstraint(part),
      convalidated: true,
      conrelid: part.tableOid,
      conindid: part.index === undefined ? 0 : (index?.oid ?? 0),
      conislocal: true,
      connoinherit: part.isUnique,
      conkey: part.expression === undefined ? JSON.stringify(placesOf(part)) : null,
      ...(foreign && {
        confrelid: parent?.oid ?? 0,
        confkey: JSON.stringify(foreign.parentColumns.map((place) => place + 1)),
        confupdtype: ACTION_LETTERS[foreign.onUpdate],
        confdeltype: ACTION_LETTERS[foreign.onDelete],
        confmatchtype: "s",
      }),
      conbin: part.expression ?? null,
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
  return isPlain ? literal : `${text}::${type === "bpchar" ? type : factsOf(type).title}`;
}

const WORDS = { p: "PRIMARY KEY", u: "UNIQUE", c: "CHECK", f: "FOREIGN KEY" };

export function* tableConstraints({ parts, database }: CatalogSource): Iterable<Row> {
  for (const part of parts.filter(isConstraint))
    yield {
      ...names(database, part),
      constraint_type: WORDS[typeOfConstraint(part)],
      is_deferrable: "NO",
      initially_deferred: "NO",
      enforced: "YES",
    };
}

const names = (database: string, { name, table }: TablePart): Row => ({
  constraint_catalog: database,
  constraint_schema: table.schema ?? "public",
  constraint_name: name,
  table_catalog: database,
  table_schema: table.schema ?? "public",
  table_name: titleOf(table),
});

export function* keyColumns({ parts, database }: CatalogSource): Iterable<Row> {
  for (const part of parts.filter(isConstraint))
    for (const [at, place] of placesOf(part).entries())
      yield {
        ...names(database, part),
        column_name: part.table.columns[place - 1]?.name ?? "",
        ordinal_position: at + 1,
        position_in_unique_constraint: part.foreign === undefined ? null : at + 1,
      };
}

/**
 * `constraint_column_usage`: a constraint's columns, or the referenced columns of a foreign key.
 */
export function* usedColumns({ parts, views, database }: CatalogSource): Iterable<Row> {
  for (const part of parts.filter(isConstraint)) {
    const { foreign } = part;
    const table =
      foreign === undefined
        ? part.table
        : views.find(({ view }) => view.name === foreign.parent)?.view.table;
    const places = foreign?.parentColumns ?? part.index?.columns ?? [];
    for (const place of places)
      yield {
        ...names(database, part),
        table_schema: table?.schema ?? "public",
        table_name: table === undefined ? "" : titleOf(table),
        column_name: table?.columns[place]?.name ?? "",
      };
  }
}

const ACTION_WORDS = { none: "NO ACTION", cascade: "CASCADE", null: "SET NULL" };

export function* references({ parts, database }: CatalogSource): Iterable<Row> {
  for (const part of parts.filter(isConstraint)) {
    const { foreign } = part;
    if (foreign === undefined) continue;
    const isTarget = ({ table, index, isPrimary }: TablePart) =>
      table.name === foreign.parent &&
      index !== undefined &&
      ("space" in index ? index.space : isPrimary && table.space) === foreign.target;
    const target = parts.find(isTarget);
    yield {
      ...names(database, part),
      unique_constraint_catalog: database,
      unique_constraint_schema: target?.table.schema ?? "public",
      unique_constraint_name: target?.name ?? null,
      match_option: "NONE",
      update_rule: ACTION_WORDS[foreign.onUpdate],
      delete_rule: ACTION_WORDS[foreign.onDelete],
    };
  }
}

export const checks = ({ parts, database }: CatalogSource): readonly Row[] =>
  parts.flatMap((part) =>
    part.expression === undefined
      ? []
      : [{ ...names(database, part), check_clause: `(${part.expression})` }],
  );

const LARGEST = { int2: 32_767, int4: 2_147_483_647 } as const;

/** The sequences of serial and identity columns. All start at 1 and increment by 1. */
export const sequences = ({ parts }: CatalogSource) =>
  parts.filter(isSequence).map((part) => {
    const { type } = part.table.columns[part.column as number] as TableColumn;
    const last = type === "int2" || type === "int4" ? BigInt(LARGEST[type]) : 2n ** 63n - 1n;
    return { part, type, last };
  });

export const sequenceRows = (source: CatalogSource): readonly Row[] =>
  sequences(source).map(({ part, type, last }) => ({
    seqrelid: part.oid,
    seqtypid: factsOf(type).oid,
    seqstart: 1,
    seqincrement: 1,
    seqmin: 1,
    seqmax: last,
    seqcache: 1,
  }));

/** `pg_depend`: each sequence depends on the column that owns it. */
export const dependencies = ({ parts }: CatalogSource): readonly Row[] =>
  parts.filter(isSequence).map(({ oid, tableOid, column, table }) => ({
    classid: CLASSES,
    objid: oid,
    objsubid: 0,
    refclassid: CLASSES,
    refobjid: tableOid,
    refobjsubid: (column as number) + 1,
    deptype: table.columns[column as number]?.isAlways === undefined ? "a" : "i",
  }));

export const indexTexts = ({ parts }: CatalogSource): readonly Row[] =>
  parts.filter(isIndex).map((part) => ({
    schemaname: part.table.schema ?? "public",
    tablename: titleOf(part.table),
    indexname: part.name,
    indexdef: partText(part, () => part.table) ?? null,
  }));
