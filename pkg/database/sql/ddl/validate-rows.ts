import { prepareWrite } from "../dml/compile.ts";
import { RowExpressions } from "../dml/row-expressions.ts";
import { withMissingValues } from "../dml/row-writer.ts";
import { SqlError } from "../errors.ts";
import { errorFieldsOf, type TableDefinition } from "../tables/definition.ts";
import { ENCODED_NULL, indexKey, splitRow } from "../tables/row-codec.ts";
import type { DdlContext } from "./context.ts";

type Expressions = Pick<DdlContext, "context" | "relations">;

/**
 * An invalid default or CHECK constraint must fail the DDL, and not the first INSERT.
 * @returns a query that evaluates all column defaults, and a query that finds, for each input row,
 * the first CHECK constraint that it violates
 */
export function checkExpressions(table: TableDefinition, { context, relations }: Expressions) {
  const position = 1;
  const own = { name: table.name, columns: [], sql: "", keys: [], isWatched: false, table };
  const into = { path: [], alias: null, with: [], isRecursive: false, position };
  const row = { kind: "insert", into, columns: null, isOverriding: false, rows: null } as const;
  const { sources, checks } = prepareWrite(
    { ...row, conflict: null, returning: null },
    { find: (path, at) => (path.length === 0 ? own : relations.find(path, at)) },
    context,
  );
  return { defaults: sources[0] as string, checks };
}

/**
 * Validates existing rows against new constraints and builds their index entries. The commit fails
 * with a conflict if another transaction has written to the table meanwhile.
 * @throws SqlError if a row violates a new constraint
 */
export function validateExistingRows(
  before: TableDefinition,
  after: TableDefinition,
  ddl: DdlContext,
): void {
  const { changes, source } = ddl;
  const isNew =
    <T>(known: readonly T[] | undefined, identity: keyof T) =>
    (added: T) =>
      !known?.some((one) => one[identity] === added[identity]);
  const unique = after.unique.filter(isNew(before.unique, "keyspace"));
  const foreign = (after.foreign ?? []).filter(isNew(before.foreign, "keyspace"));
  const checks = after.checks.filter(isNew(before.checks, "expression"));
  const required = after.columns.flatMap((column, ordinal) =>
    column.isNotNull && before.columns[ordinal]?.isNotNull !== true ? [ordinal] : [],
  );
  if (unique.length + foreign.length + checks.length + required.length === 0) return;
  for (const { parent } of foreign) changes.lockTable(parent, "share row exclusive");
  const expressions = new RowExpressions({ source, text: ddl.context.text });
  const checked = { ...after, checks };
  for (const [key, data] of source.rows(before.keyspace)) {
    const row = withMissingValues(after, splitRow(data));
    changes.step();
    const missing = required.find((ordinal) => row[ordinal] === ENCODED_NULL);
    if (missing !== undefined) {
      const message = `column "${after.columns[missing]?.name}" of relation "${after.name}" contains null values`;
      const column = after.columns[missing]?.name;
      throw new SqlError("23502", message, { column, ...errorFieldsOf(after) });
    }
    for (const index of unique) {
      const entry = expressions.uniqueKey(after, index, row);
      if (entry === undefined) continue;
      if (changes.get(index.keyspace, entry) !== null) {
        const message = `could not create unique index "${index.name}"`;
        const detail = `Key (${entry}) is duplicated.`;
        throw new SqlError("23505", message, {
          detail,
          constraint: index.name,
          ...errorFieldsOf(after),
        });
      }
      changes.set(index.keyspace, entry, JSON.stringify([key]));
    }
    for (const one of foreign) {
      const entry = indexKey(row, one.columns);
      if (entry === undefined) continue;
      changes.set(one.keyspace, `${entry}|${key}`, JSON.stringify([key]));
      if (changes.guardExistence(one.parentKeyspace, entry)) continue;
      const message = `insert or update on table "${after.name}" violates foreign key constraint "${one.name}"`;
      throw new SqlError("23503", message, { constraint: one.name, ...errorFieldsOf(after) });
    }
    const constraint = expressions.violatedCheck(checked, row);
    if (constraint !== undefined) {
      const message = `check constraint "${constraint}" of relation "${after.name}" is violated by some row`;
      throw new SqlError("23514", message, { constraint, ...errorFieldsOf(after) });
    }
  }
  changes.guardRange(before.keyspace, "");
}
