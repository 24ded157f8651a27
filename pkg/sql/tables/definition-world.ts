import type { Catalog } from "../catalog/catalog.js";
import type { CastContext } from "../compile/casts.js";
import { SqlError } from "../errors.js";
import type { Name } from "../parser/tree.js";
import type { ShapeWorld } from "./constraints.js";
import {
  indexesOf,
  type KnownTable,
  nameIn,
  readDefinition,
  TABLES,
  type TableDefinition,
} from "./definition.js";
import { writable } from "./prepare-write.js";
import type { RowChanges, RowSource } from "./row-changes.js";

export interface DefinitionWorld extends Pick<ShapeWorld, "newSpace"> {
  readonly relations: Catalog;
  readonly tables: readonly KnownTable[];
  /** The user-defined schemas; `public` is not included. */
  readonly schemas: readonly KnownTable[];
  readonly context: CastContext;
  readonly source: RowSource;
  readonly changes: RowChanges;
}

/** Resolves tables with the changes that this statement has made so far. */
export function shapeOf(world: DefinitionWorld): ShapeWorld {
  const { changes, newSpace, relations, tables } = world;
  return {
    newSpace,
    resolve: (path, own) => resolveName(path, world, own) ?? missingName(path, world),
    current: (name, position) => {
      const data = changes.get(TABLES, name);
      if (data !== null) return readDefinition(data, 0);
      const known = tables.find((one) => one.name === name);
      return (
        known ?? writable(relations, { path: [{ text: "public" }, { text: name }], position }).table
      );
    },
  };
}

/**
 * Resolves a relation or index name to its stored form.
 * @param own - a table that the statement is creating
 * @returns undefined if no schema on the search path contains it
 */
export function resolveName(
  path: readonly Name[],
  world: DefinitionWorld,
  own?: string,
): string | undefined {
  const title = path.at(-1)?.text as string;
  if (path.length > 1) return nameIn(path.at(-2)?.text, title);
  return world.relations.searchPath
    .map((schema) => nameIn(schema, title))
    .find((name) => name === own || isTaken(name, world) || isIndexName(name, world.tables));
}

/**
 * Falls back to a case-insensitive match, or throws the catalog's error for an unknown relation.
 */
const missingName = (path: readonly Name[], { relations }: DefinitionWorld): string =>
  writable(relations, { path, position: 1 }).table.name;

export function isTaken(
  name: string,
  { relations, tables }: Pick<DefinitionWorld, "relations" | "tables">,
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
 * Index names are unique within a schema.
 * @param name - the index name in stored form, with its schema
 */
export const tableOfIndex = <T extends TableDefinition>(name: string, tables: readonly T[]) =>
  tables.find((table) => indexesOf(table).some((one) => nameIn(table.schema, one.name) === name));

export const isIndexName = (name: string, tables: readonly TableDefinition[]) =>
  tableOfIndex(name, tables) !== undefined;

export const exists = (name: string, position: number) =>
  new SqlError("42P07", `relation "${name}" already exists`, { position });
