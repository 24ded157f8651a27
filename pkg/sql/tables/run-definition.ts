import { SqlError } from "../errors.js";
import type {
  CommentCommand,
  CreateView,
  DefinitionCommand,
  DropCommand,
  Name,
} from "../parser/tree.js";
import { alterTable } from "./alter-table.js";
import { constrained, freeName, newColumn, newLookUp, placesOf } from "./constraints.js";
import {
  definitionText,
  type KnownTable,
  nameIn,
  pathOf,
  schemaRow,
  TABLES,
  type TableColumn,
  type TableDefinition,
  type TableIndex,
  titleOf,
} from "./definition.js";
import {
  type DefinitionWorld,
  exists,
  isIndexName,
  isTaken,
  resolveName,
  shapeOf,
  tableOfIndex,
} from "./definition-world.js";
import { emptyTables } from "./empty-tables.js";
import { checkExpressions, fitRows } from "./fit-rows.js";
import { writable } from "./prepare-write.js";
import { putTable } from "./put-table.js";
import { withQualifiedSequences } from "./qualified-names.js";
import { checkUnreferred, forget, referTo } from "./references.js";
import { checkKeyColumn } from "./row-text.js";
import { newView } from "./views.js";

type Of<K extends DefinitionCommand["kind"]> = Extract<DefinitionCommand, { readonly kind: K }>;

/**
 * Executes a DDL command by adding its row changes to the context's write set.
 * @returns the command tag
 */
export function runDefinition(command: DefinitionCommand, world: DefinitionWorld): string {
  switch (command.kind) {
    case "create-table":
      createTable(command, world);
      return "CREATE TABLE";
    case "create-schema":
      createSchema(command, world);
      return "CREATE SCHEMA";
    case "drop-schema":
      dropSchema(command, world);
      return "DROP SCHEMA";
    case "create-index":
      createIndex(command, world);
      return "CREATE INDEX";
    case "create-view":
      createView(command, world);
      return "CREATE VIEW";
    case "drop-view":
    case "drop-table":
      dropTables(command, world);
      return command.kind === "drop-view" ? "DROP VIEW" : "DROP TABLE";
    case "drop-index":
      for (const path of command.paths) dropIndex(path, command, world);
      return "DROP INDEX";
    case "rename-index":
      renameIndex(command, world);
      return "ALTER INDEX";
    case "maintain":
      found({ ...command, ifExists: false }, world);
      return command.tag;
    case "create-extension":
      return "CREATE EXTENSION";
    case "comment":
      comment(command, world);
      return "COMMENT";
    case "alter-table":
      for (const table of found({ ...command, paths: [command.path] }, world))
        alterTable(table, command.steps, world);
      return "ALTER TABLE";
    default:
      emptyTables(found({ ...command, ifExists: false }, world), command, world);
      return "TRUNCATE TABLE";
  }
}

/**
 * Resolves the schema and stored name for a relation.
 * @throws SqlError `3F000` if the schema does not exist
 */
function named(
  path: readonly Name[],
  position: number,
  { schemas, changes, relations }: DefinitionWorld,
): Pick<TableDefinition, "name" | "schema"> {
  const title = path.at(-1)?.text as string;
  const schema = path.at(-2)?.text ?? relations.searchPath[0];
  if (schema === undefined)
    throw new SqlError("3F000", "no schema has been selected to create in", {
      position,
      hint: "create a schema that search_path names, or qualify the name",
    });
  if (schema === "public") return { name: title };
  const known = schemas.find((one) => one.schema === schema);
  if (known === undefined)
    throw new SqlError("3F000", `schema "${schema}" does not exist`, { position });
  // Conflict with a concurrent DROP SCHEMA.
  changes.see(TABLES, known.name, known.version);
  return { name: nameIn(schema, title), schema };
}

function createSchema(
  { name, ifNotExists, position }: Of<"create-schema">,
  world: DefinitionWorld,
) {
  const isThere = ["public", "pg_catalog", "information_schema"].includes(name);
  if (isThere || world.schemas.some(({ schema }) => schema === name)) {
    if (ifNotExists) return;
    throw new SqlError("42P06", `schema "${name}" already exists`, { position });
  }
  const row = schemaRow(name);
  world.changes.set(TABLES, row.name, definitionText(row));
}

function dropSchema(
  { names, ifExists, isCascade, position }: Of<"drop-schema">,
  world: DefinitionWorld,
): void {
  for (const name of names) {
    const known = world.schemas.find(({ schema }) => schema === name);
    if (known === undefined && ifExists) continue;
    if (known === undefined)
      throw new SqlError("3F000", `schema "${name}" does not exist`, { position });
    const tables = world.tables.filter(({ schema }) => schema === name);
    if (tables.length > 0 && !isCascade) {
      const message = `cannot drop schema ${name} because other objects depend on it`;
      const hint = "Use DROP ... CASCADE to drop the dependent objects too.";
      throw new SqlError("2BP01", message, {
        detail: `table ${tables[0]?.name} depends on it`,
        hint,
      });
    }
    const all = { ifExists: true, isCascade, position };
    const [views, rest] = [true, false].map((isView) =>
      tables.filter(({ view }) => (view !== undefined) === isView).map(pathOf),
    ) as [Name[][], Name[][]];
    if (rest.length > 0) dropTables({ kind: "drop-table", paths: rest, ...all }, world);
    if (views.length > 0) dropTables({ kind: "drop-view", paths: views, ...all }, world);
    world.changes.set(TABLES, known.name, null);
  }
}

function found(
  { paths, ifExists, position }: Pick<DropCommand, "paths" | "ifExists" | "position">,
  world: DefinitionWorld,
  isView = false,
): readonly KnownTable[] {
  const { tables, relations } = world;
  return paths.flatMap((path) => {
    const isLost = ifExists && path.length > 1 && !isSchemaThere(path.at(-2), world);
    if (isLost) return [];
    const { name } =
      path.length > 1 ? named(path, position, world) : { name: resolveName(path, world) };
    const table = tables.find((one) => one.name === name);
    if (table !== undefined && (table.view !== undefined) !== isView) {
      const message = `"${name}" is not a ${isView ? "view" : "table"}`;
      throw new SqlError("42809", message, { position });
    }
    if (table !== undefined) return [table];
    if (ifExists && (name === undefined || !isTaken(name, world))) return [];
    // Throws the right error for an unknown or read-only relation.
    return writable(relations, { path, position }).table as KnownTable;
  });
}

function comment({ path, column, ...command }: CommentCommand, world: DefinitionWorld): void {
  const { position, isView } = command;
  const [table] = found({ paths: [path], ifExists: false, position }, world, isView);
  if (table === undefined) return;
  const text = command.text ?? undefined;
  if (column !== null && !table.columns.some(({ name }) => name === column)) {
    const message = `column "${column}" of relation "${table.name}" does not exist`;
    throw new SqlError("42703", message, { position });
  }
  const columns = table.columns.map((one) =>
    one.name === column ? { ...one, comment: text } : one,
  );
  const after = column === null ? { ...table, comment: text } : { ...table, columns };
  putTable(table, after, world.changes);
}

const isSchemaThere = (schema: Name | undefined, { schemas }: DefinitionWorld) =>
  schema?.text === "public" || schemas.some((one) => one.schema === schema?.text);

function createTable(command: Of<"create-table">, world: DefinitionWorld): void {
  const { position, ifNotExists, constraints } = command;
  const own = named(command.path, position, world);
  const { name } = own;
  if (isIndexName(name, world.tables) || isTaken(name, world)) {
    if (ifNotExists) return;
    throw exists(name, position);
  }
  const columns = command.columns.map((spec) => newColumn(spec, constraints, world));
  const twice = columns.find((one, at) => columns.findIndex((c) => c.name === one.name) !== at);
  if (twice !== undefined)
    throw new SqlError("42701", `column "${twice.name}" specified more than once`, { position });
  const space = world.newSpace("t");
  const bare = { ...own, space, columns, primary: null, unique: [], indexes: [], checks: [] };
  const shape = shapeOf(world);
  // Add foreign keys last: they may reference a key of this table that is declared after them.
  const ordered = [...constraints].sort(
    (a, b) => Number(a.kind === "foreign") - Number(b.kind === "foreign"),
  );
  const table = ordered.reduce<TableDefinition>(
    (known, one) => constrained(known, one, shape),
    withQualifiedSequences(bare, undefined, world.relations),
  );
  checkExpressions(table, world);
  putTable(undefined, table, world.changes);
  referTo(table, world);
}

function createIndex(command: Of<"create-index">, world: DefinitionWorld): void {
  const { path, position, isUnique, ifNotExists } = command;
  const table = writable(world.relations, { path, position }).table as KnownTable;
  const names = command.columns.map(({ text }) => text);
  const columns = placesOf(table, names, position);
  const name = command.name ?? freeName(table, [titleOf(table), ...names, "idx"].join("_"));
  const stored = nameIn(table.schema, name);
  if (isIndexName(stored, world.tables) || isTaken(stored, world)) {
    if (ifNotExists) return;
    throw exists(name, position);
  }
  const index = { name, columns, lookUp: newLookUp(table) };
  if (!isUnique) {
    const { where } = command;
    if (where !== null)
      checkExpressions({ ...table, checks: [{ name, expression: where }] }, world);
    const partial = where === null ? index : { ...index, where };
    putTable(table, { ...table, indexes: [...table.indexes, partial] }, world.changes);
    return;
  }
  for (const place of columns) checkKeyColumn(table.columns[place] as TableColumn);
  const unique = { ...index, space: world.newSpace("u"), isConstraint: false };
  const after = { ...table, unique: [...table.unique, unique] };
  putTable(table, after, world.changes);
  fitRows(table, after, world);
}

function createView(command: CreateView, world: DefinitionWorld): void {
  const { position, isReplacing } = command;
  const own = named(command.path, position, world);
  const { name } = own;
  const before = world.tables.find((table) => table.name === name);
  const mayReplace = isReplacing && before?.view !== undefined;
  if (!mayReplace && (isIndexName(name, world.tables) || isTaken(name, world)))
    throw exists(name, position);
  const after = newView(command, { ...own, space: before?.space ?? world.newSpace("t") }, world);
  const isSame = (before?.columns ?? []).every(
    (column, at) =>
      column.name === after.columns[at]?.name && column.type === after.columns[at]?.type,
  );
  if (!isSame || after.view?.uses.includes(name))
    throw new SqlError("42P16", "cannot change names or types of view columns", {
      position,
      hint: "drop the view first",
    });
  putTable(before, after, world.changes);
  // Conflict with a concurrent DROP or ALTER of a relation that the view reads.
  for (const used of after.view?.uses ?? []) {
    const table = world.tables.find((one) => one.name === used);
    if (table !== undefined) world.changes.see(TABLES, used, table.version);
  }
}

/** The views that depend on these relations, directly or transitively. */
function viewsOf(names: ReadonlySet<string>, { tables }: DefinitionWorld): readonly KnownTable[] {
  const found = tables.filter(
    ({ name, view }) => !names.has(name) && view?.uses.some((one) => names.has(one)),
  );
  if (found.length === 0) return [];
  return [
    ...found,
    ...viewsOf(new Set([...names, ...found.map(({ name }) => name)]), {
      tables,
    } as DefinitionWorld),
  ];
}

function dropTables(command: DropCommand, world: DefinitionWorld): void {
  const named = found(command, world, command.kind === "drop-view");
  const views = viewsOf(new Set(named.map(({ name }) => name)), world);
  if (views.length > 0 && !command.isCascade) {
    const message = `cannot drop ${named[0]?.name} because other objects depend on it`;
    const detail = `view ${views[0]?.name} depends on it`;
    const hint = "Use DROP ... CASCADE to drop the dependent objects too.";
    throw new SqlError("2BP01", message, { detail, hint });
  }
  // Guard all definitions, to conflict with a dependent object that is created concurrently.
  const { changes, source } = world;
  if (named.length > 0)
    changes.whole.push({ space: TABLES, prefix: "", ...source.many(TABLES, "") });
  const tables = [...named, ...views];
  const dropped = new Set(tables.map(({ name }) => name));
  const shape = shapeOf(world);
  for (const table of tables) {
    const others = (table.referredBy ?? []).filter((name) => !dropped.has(name));
    if (others.length > 0 && !command.isCascade) {
      const message = `cannot drop table ${table.name} because other objects depend on it`;
      const detail = `A foreign key of table ${others[0]} references it.`;
      const hint = "Use DROP ... CASCADE to drop the dependent objects too.";
      throw new SqlError("2BP01", message, { detail, hint });
    }
    for (const name of others) {
      const before = shape.current(name, 1);
      const foreign = (before.foreign ?? []).filter(({ parent }) => parent !== table.name);
      putTable(before, { ...before, foreign }, world.changes);
    }
  }
  for (const table of tables) {
    forget(table, dropped, world);
    putTable(table, undefined, world.changes);
  }
}

function renameIndex(command: Of<"rename-index">, world: DefinitionWorld): void {
  const { path, ifExists, name, position } = command;
  const before = path.at(-1)?.text;
  const table = tableOfIndex(resolveName(path, world) ?? "", world.tables);
  if (table === undefined) {
    if (ifExists) return;
    throw new SqlError("42P01", `relation "${before}" does not exist`, { position });
  }
  const stored = nameIn(table.schema, name);
  if (isIndexName(stored, world.tables) || isTaken(stored, world)) throw exists(name, position);
  const named = <I extends TableIndex>(index: I): I =>
    index.name === before ? { ...index, name } : index;
  const { primary, unique, indexes } = table;
  const renamed = { unique: unique.map(named), indexes: indexes.map(named) };
  putTable(table, { ...table, primary: primary && named(primary), ...renamed }, world.changes);
}

function dropIndex(
  path: readonly Name[],
  { ifExists, position }: DropCommand,
  world: DefinitionWorld,
): void {
  const name = path.at(-1)?.text;
  const isIt = (index: TableIndex) => index.name === name;
  const table = tableOfIndex(resolveName(path, world) ?? "", world.tables);
  if (table === undefined) {
    if (ifExists) return;
    throw new SqlError("42704", `index "${name}" does not exist`, { position });
  }
  const unique = table.unique.find(isIt);
  if (table.primary?.name === name || unique?.isConstraint === true) {
    const message = `cannot drop index ${name} because constraint ${name} on table ${table.name} requires it`;
    throw new SqlError("2BP01", message, { position });
  }
  checkUnreferred(unique, world.tables);
  const others = <I extends TableIndex>(list: readonly I[]) => list.filter((one) => !isIt(one));
  const rest = { unique: others(table.unique), indexes: others(table.indexes) };
  putTable(table, { ...table, ...rest }, world.changes);
}
