import type { Catalog } from "../catalog/catalog.js";
import type { CastContext } from "../compile/casts.js";
import { resolveWritable } from "../dml/compile.js";
import type { RowSource, WriteSetBuilder } from "../dml/write-set.js";
import { SqlError } from "../errors.js";
import type { Name } from "../parser/ast.js";
import {
  indexesOf,
  storedName,
  TABLES,
  type TableDefinition,
  type VersionedTable,
} from "../tables/definition.js";
import { decodeDefinition } from "../tables/definition-codec.js";
import type { ConstraintContext } from "./constraints.js";

export interface DdlContext extends Pick<ConstraintContext, "newKeyspace"> {
  readonly relations: Catalog;
  readonly tables: readonly VersionedTable[];
  /** The user-defined schemas; `public` is not included. */
  readonly schemas: readonly VersionedTable[];
  readonly context: CastContext;
  readonly source: RowSource;
  readonly changes: WriteSetBuilder;
}

/**
 * Creates the context for building constraints. Its table lookups include the changes that the
 * current statement has made so far.
 */
export function constraintContext(ddl: DdlContext): ConstraintContext {
  const { changes, newKeyspace, relations, tables } = ddl;
  return {
    newKeyspace,
    resolve: (path, own) => resolveName(path, ddl, own) ?? resolveOrThrow(path, ddl),
    current: (name, position) => {
      const data = changes.get(TABLES, name);
      if (data !== null) return decodeDefinition(data, 0);
      const known = tables.find((one) => one.name === name);
      return (
        known ??
        resolveWritable(relations, { path: [{ text: "public" }, { text: name }], position }).table
      );
    },
  };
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
    .find((name) => name === own || relationExists(name, ddl) || isIndexName(name, ddl.tables));
}

/**
 * Returns a table's name in its stored form (`schema.name`, or `name` in `public`), matching
 * case-insensitively if there is no exact match.
 * @throws SqlError if the relation is unknown or not writable
 */
const resolveOrThrow = (path: readonly Name[], { relations }: DdlContext): string =>
  resolveWritable(relations, { path, position: 1 }).table.name;

export function relationExists(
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

export const duplicateRelation = (name: string, position: number) =>
  new SqlError("42P07", `relation "${name}" already exists`, { position });
