import { SqlError } from "../errors.ts";
import type { AlterAction, ConstraintSpec, SequenceSpec } from "../parser/ast.ts";
import {
  SEQUENCES,
  storedName,
  TABLES,
  type TableColumn,
  type TableDefinition,
  unqualifiedName,
} from "../tables/definition.ts";
import { decodeDefinition } from "../tables/definition-codec.ts";
import { type Sequence, sequenceCallsIn, sequencesOf } from "../tables/sequence.ts";
import { generatedName } from "./constraints.ts";
import { checkNameIsFree, type DdlContext, isNameTaken } from "./context.ts";
import { sequenceType, withOptions } from "./sequence-options.ts";
import { changeOptions, putSequence, removeSequence } from "./sequences.ts";

/** The sequences that a table's columns own, including the statement's changes so far. */
export function ownedSequences(table: TableDefinition, ddl: DdlContext): readonly Sequence[] {
  const { changes, relations } = ddl;
  const changed = changes.changedKeys(TABLES).flatMap((name) => {
    const data = changes.get(TABLES, name);
    return data === null ? [] : [decodeDefinition(data, 0)];
  });
  const stored = [
    ...relations.sequences.flatMap(({ definition }) => definition ?? []),
    ...changed.filter(({ sequence }) => sequence !== undefined),
  ];
  return sequencesOf([table], stored).filter(({ owner }) => owner !== undefined);
}

export const sequenceOfColumn = (table: TableDefinition, column: TableColumn, ddl: DdlContext) =>
  ownedSequences(table, ddl).find(({ id }) => id === column.sequence);

/** Names the new sequence of a serial or identity column, and stores it unless it has the defaults. */
export function defineColumnSequence(
  table: TableDefinition,
  columnName: string,
  constraints: readonly ConstraintSpec[],
  ddl: DdlContext,
): void {
  const column = table.columns.find(({ name }) => name === columnName) as TableColumn;
  const implicit = column.sequence && sequenceOfColumn(table, column, ddl);
  if (!implicit) return;
  const identity = constraints.find((one) => one.kind === "identity" && one.column === columnName);
  const spec: SequenceSpec = identity?.kind === "identity" ? identity.options : {};
  if (identity !== undefined) sequenceType(column.type, "identity column");
  const isTaken = (name: string) => isNameTaken(storedName(table.schema, name), ddl);
  const name = storedName(
    table.schema,
    spec.name ?? generatedName(table, [columnName], "seq", isTaken),
  );
  if (spec.name !== undefined) checkNameIsFree(name, identity?.position ?? 1, ddl);
  const options = withOptions(implicit.options, spec, true);
  const isImplicit =
    name === implicit.name && JSON.stringify(options) === JSON.stringify(implicit.options);
  if (!isImplicit) putSequence({ ...implicit, name, options }, ddl);
}

/**
 * Drops the sequences whose columns are gone, and keeps the names of the others if their table or
 * column was renamed. Call it after `putTable`.
 * @param after - undefined if the table was dropped
 */
export function updateOwnedSequences(
  before: TableDefinition,
  after: TableDefinition | undefined,
  isCascade: boolean,
  ddl: DdlContext,
): void {
  const kept = after === undefined ? [] : ownedSequences(after, ddl);
  for (const sequence of ownedSequences(before, ddl)) {
    const now = kept.find(({ id }) => id === sequence.id);
    if (now === undefined) removeSequence(sequence, isCascade, ddl);
    else if (now.name !== sequence.name) putSequence({ ...now, name: sequence.name }, ddl);
  }
}

/** SET DEFAULT and DROP DEFAULT, which also decide whether a column is serial. */
export function withDefault(
  table: TableDefinition,
  column: TableColumn,
  text: string | null,
  ddl: DdlContext,
): TableColumn {
  if (column.isAlways !== undefined) {
    const message = `column "${column.name}" of relation "${unqualifiedName(table)}" is an identity column`;
    throw new SqlError("42601", message);
  }
  const [call] = sequenceCallsIn(text);
  const isOnlyCall = call?.start === 0 && call.end === text?.length;
  const called = isOnlyCall ? ddl.relations.sequenceNamed(call.name)?.id : undefined;
  const { sequence: previous, ownedSequences: others = [], ...plain } = column;
  const owned = previous === undefined ? others : [previous, ...others];
  const sequence = owned.find((id) => id === called);
  const released = previous !== sequence && sequenceOfColumn(table, column, ddl);
  if (released) putSequence(released, ddl);
  const rest = owned.filter((id) => id !== sequence);
  return {
    ...plain,
    ...(rest.length === 0 ? {} : { ownedSequences: rest }),
    ...(sequence === undefined ? { default: text } : { sequence, default: null }),
  };
}

/**
 * Makes the commit fail if a sequence that a new default calls is dropped or renamed concurrently.
 * @throws SqlError `42P01` if it does not exist
 */
export function checkCalledSequences(
  table: TableDefinition,
  before: TableDefinition | undefined,
  ddl: DdlContext,
): void {
  for (const [ordinal, column] of table.columns.entries())
    for (const { name } of sequenceCallsIn(column.default)) {
      if (before?.columns[ordinal]?.default === column.default) continue;
      if (ownedSequences(table, ddl).some((own) => own.name === name)) continue;
      const { definition, owner } = ddl.relations.sequenceOf(name);
      const key = (definition ?? owner?.table)?.name as string;
      ddl.changes.guardVersion(TABLES, key, ddl.source.row(TABLES, key).version);
    }
}

/** Applies `SET increment`, `RESTART` and the like, or a new column type, to an identity's sequence. */
export function alterIdentity(
  table: TableDefinition,
  column: TableColumn,
  step: Extract<AlterAction, { readonly kind: "set-identity" | "set-type" }>,
  ddl: DdlContext,
): void {
  const sequence = sequenceOfColumn(table, column, ddl) as Sequence;
  if (step.kind === "set-identity") {
    if (Object.keys(step.options).length > 0) changeOptions(sequence, step.options, ddl);
  } else if (sequence.definition !== undefined) changeOptions(sequence, { type: step.type }, ddl);
}

/** TRUNCATE … RESTART IDENTITY. @returns the table's columns afterwards */
export function restartOwnedSequences(
  table: TableDefinition,
  ddl: DdlContext,
): readonly TableColumn[] {
  const replaced = new Set<string | undefined>();
  for (const sequence of ownedSequences(table, ddl))
    if (sequence.definition !== undefined) changeOptions(sequence, { restart: null }, ddl);
    else {
      ddl.changes.set(SEQUENCES, sequence.counter.key, null);
      replaced.add(sequence.id);
    }
  return table.columns.map((column) =>
    replaced.has(column.sequence) ? { ...column, sequence: ddl.newKeyspace("t") } : column,
  );
}
