import { SqlError, unsupported } from "../errors.ts";
import type { AlterAction, CreateView, DdlCommand } from "../parser/ast.ts";
import {
  schemaDefinition,
  TABLES,
  type TableDefinition,
  type VersionedTable,
} from "../tables/definition.ts";
import { encodeDefinition } from "../tables/definition-codec.ts";
import { alterTable } from "./alter-table.ts";
import { checkCalledSequences, defineColumnSequence } from "./column-sequences.ts";
import { setComment } from "./comments.ts";
import { newColumn, withConstraint } from "./constraints.ts";
import {
  checkNameIsFree,
  constraintContext,
  type DdlContext,
  findTables,
  isIndexName,
  isNameTaken,
  resolveName,
  resolveTarget,
  schemaExists,
  undefinedSchema,
} from "./context.ts";
import { dependentViews, dropSchemas, dropTables } from "./drop.ts";
import { createIndex, dropIndex, renameIndex } from "./indexes.ts";
import { pinViewColumns } from "./pin-view-columns.ts";
import { putTable } from "./put-table.ts";
import { withQualifiedSequences } from "./qualified-names.ts";
import { registerReferences } from "./references.ts";
import {
  alterSequence,
  createSequence,
  dropSequence,
  findSequence,
  renameSequence,
} from "./sequences.ts";
import { lockChangedDefinitions, lockModeOf } from "./table-locks.ts";
import { truncateTables } from "./truncate.ts";
import { checkExpressions } from "./validate-rows.ts";
import { newView } from "./views.ts";

type Of<K extends DdlCommand["kind"]> = Extract<DdlCommand, { readonly kind: K }>;

/**
 * Executes a DDL command by adding its row changes to the context's write set.
 * @returns the command tag
 */
export function executeDdl(command: DdlCommand, ddl: DdlContext): string {
  (EXECUTORS[command.kind] as (command: DdlCommand, ddl: DdlContext) => void)(command, ddl);
  lockChangedDefinitions(command, ddl);
  if ("tag" in command) return command.tag;
  if (command.kind === "alter-table") return `ALTER ${command.target.toUpperCase()}`;
  if (command.kind === "rename-index") return "ALTER INDEX";
  return command.kind === "truncate"
    ? "TRUNCATE TABLE"
    : command.kind.replace("-", " ").toUpperCase();
}

type Executors = {
  readonly [K in DdlCommand["kind"]]: (
    command: DdlCommand & { readonly kind: K },
    ddl: DdlContext,
  ) => void;
};

const EXECUTORS: Executors = {
  "create-table": createTable,
  "create-schema": createSchema,
  "create-index": createIndex,
  "create-view": createView,
  "create-sequence": createSequence,
  "alter-table": alterRelation,
  "alter-sequence": alterSequence,
  "rename-index": renameIndex,
  "drop-schema": dropSchemas,
  "drop-table": dropTables,
  "drop-view": dropTables,
  "drop-index": (command, ddl) => {
    for (const path of command.paths) dropIndex(path, command, ddl);
  },
  "drop-sequence": (command, ddl) => {
    for (const path of command.paths) {
      const sequence = findSequence({ ...command, path }, ddl);
      if (sequence !== undefined) dropSequence(sequence, command.isCascade, ddl);
    }
  },
  comment: setComment,
  maintain: (command, ddl) =>
    locked(findTables({ ...command, ifExists: false }, ddl), command, ddl),
  truncate: (command, ddl) =>
    truncateTables(
      locked(findTables({ ...command, ifExists: false }, ddl), command, ddl),
      command,
      ddl,
    ),
  "no-op": ({ schema, position }, ddl) => {
    if (schema !== undefined && !schemaExists({ text: schema }, ddl))
      throw undefinedSchema(schema, position);
  },
};

export const isDdl = (command: { readonly kind: string }): command is DdlCommand =>
  Object.hasOwn(EXECUTORS, command.kind);

/** Named tables are locked first, so that an error carries the locks on which it depends. */
function locked(tables: readonly VersionedTable[], command: DdlCommand, { changes }: DdlContext) {
  for (const { name } of tables) changes.lockTable(name, lockModeOf(command));
  return tables;
}

/** ALTER TABLE, VIEW or SEQUENCE. As in PostgreSQL, ALTER TABLE can rename any relation. */
function alterRelation(command: Of<"alter-table">, ddl: DdlContext): void {
  const { target, path, steps, position } = command;
  const name = resolveName(path, ddl) ?? "";
  const stored = ddl.tables.find((one) => one.name === name);
  const isOther = target === "table" && stored === undefined;
  const isSequence =
    target === "sequence" || (isOther && ddl.relations.sequences.some((one) => one.name === name));
  const isView = target === "view" || stored?.view !== undefined;
  if (isSequence) {
    const sequence = findSequence(command, ddl);
    const renamed = newNameOf(steps, "sequence");
    if (sequence !== undefined && renamed !== undefined)
      renameSequence(sequence, renamed, position, ddl);
  } else if (isOther && isIndexName(name, ddl.tables)) {
    const renamed = newNameOf(steps, "index");
    if (renamed !== undefined) renameIndex({ ...command, name: renamed }, ddl);
  } else
    for (const table of locked(
      findTables({ ...command, paths: [path] }, ddl, isView),
      command,
      ddl,
    )) {
      if (isView)
        newNameOf(
          steps.filter(({ kind }) => kind !== "rename-column"),
          "view",
        );
      alterTable(table, steps, ddl);
    }
}

/** @throws SqlError `0A000` for an action other than RENAME TO and OWNER TO */
function newNameOf(steps: readonly AlterAction[], what: string): string | undefined {
  const other = steps.find(({ kind }) => kind !== "rename" && kind !== "keep");
  if (other !== undefined)
    throw unsupported(
      `${other.kind.replaceAll("-", " ").toUpperCase()} for this ${what}`,
      other.position,
    );
  return steps.find((step) => step.kind === "rename")?.name;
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

function createTable(command: Of<"create-table">, ddl: DdlContext): void {
  const { position, ifNotExists, constraints } = command;
  const own = resolveTarget(command.path, position, ddl);
  const { name } = own;
  if (ifNotExists && isNameTaken(name, ddl)) return;
  checkNameIsFree(name, position, ddl);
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
  for (const column of columns) defineColumnSequence(table, column.name, constraints, ddl);
  checkCalledSequences(table, undefined, ddl);
  checkExpressions(table, ddl);
  putTable(undefined, table, ddl.changes);
  registerReferences(table, ddl);
}

function createView(command: CreateView, ddl: DdlContext): void {
  const { position, isReplacing } = command;
  const own = resolveTarget(command.path, position, ddl);
  const { name } = own;
  const before = ddl.tables.find((table) => table.name === name);
  const mayReplace = isReplacing && before?.view !== undefined;
  if (!mayReplace) checkNameIsFree(name, position, ddl);
  const after = newView(
    command,
    { ...own, keyspace: before?.keyspace ?? ddl.newKeyspace("t") },
    ddl,
  );
  const isSame = (before?.columns ?? []).every(
    (column, at) =>
      column.name === after.columns[at]?.name && column.type === after.columns[at]?.type,
  );
  const dependents = [name, ...dependentViews(new Set([name]), ddl.tables).map((one) => one.name)];
  if (after.view?.dependencies.some((one) => dependents.includes(one)))
    throw new SqlError("42P17", `infinite recursion detected in rules for relation "${name}"`);
  // A concurrent replacement of another view could close a cycle.
  if (before !== undefined) ddl.changes.guardRange(TABLES, "");
  if (!isSame)
    throw new SqlError("42P16", "cannot change names or types of view columns", {
      position,
      hint: "drop the view first",
    });
  const columns = after.columns.map((one, at) => ({
    ...one,
    comment: before?.columns[at]?.comment,
  }));
  putTable(before, { ...after, columns, comment: before?.comment }, ddl.changes);
  const names = columns.slice(before?.columns.length).map((column) => column.name);
  if (before !== undefined && names.length > 0)
    pinViewColumns({ before, after, names, position }, ddl);
  // Make the commit fail if a relation that the view reads is dropped or altered concurrently.
  for (const used of after.view?.dependencies ?? []) {
    const table = ddl.tables.find((one) => one.name === used);
    if (table !== undefined) ddl.changes.guardVersion(TABLES, used, table.version);
    ddl.changes.lockTable(used, "access share");
  }
}
