import type { Catalog } from "../catalog/catalog.ts";
import type { CastContext } from "../compile/casts.ts";
import { resolveWritable } from "../dml/compile.ts";
import type { RowSource, WriteSetBuilder } from "../dml/write-set.ts";
import { SqlError, unsupported } from "../errors.ts";
import type { DropCommand, Name } from "../parser/ast.ts";
import {
  indexesOf,
  storedName,
  TABLES,
  type TableDefinition,
  type VersionedTable,
} from "../tables/definition.ts";
import { decodeDefinition } from "../tables/definition-codec.ts";
import type { ConstraintContext } from "./constraints.ts";

export interface DdlContext extends Pick<ConstraintContext, "newKeyspace"> {
  readonly relations: Catalog;
  readonly tables: readonly VersionedTable[];
  /** The user-defined schemas; `public` is not included. */
  readonly schemas: readonly VersionedTable[];
  readonly context: CastContext;
  readonly source: RowSource;
  readonly changes: WriteSetBuilder;
}

/** Its table lookups include the changes that the current statement has made so far. */
export function constraintContext(ddl: DdlContext): ConstraintContext {
  return {
    newKeyspace: ddl.newKeyspace,
    resolve: (path, own) => resolveName(path, ddl, own) ?? resolveOrThrow(path, ddl),
    current: (name, position) => currentTable(name, ddl, position),
    isNameTaken: (table, localName) => {
      const name = storedName(table.schema, localName);
      return tableOfIndex(name, ddl.tables)?.keyspace !== table.keyspace && isNameTaken(name, ddl);
    },
  };
}

/**
 * A table's definition, including the statement's changes so far.
 * @throws SqlError `42P01`
 */
export function currentTable(name: string, ddl: DdlContext, position = 1): TableDefinition {
  const data = ddl.changes.get(TABLES, name);
  const table = data === null ? undefined : decodeDefinition(data, 0);
  if (table?.sequence !== undefined) throw wrongKind(name, "table", position);
  const path = [{ text: "public" }, { text: name }];
  return table ?? resolveWritable(ddl.relations, { path, position }).table;
}

/**
 * Resolves a relation or index name to its stored form: `schema.name`, or just `name` in `public`.
 * @param own - a table that the statement is creating
 * @returns undefined if no schema on the search path contains the name
 */
export function resolveName(
  path: readonly Name[],
  ddl: DdlContext,
  own?: string,
): string | undefined {
  const localName = path.at(-1)?.text as string;
  if (path.length > 1) return storedName(path.at(-2)?.text, localName);
  return ddl.relations.searchPath
    .map((schema) => storedName(schema, localName))
    .find((name) => name === own || isNameTaken(name, ddl));
}

/**
 * Returns a table's stored name, matching case-insensitively if there is no exact match.
 * @throws SqlError if the relation is unknown or not writable
 */
const resolveOrThrow = (path: readonly Name[], { relations }: DdlContext): string =>
  resolveWritable(relations, { path, position: 1 }).table.name;

function relationExists(
  name: string,
  { relations, tables }: Pick<DdlContext, "relations" | "tables">,
): boolean {
  if (tables.some((table) => table.name === name)) return true;
  try {
    return relations.find([{ text: "public" }, { text: name }], 1).name === name;
  } catch (error) {
    if (error instanceof SqlError && error.code === "42P01") return false;
    throw error;
  }
}

/**
 * Finds the table that owns an index. Index names are unique within a schema.
 * @param name - `schema.index`, or just the index name in `public`
 */
export const tableOfIndex = <T extends TableDefinition>(name: string, tables: readonly T[]) =>
  tables.find((table) =>
    indexesOf(table).some((one) => storedName(table.schema, one.name) === name),
  );

export const isIndexName = (name: string, tables: readonly TableDefinition[]) =>
  tableOfIndex(name, tables) !== undefined;

const isIndexOrSequence = (name: string | undefined, { tables, relations }: DdlContext) =>
  isIndexName(name ?? "", tables) || relations.sequences.some((one) => one.name === name);

/** Tables, views, indexes and sequences share the names of a schema. */
export const isNameTaken = (name: string, ddl: DdlContext): boolean =>
  isIndexOrSequence(name, ddl) || relationExists(name, ddl);

export function checkNameIsFree(name: string, position: number, ddl: DdlContext): void {
  if (isNameTaken(name, ddl))
    throw new SqlError("42P07", `relation "${name}" already exists`, { position });
}

/**
 * Resolves the schema and the stored name of a relation.
 * @throws SqlError `3F000` if the schema does not exist
 */
export function resolveTarget(
  path: readonly Name[],
  position: number,
  { schemas, changes, relations }: DdlContext,
): Pick<TableDefinition, "name" | "schema"> {
  const localName = path.at(-1)?.text as string;
  const schema = path.at(-2)?.text ?? relations.searchPath[0];
  if (schema === undefined)
    throw new SqlError("3F000", "no schema has been selected to create in", {
      position,
      hint: "create a schema that search_path names, or qualify the name",
    });
  if (schema === "public") return { name: localName };
  const known = schemas.find((one) => one.schema === schema);
  if (known === undefined) throw undefinedSchema(schema, position);
  // Make the commit fail if a concurrent transaction drops the schema.
  changes.guardVersion(TABLES, known.name, known.version);
  return { name: storedName(schema, localName), schema };
}

export function findTables(
  { paths, ifExists, position }: Pick<DropCommand, "paths" | "ifExists" | "position">,
  ddl: DdlContext,
  isView = false,
): readonly VersionedTable[] {
  const { tables, relations } = ddl;
  return paths.flatMap((path) => {
    const isSchemaMissing = ifExists && path.length > 1 && !schemaExists(path.at(-2), ddl);
    if (isSchemaMissing) return [];
    const { name } =
      path.length > 1 ? resolveTarget(path, position, ddl) : { name: resolveName(path, ddl) };
    const table = tables.find((one) => one.name === name);
    const isOther =
      table === undefined ? isIndexOrSequence(name, ddl) : (table.view !== undefined) !== isView;
    if (isOther) throw wrongKind(name as string, isView ? "view" : "table", position);
    if (table !== undefined) return [table];
    if (ifExists && (name === undefined || !relationExists(name, ddl))) return [];
    // `resolveWritable` throws the specific error for an unknown or read-only relation.
    return resolveWritable(relations, { path, position }).table as VersionedTable;
  });
}

export const schemaExists = (schema: Name | undefined, { schemas }: DdlContext) =>
  schema?.text === "public" || schemas.some((one) => one.schema === schema?.text);

export const wrongKind = (name: string, kind: string, position: number) =>
  new SqlError("42809", `"${name}" is not ${kind === "index" ? "an" : "a"} ${kind}`, { position });

export const undefinedSchema = (name: string, position: number) =>
  name === "pg_temp"
    ? unsupported("Temporary objects", position)
    : new SqlError("3F000", `schema "${name}" does not exist`, { position });

export const undefinedColumn = (column: string, { name }: TableDefinition, position: number) =>
  new SqlError("42703", `column "${column}" of relation "${name}" does not exist`, { position });

export const dependentObjects = (dropped: string, dependent: string) =>
  new SqlError("2BP01", `cannot drop ${dropped} because other objects depend on it`, {
    detail: `${dependent} depends on ${dropped}`,
    hint: "Use DROP ... CASCADE to drop the dependent objects too.",
  });
