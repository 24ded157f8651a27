import { resolveWritable } from "../dml/compile.js";
import { SqlError } from "../errors.js";
import type { CommentCommand, CreateView, DdlCommand, DropCommand, Name } from "../parser/ast.js";
import {
  qualifiedPath,
  schemaDefinition,
  storedName,
  TABLES,
  type TableColumn,
  type TableDefinition,
  type TableIndex,
  unqualifiedName,
  type VersionedTable,
} from "../tables/definition.js";
import { encodeDefinition } from "../tables/definition-codec.js";
import { checkKeyColumn } from "../tables/row-codec.js";
import { alterTable } from "./alter-table.js";
import {
  columnOrdinals,
  newColumn,
  newIndexStorageName,
  unusedName,
  withConstraint,
} from "./constraints.js";
import {
  constraintContext,
  type DdlContext,
  duplicateRelation,
  isIndexName,
  relationExists,
  resolveName,
  tableOfIndex,
} from "./context.js";
import { putTable } from "./put-table.js";
import { withQualifiedSequences } from "./qualified-names.js";
import { checkUnreferenced, registerReferences, unregisterReferences } from "./references.js";
import { guardRows, lockChangedDefinitions, lockModeOf } from "./table-locks.js";
import { truncateTables } from "./truncate.js";
import { checkExpressions, validateExistingRows } from "./validate-rows.js";
import { newView } from "./views.js";

type Of<K extends DdlCommand["kind"]> = Extract<DdlCommand, { readonly kind: K }>;

/**
 * Executes a DDL command by adding its row changes to the context's write set.
 * @returns the command tag
 */
export function executeDdl(command: DdlCommand, ddl: DdlContext): string {
  const tag = dispatch(command, ddl);
  lockChangedDefinitions(command, ddl);
  return tag;
}

function dispatch(command: DdlCommand, ddl: DdlContext): string {
  // Named tables are locked first, so that an error carries the locks on which it depends.
  const locked = (tables: readonly VersionedTable[]) => {
    for (const { name } of tables) ddl.changes.lockTable(name, lockModeOf(command));
    return tables;
  };
  switch (command.kind) {
    case "create-table":
      createTable(command, ddl);
      return "CREATE TABLE";
    case "create-schema":
      createSchema(command, ddl);
      return "CREATE SCHEMA";
    case "drop-schema":
      dropSchema(command, ddl);
      return "DROP SCHEMA";
    case "create-index":
      createIndex(command, ddl);
      return "CREATE INDEX";
    case "create-view":
      createView(command, ddl);
      return "CREATE VIEW";
    case "drop-view":
    case "drop-table":
      dropTables(command, ddl);
      return command.kind === "drop-view" ? "DROP VIEW" : "DROP TABLE";
    case "drop-index":
      for (const path of command.paths) dropIndex(path, command, ddl);
      return "DROP INDEX";
    case "rename-index":
      renameIndex(command, ddl);
      return "ALTER INDEX";
    case "maintain":
      locked(findTables({ ...command, ifExists: false }, ddl));
      return command.tag;
    case "create-extension":
      return "CREATE EXTENSION";
    case "comment":
      comment(command, ddl);
      return "COMMENT";
    case "alter-table":
      for (const table of locked(findTables({ ...command, paths: [command.path] }, ddl)))
        alterTable(table, command.steps, ddl);
      return "ALTER TABLE";
    default:
      truncateTables(locked(findTables({ ...command, ifExists: false }, ddl)), command, ddl);
      return "TRUNCATE TABLE";
  }
}

/**
 * Resolves the schema of a relation and the name under which it is stored: `schema.name`, or just
 * `name` in `public`.
 * @throws SqlError `3F000` if the schema does not exist
 */
function resolveTarget(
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
  if (known === undefined)
    throw new SqlError("3F000", `schema "${schema}" does not exist`, { position });
  // Make the commit fail if a concurrent transaction drops the schema.
  changes.guardVersion(TABLES, known.name, known.version);
  return { name: storedName(schema, localName), schema };
}

function createSchema({ name, ifNotExists, position }: Of<"create-schema">, ddl: DdlContext) {
  const isBuiltIn = ["public", "pg_catalog", "information_schema"].includes(name);
  if (isBuiltIn || ddl.schemas.some(({ schema }) => schema === name)) {
    if (ifNotExists) return;
    throw new SqlError("42P06", `schema "${name}" already exists`, { position });
  }
  const row = schemaDefinition(name);
  ddl.changes.set(TABLES, row.name, encodeDefinition(row));
}

function dropSchema(
  { names, ifExists, isCascade, position }: Of<"drop-schema">,
  ddl: DdlContext,
): void {
  for (const name of names) {
    const known = ddl.schemas.find(({ schema }) => schema === name);
    if (known === undefined && ifExists) continue;
    if (known === undefined)
      throw new SqlError("3F000", `schema "${name}" does not exist`, { position });
    const tables = ddl.tables.filter(({ schema }) => schema === name);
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
      tables.filter(({ view }) => (view !== undefined) === isView).map(qualifiedPath),
    ) as [Name[][], Name[][]];
    if (rest.length > 0) dropTables({ kind: "drop-table", paths: rest, ...all }, ddl);
    if (views.length > 0) dropTables({ kind: "drop-view", paths: views, ...all }, ddl);
    ddl.changes.set(TABLES, known.name, null);
  }
}

function findTables(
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
    if (table !== undefined && (table.view !== undefined) !== isView) {
      const message = `"${name}" is not a ${isView ? "view" : "table"}`;
      throw new SqlError("42809", message, { position });
    }
    if (table !== undefined) return [table];
    if (ifExists && (name === undefined || !relationExists(name, ddl))) return [];
    // `resolveWritable` throws the specific error for an unknown or read-only relation.
    return resolveWritable(relations, { path, position }).table as VersionedTable;
  });
}

function comment({ path, column, ...command }: CommentCommand, ddl: DdlContext): void {
  const { position, isView } = command;
  const [table] = findTables({ paths: [path], ifExists: false, position }, ddl, isView);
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
  putTable(table, after, ddl.changes);
}

const schemaExists = (schema: Name | undefined, { schemas }: DdlContext) =>
  schema?.text === "public" || schemas.some((one) => one.schema === schema?.text);

function createTable(command: Of<"create-table">, ddl: DdlContext): void {
  const { position, ifNotExists, constraints } = command;
  const own = resolveTarget(command.path, position, ddl);
  const { name } = own;
  if (isIndexName(name, ddl.tables) || relationExists(name, ddl)) {
    if (ifNotExists) return;
    throw duplicateRelation(name, position);
  }
  const columns = command.columns.map((spec) => newColumn(spec, constraints, ddl));
  const duplicate = columns.find((one, at) => columns.findIndex((c) => c.name === one.name) !== at);
  if (duplicate !== undefined)
    throw new SqlError("42701", `column "${duplicate.name}" specified more than once`, {
      position,
    });
  const keyspace = ddl.newKeyspace("t");
  const bare = {
    ...own,
    keyspace,
    columns,
    primary: null,
    unique: [],
    indexes: [],
    checks: [],
  };
  const shape = constraintContext(ddl);
  // Add foreign keys last: they may reference a key of this table that is declared after them.
  const ordered = [...constraints].sort(
    (a, b) => Number(a.kind === "foreign") - Number(b.kind === "foreign"),
  );
  const table = ordered.reduce<TableDefinition>(
    (known, one) => withConstraint(known, one, shape),
    withQualifiedSequences(bare, undefined, ddl.relations),
  );
  checkExpressions(table, ddl);
  putTable(undefined, table, ddl.changes);
  registerReferences(table, ddl);
}

function createIndex(command: Of<"create-index">, ddl: DdlContext): void {
  const { path, position, isUnique, ifNotExists } = command;
  const table = resolveWritable(ddl.relations, { path, position }).table as VersionedTable;
  ddl.changes.lockTable(table.name, lockModeOf(command));
  const names = command.columns.map(({ text }) => text);
  const columns = columnOrdinals(table, names, position);
  const name =
    command.name ?? unusedName(table, [unqualifiedName(table), ...names, "idx"].join("_"));
  const stored = storedName(table.schema, name);
  if (isIndexName(stored, ddl.tables) || relationExists(stored, ddl)) {
    if (ifNotExists) return;
    throw duplicateRelation(name, position);
  }
  const index = { name, columns, storageName: newIndexStorageName(table) };
  if (!isUnique) {
    const { where } = command;
    if (where !== null) checkExpressions({ ...table, checks: [{ name, expression: where }] }, ddl);
    const partial = where === null ? index : { ...index, where };
    putTable(table, { ...table, indexes: [...table.indexes, partial] }, ddl.changes);
    return;
  }
  for (const ordinal of columns) checkKeyColumn(table.columns[ordinal] as TableColumn);
  const unique = { ...index, keyspace: ddl.newKeyspace("u"), isConstraint: false };
  const after = { ...table, unique: [...table.unique, unique] };
  putTable(table, after, ddl.changes);
  validateExistingRows(table, after, ddl);
}

function createView(command: CreateView, ddl: DdlContext): void {
  const { position, isReplacing } = command;
  const own = resolveTarget(command.path, position, ddl);
  const { name } = own;
  const before = ddl.tables.find((table) => table.name === name);
  const mayReplace = isReplacing && before?.view !== undefined;
  if (!mayReplace && (isIndexName(name, ddl.tables) || relationExists(name, ddl)))
    throw duplicateRelation(name, position);
  const after = newView(
    command,
    { ...own, keyspace: before?.keyspace ?? ddl.newKeyspace("t") },
    ddl,
  );
  const isSame = (before?.columns ?? []).every(
    (column, at) =>
      column.name === after.columns[at]?.name && column.type === after.columns[at]?.type,
  );
  if (!isSame || after.view?.dependencies.includes(name))
    throw new SqlError("42P16", "cannot change names or types of view columns", {
      position,
      hint: "drop the view first",
    });
  putTable(before, after, ddl.changes);
  // Make the commit fail if a relation that the view reads is dropped or altered concurrently.
  for (const used of after.view?.dependencies ?? []) {
    const table = ddl.tables.find((one) => one.name === used);
    if (table !== undefined) ddl.changes.guardVersion(TABLES, used, table.version);
    ddl.changes.lockTable(used, "access share");
  }
}

/** The views that depend on these relations, directly or transitively. */
function dependentViews(
  names: ReadonlySet<string>,
  { tables }: DdlContext,
): readonly VersionedTable[] {
  const findTables = tables.filter(
    ({ name, view }) => !names.has(name) && view?.dependencies.some((one) => names.has(one)),
  );
  if (findTables.length === 0) return [];
  return [
    ...findTables,
    ...dependentViews(new Set([...names, ...findTables.map(({ name }) => name)]), {
      tables,
    } as DdlContext),
  ];
}

function dropTables(command: DropCommand, ddl: DdlContext): void {
  const named = findTables(command, ddl, command.kind === "drop-view");
  for (const { name } of named) ddl.changes.lockTable(name, lockModeOf(command));
  const views = dependentViews(new Set(named.map(({ name }) => name)), ddl);
  if (views.length > 0 && !command.isCascade) {
    const message = `cannot drop ${named[0]?.name} because other objects depend on it`;
    const detail = `view ${views[0]?.name} depends on it`;
    const hint = "Use DROP ... CASCADE to drop the dependent objects too.";
    throw new SqlError("2BP01", message, { detail, hint });
  }
  // Fail the commit if any table or view definition changes concurrently: the change could add an
  // object that depends on one being dropped.
  if (named.length > 0) ddl.changes.guardRange(TABLES, "");
  const tables = [...named, ...views];
  const dropped = new Set(tables.map(({ name }) => name));
  const shape = constraintContext(ddl);
  for (const table of tables) {
    const others = (table.referencedBy ?? []).filter((name) => !dropped.has(name));
    if (others.length > 0 && !command.isCascade) {
      const message = `cannot drop table ${table.name} because other objects depend on it`;
      const detail = `A foreign key of table ${others[0]} references it.`;
      const hint = "Use DROP ... CASCADE to drop the dependent objects too.";
      throw new SqlError("2BP01", message, { detail, hint });
    }
    for (const name of others) {
      const before = shape.current(name, 1);
      const foreign = (before.foreign ?? []).filter(({ parent }) => parent !== table.name);
      putTable(before, { ...before, foreign }, ddl.changes);
    }
  }
  for (const table of tables) {
    guardRows(table, ddl);
    unregisterReferences(table, dropped, ddl);
    putTable(table, undefined, ddl.changes);
  }
}

function renameIndex(command: Of<"rename-index">, ddl: DdlContext): void {
  const { path, ifExists, name, position } = command;
  const before = path.at(-1)?.text;
  const table = tableOfIndex(resolveName(path, ddl) ?? "", ddl.tables);
  if (table === undefined) {
    if (ifExists) return;
    throw new SqlError("42P01", `relation "${before}" does not exist`, { position });
  }
  const stored = storedName(table.schema, name);
  if (isIndexName(stored, ddl.tables) || relationExists(stored, ddl))
    throw duplicateRelation(name, position);
  const named = <I extends TableIndex>(index: I): I =>
    index.name === before ? { ...index, name } : index;
  const { primary, unique, indexes } = table;
  const renamed = { unique: unique.map(named), indexes: indexes.map(named) };
  putTable(table, { ...table, primary: primary && named(primary), ...renamed }, ddl.changes);
}

function dropIndex(
  path: readonly Name[],
  { ifExists, position }: DropCommand,
  ddl: DdlContext,
): void {
  const name = path.at(-1)?.text;
  const hasName = (index: TableIndex) => index.name === name;
  const table = tableOfIndex(resolveName(path, ddl) ?? "", ddl.tables);
  if (table === undefined) {
    if (ifExists) return;
    throw new SqlError("42704", `index "${name}" does not exist`, { position });
  }
  const unique = table.unique.find(hasName);
  if (table.primary?.name === name || unique?.isConstraint === true) {
    const message = `cannot drop index ${name} because constraint ${name} on table ${table.name} requires it`;
    throw new SqlError("2BP01", message, { position });
  }
  checkUnreferenced(unique, ddl.tables);
  const others = <I extends TableIndex>(list: readonly I[]) => list.filter((one) => !hasName(one));
  const rest = { unique: others(table.unique), indexes: others(table.indexes) };
  putTable(table, { ...table, ...rest }, ddl.changes);
}
