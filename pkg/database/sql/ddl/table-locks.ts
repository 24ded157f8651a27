import type { DdlCommand, TableLockMode } from "../parser/ast.ts";
import { TABLES, type TableDefinition } from "../tables/definition.ts";
import type { DdlContext } from "./context.ts";

/**
 * The lock mode of a command on the relation that it names. The modes are PostgreSQL's, except that
 * a change to a definition always excludes writers, whose commit checks its version: COMMENT and
 * ALTER INDEX take SHARE ROW EXCLUSIVE instead of SHARE UPDATE EXCLUSIVE.
 */
export function lockModeOf(command: DdlCommand): TableLockMode {
  switch (command.kind) {
    case "maintain":
      return "share update exclusive";
    case "create-index":
      return "share";
    case "comment":
    case "rename-index":
      return "share row exclusive";
    case "alter-table":
      return command.steps.every(
        (step) => step.kind === "add-constraint" && step.constraint.kind === "foreign",
      )
        ? "share row exclusive"
        : "access exclusive";
    default:
      return "access exclusive";
  }
}

/**
 * Locks each relation whose definition the command has changed, including new names and objects
 * reached by CASCADE. A table that only gains or renames a reference stays readable.
 */
export function lockChangedDefinitions(command: DdlCommand, { changes, tables }: DdlContext): void {
  const isIndirect = command.kind === "create-table" || command.kind === "alter-table";
  for (const name of changes.changedKeys(TABLES)) {
    const isExisting = tables.some((table) => table.name === name);
    if (isIndirect && isExisting) changes.lockTable(name, "share row exclusive");
    else changes.lockTable(name, lockModeOf(command));
  }
}

/**
 * Makes the commit fail if another transaction writes to the table first. Where table locks are
 * node-local, nothing else keeps a row that was written through another node from being dropped
 * with the table, after the transaction has copied the rest.
 */
export function guardRows({ keyspace, view }: TableDefinition, { changes }: DdlContext): void {
  if (view === undefined) changes.guardRange(keyspace, "");
}
