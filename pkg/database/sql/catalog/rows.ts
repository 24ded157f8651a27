import type { Relation } from "../compile/relations.ts";
import type { Column } from "../compile/typed.ts";
import { FIRST_FUNCTION_OID, FUNCTION_NAMES } from "../functions/signatures.ts";
import { type TableColumn, type TableIndex, unqualifiedName } from "../tables/definition.ts";
import { typeModifier } from "../types/modifiers.ts";
import { PSEUDO_TYPES } from "../types/pseudo-types.ts";
import {
  BASE_TYPES,
  elementOf,
  isArray,
  type SqlType,
  type TypeInfo,
  typeInfo,
} from "../types/types.ts";
import { defaultText, viewText } from "./deparse.ts";
import { dependencies, extensions, viewRules } from "./dependencies.ts";
import {
  ACCESS_METHOD_OIDS,
  ARRAY_FUNCTION_OIDS,
  CATALOG_OIDS,
  COLLATION_OIDS,
  DATABASE_OID,
  DATABASE_OWNER_OID,
  PG_CATALOG_OID,
  PUBLIC_COMMENT,
  PUBLIC_OID,
  USER_OID,
} from "./oids.ts";
import {
  informationSequences,
  SEQUENCE_COLUMNS,
  sequenceClasses,
  sequenceParameters,
  sequencesView,
} from "./sequence-rows.ts";
import type { CatalogSource } from "./source.ts";
import {
  checks,
  constraints,
  defaults,
  indexClasses,
  indexDefinitions,
  indexes,
  indexValuesOf,
  isIndex,
  keyColumns,
  references,
  tableConstraints,
  usedColumns,
} from "./table-objects.ts";
import type { Row } from "./tables.ts";
import { constraintTables, elementTypes, viewTables } from "./usage-rows.ts";

type Rows = (source: CatalogSource) => Iterable<Row>;

const collated = (type: SqlType) => ["text", "varchar", "bpchar"].includes(elementOf(type));

function* classes(source: CatalogSource): Iterable<Row> {
  const { views, objects, schemas } = source;
  for (const { oid, view } of views)
    yield {
      oid,
      relname: unqualifiedName(view),
      relnamespace: schemas.get(view.schema ?? "public") as number,
      relowner: USER_OID,
      relkind: view.table === undefined ? "v" : "r",
      relam: view.table === undefined ? 0 : (ACCESS_METHOD_OIDS.heap as number),
      relhasindex: objects.some((object) => object.kind === "index" && object.tableOid === oid),
      relchecks: view.table?.checks.length ?? 0,
      // psql lists a table's foreign keys only if `relhastriggers` is set.
      relhastriggers: hasForeignKeys(view),
      relpersistence: "p",
      relreplident: view.table === undefined ? "n" : "d",
      relnatts: view.columns.length,
      relispopulated: true,
      relhasrules: view.table === undefined,
      relpages: 0,
      reltuples: -1,
      relallvisible: 0,
    };
  yield* sequenceClasses(source);
  yield* indexClasses(source);
}

/** `pg_description` */
export function* descriptions(source: Omit<CatalogSource, "database" | "user" | "settings">) {
  const { views, objects, sequences, userSchemas, schemas } = source;
  const row = (catalog: string, objoid: number, description: string | undefined, objsubid = 0) =>
    description === undefined
      ? []
      : [{ objoid, classoid: CATALOG_OIDS.get(catalog) as number, objsubid, description }];
  for (const { oid, view } of views) {
    yield* row("pg_class", oid, view.definition?.comment);
    for (const [at, column] of (view.definition?.columns ?? []).entries())
      if (!isDropped(column)) yield* row("pg_class", oid, column.comment, at + 1);
  }
  for (const { oid, kind, comment } of objects)
    yield* row(kind === "index" ? "pg_class" : "pg_constraint", oid, comment);
  for (const { oid, sequence } of sequences)
    yield* row("pg_class", oid, sequence.definition?.comment);
  for (const { schema, comment } of userSchemas)
    yield* row("pg_namespace", schemas.get(schema as string) as number, comment);
  yield* row("pg_namespace", PUBLIC_OID, PUBLIC_COMMENT);
}

/** A dropped column keeps its position, under a name that starts with NUL. */
const isDropped = ({ name }: Column) => name.startsWith("\0");

function hasForeignKeys({ table }: Relation): boolean {
  const { foreign = [], referencedBy = [] } = table ?? {};
  return foreign.length + referencedBy.length > 0;
}

function* attributes({ views, objects, sequences, naming }: CatalogSource): Iterable<Row> {
  for (const { oid, view } of views)
    for (const [at, column] of view.columns.entries()) {
      const own = view.table?.columns[at];
      const attname = `........pg.dropped.${at + 1}........`;
      yield {
        ...attribute(oid, at + 1, own ?? column),
        attnotnull: own?.isNotNull ?? false,
        atthasdef: own !== undefined && defaultText(own, naming) !== null,
        attidentity: own === undefined ? "" : identityOf(own),
        ...(isDropped(column) && { attname, attisdropped: true, atttypid: 0, attcollation: 0 }),
      };
    }
  for (const { oid, table, index } of objects.filter(isIndex))
    for (const [at, value] of indexValuesOf(index as TableIndex).entries())
      yield attribute(
        oid,
        at + 1,
        table.columns[value as number] ?? { name: "expr", type: "text" },
      );
  for (const { oid } of sequences)
    for (const [at, column] of SEQUENCE_COLUMNS.entries())
      yield { ...attribute(oid, at + 1, column), attnotnull: true };
}

const storageOf = (type: SqlType) =>
  typeInfo(type).size >= 0 ? "p" : type === "numeric" ? "m" : "x";

function attribute(attrelid: number, attnum: number, column: Column | TableColumn): Row {
  const { name, type } = column;
  const { oid, size } = typeInfo(type);
  return {
    attrelid,
    attname: name,
    atttypid: oid,
    attlen: size,
    attnum,
    atttypmod: "modifiers" in column ? typeModifier(type, column.modifiers) : -1,
    attndims: isArray(type) ? 1 : 0,
    attstattarget: -1,
    attcacheoff: -1,
    attstorage: storageOf(type),
    attalign: "i",
    attislocal: true,
    attinhcount: 0,
    attcollation: collated(type)
      ? COLLATION_OIDS[(column as TableColumn).collation ?? "default"]
      : 0,
  };
}

/**
 * `attidentity`: `a` for ALWAYS, `d` for BY DEFAULT, and empty for other columns, including serial
 * ones.
 */
function identityOf({ sequence, isAlways }: TableColumn): "" | "a" | "d" {
  if (sequence === undefined || isAlways === undefined) return "";
  return isAlways ? "a" : "d";
}

function* types(): Iterable<Row> {
  for (const base of BASE_TYPES)
    for (const type of [base, `${base}[]`] as const) {
      const info = typeInfo(type);
      if (info.oid === 0) continue;
      const elementOid = isArray(type) ? typeInfo(elementOf(type)).oid : 0;
      yield {
        ...typeRow(isArray(type) ? `_${base}` : base, info, elementOid),
        typispreferred: ["bool", "text", "float8", "timestamptz", "interval", "oid"].includes(type),
        typstorage: storageOf(type),
        typcollation: collated(type) ? COLLATION_OIDS.default : 0,
      };
    }
  for (const type of PSEUDO_TYPES) yield typeRow(type.name, type, type.elementOid);
}

function typeRow(
  name: string,
  { oid, arrayOid, size, category }: TypeInfo,
  elementOid: number,
): Row {
  return {
    oid,
    typname: name,
    typnamespace: PG_CATALOG_OID,
    typowner: USER_OID,
    typlen: size,
    typbyval: size > 0 && size <= 8,
    typtype: category === "P" || category === "X" ? "p" : "b",
    typcategory: category,
    typispreferred: false,
    typisdefined: true,
    typdelim: ",",
    typelem: elementOid,
    typarray: arrayOid,
    typalign: "i",
    typstorage: size === -1 ? "x" : "p",
    typtypmod: -1,
    typndims: 0,
    typcollation: 0,
    ...(elementOid !== 0 && {
      typinput: ARRAY_FUNCTION_OIDS.array_in,
      typoutput: ARRAY_FUNCTION_OIDS.array_out,
      typreceive: ARRAY_FUNCTION_OIDS.array_recv,
      typsend: ARRAY_FUNCTION_OIDS.array_send,
    }),
  };
}

const role = ({ user }: CatalogSource): Row => ({
  oid: USER_OID,
  rolname: user,
  rolinherit: true,
  rolcanlogin: true,
  rolconnlimit: -1,
  rolpassword: "********",
});

const database = ({ database: name }: CatalogSource): Row => ({
  oid: DATABASE_OID,
  datname: name,
  datdba: USER_OID,
  encoding: 6,
  datlocprovider: "c",
  datcollate: "C",
  datctype: "C.UTF-8",
  datallowconn: true,
  datconnlimit: -1,
  dattablespace: 1663,
});

const view = ({ database: catalog }: CatalogSource, named: Relation): Row => ({
  table_catalog: catalog,
  table_schema: named.schema ?? "public",
  table_name: unqualifiedName(named),
});

const BITS = { int2: 16, int4: 32, int8: 64, float4: 24, float8: 53 } as const;

function numericColumns(type: SqlType, [precision, scale = 0]: readonly number[] = []): Row {
  if (type === "numeric" && precision !== undefined)
    return { numeric_precision: precision, numeric_precision_radix: 10, numeric_scale: scale };
  const bits = BITS[type as "int4"];
  if (bits === undefined) return type === "numeric" ? { numeric_precision_radix: 10 } : {};
  const isInteger = type.startsWith("int");
  return {
    numeric_precision: bits,
    numeric_precision_radix: 2,
    numeric_scale: isInteger ? 0 : null,
  };
}

function* informationColumns(source: CatalogSource): Iterable<Row> {
  for (const one of source.views)
    for (const [at, { name, type }] of one.view.columns.entries()) {
      if (name.startsWith("\0")) continue;
      const { displayName } = typeInfo(type);
      const column = one.view.table?.columns[at];
      yield {
        ...view(source, one.view),
        column_name: name,
        ordinal_position: at + 1,
        is_nullable: column?.isNotNull ? "NO" : "YES",
        column_default: column === undefined ? null : defaultText(column, source.naming),
        character_maximum_length:
          type === "varchar" || type === "bpchar" ? (column?.modifiers[0] ?? null) : null,
        data_type: isArray(type) ? "ARRAY" : displayName,
        ...numericColumns(type, column?.modifiers),
        datetime_precision: /^(time|interval)/.test(type)
          ? (column?.modifiers[0] ?? 6)
          : type === "date"
            ? 0
            : null,
        udt_catalog: source.database,
        udt_schema: "pg_catalog",
        udt_name: isArray(type) ? `_${elementOf(type)}` : type,
        dtd_identifier: String(at + 1),
        is_self_referencing: "NO",
        collation_name: column?.collation ?? null,
        ...identityColumns(column, source),
        is_generated: "NEVER",
        is_updatable: column === undefined ? "NO" : "YES",
      };
    }
}

function identityColumns(column: TableColumn | undefined, { sequences }: CatalogSource): Row {
  const identity = column === undefined ? "" : identityOf(column);
  const options =
    identity &&
    sequences.find(({ sequence }) => sequence.id === column?.sequence)?.sequence.options;
  if (!options) return { is_identity: "NO", identity_cycle: "NO" };
  return {
    is_identity: "YES",
    identity_generation: identity === "a" ? "ALWAYS" : "BY DEFAULT",
    identity_start: options.start,
    identity_increment: options.increment,
    identity_minimum: options.min,
    identity_maximum: options.max,
    identity_cycle: options.isCyclic ? "YES" : "NO",
  };
}

const settings: Rows = function* (source) {
  for (const [name, setting] of source.settings)
    yield {
      name,
      setting,
      category: "Settings",
      short_desc: "",
      context: "user",
      vartype: "string",
      source: "default",
      boot_val: setting,
      reset_val: setting,
    };
};

type Known = CatalogSource["views"][number];
const isTable = ({ view: { table } }: Known) => table !== undefined;
const isView = (one: Known) => !isTable(one);

/** The statistics views list the tables, but no statistics are collected. */
const tableNames: Rows = ({ views }) =>
  views.filter(isTable).map(({ oid, view }) => ({
    relid: oid,
    schemaname: view.schema ?? "public",
    relname: unqualifiedName(view),
  }));

/** By qualified name. A catalog that is not listed is empty. */
export const CATALOG_ROWS: Readonly<Record<string, Rows>> = {
  "pg_catalog.pg_class": classes,
  "pg_catalog.pg_attribute": attributes,
  "pg_catalog.pg_type": types,
  "pg_catalog.pg_settings": settings,
  "pg_catalog.pg_namespace": ({ schemas }) =>
    [...schemas].map(([nspname, oid]) => ({
      oid,
      nspname,
      nspowner: oid === PUBLIC_OID ? DATABASE_OWNER_OID : USER_OID,
    })),
  "pg_catalog.pg_database": (source) => [database(source)],
  "pg_catalog.pg_roles": (source) => [
    role(source),
    { oid: DATABASE_OWNER_OID, rolname: "pg_database_owner", rolinherit: true, rolconnlimit: -1 },
  ],
  "pg_catalog.pg_user": ({ user }) => [{ usename: user, usesysid: USER_OID, passwd: "********" }],
  "pg_catalog.pg_collation": () =>
    Object.entries(COLLATION_OIDS).map(([collname, oid]) => ({
      oid,
      collname,
      collnamespace: PG_CATALOG_OID,
      collowner: USER_OID,
      collprovider: collname === "default" ? "d" : "c",
      collisdeterministic: true,
      collencoding: -1,
    })),
  "pg_catalog.pg_tablespace": () => [{ oid: 1663, spcname: "pg_default", spcowner: USER_OID }],
  "pg_catalog.pg_index": indexes,
  "pg_catalog.pg_indexes": indexDefinitions,
  "pg_catalog.pg_constraint": constraints,
  "pg_catalog.pg_attrdef": defaults,
  "pg_catalog.pg_depend": dependencies,
  "pg_catalog.pg_extension": extensions,
  "pg_catalog.pg_rewrite": viewRules,
  "pg_catalog.pg_sequence": sequenceParameters,
  "pg_catalog.pg_sequences": sequencesView,
  "information_schema.sequences": informationSequences,
  "pg_catalog.pg_am": () =>
    Object.entries(ACCESS_METHOD_OIDS).map(([amname, oid]) => ({
      oid,
      amname,
      amtype: amname === "heap" ? "t" : "i",
    })),
  "pg_catalog.pg_tables": ({ views, user, objects }) =>
    views.filter(isTable).map(({ oid, view }) => ({
      schemaname: view.schema ?? "public",
      tablename: unqualifiedName(view),
      tableowner: user,
      hasindexes: objects.some(({ tableOid }) => tableOid === oid),
    })),
  "information_schema.table_constraints": tableConstraints,
  "information_schema.key_column_usage": keyColumns,
  "information_schema.constraint_column_usage": usedColumns,
  "information_schema.referential_constraints": references,
  "information_schema.check_constraints": checks,
  "information_schema.constraint_table_usage": constraintTables,
  "information_schema.view_table_usage": viewTables,
  "information_schema.element_types": elementTypes,
  "information_schema.column_udt_usage": informationColumns,
  "information_schema.enabled_roles": ({ user }) => [{ role_name: user }],
  "information_schema.information_schema_catalog_name": (source) => [
    { catalog_name: source.database },
  ],
  ...Object.fromEntries(
    ["stat_all_tables", "stat_user_tables", "statio_all_tables", "statio_user_tables"].map(
      (name) => [`pg_catalog.pg_${name}`, tableNames],
    ),
  ),
  // `pg_views` omits the built-in views of the graph, because tools that reset a database drop
  // every view that it lists.
  "pg_catalog.pg_views": ({ views, user, naming }) =>
    views.flatMap(({ view }) =>
      view.view === undefined
        ? []
        : [
            {
              schemaname: view.schema ?? "public",
              viewname: unqualifiedName(view),
              viewowner: user,
              definition: viewText(view, naming),
            },
          ],
    ),
  "pg_catalog.pg_description": descriptions,
  "pg_catalog.pg_proc": () =>
    FUNCTION_NAMES.map((proname, at) => ({
      oid: FIRST_FUNCTION_OID + at,
      proname,
      pronamespace: PG_CATALOG_OID,
      proowner: USER_OID,
      prokind: "f",
    })),
  "information_schema.schemata": ({ database: catalog_name, user, schemas }) =>
    [...schemas.keys()].map((schema_name) => ({ catalog_name, schema_name, schema_owner: user })),
  "information_schema.tables": (source) =>
    source.views.map((one) => ({
      ...view(source, one.view),
      table_type: isTable(one) ? "BASE TABLE" : "VIEW",
      is_insertable_into: isTable(one) ? "YES" : "NO",
      is_typed: "NO",
    })),
  "information_schema.views": (source) =>
    source.views.filter(isView).map((one) => ({
      ...view(source, one.view),
      view_definition: one.view.view ? viewText(one.view, source.naming) : null,
      check_option: "NONE",
      is_updatable: "NO",
      is_insertable_into: "NO",
    })),
  "information_schema.columns": informationColumns,
};
