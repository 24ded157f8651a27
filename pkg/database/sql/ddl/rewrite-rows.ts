import { AssignmentMismatch } from "../compile/casts.ts";
import { selectRows } from "../dml/compile.ts";
import { executeDml } from "../dml/execute.ts";
import { SqlError } from "../errors.ts";
import type { Expression } from "../parser/ast.ts";
import { SEQUENCES, type TableDefinition, type VersionedTable } from "../tables/definition.ts";
import { encodeCounter } from "../tables/sequence.ts";
import { ownedSequences } from "./column-sequences.ts";
import type { DdlContext } from "./context.ts";
import { checkExpressions } from "./validate-rows.ts";

/** A column whose value is recomputed for every row. */
export interface RewrittenColumn {
  readonly name: string;
  /** The expression for the new value, evaluated against the old row. */
  readonly value: Expression;
}

/**
 * Rewrites a table for ALTER TABLE, as an UPDATE of all rows that enforces the new constraints. The
 * commit fails with a conflict if another transaction has written to the table meanwhile.
 */
export function rewriteRows(
  before: VersionedTable,
  after: TableDefinition,
  rewritten: readonly RewrittenColumn[],
  ddl: DdlContext,
): void {
  const { source, changes, relations, context, tables, newKeyspace } = ddl;
  const ordinals = rewritten.map(({ name }) => after.columns.findIndex((one) => one.name === name));
  const values = rewritten.map(({ value }, at): Expression => {
    const column = after.columns[ordinals[at] as number] as TableDefinition["columns"][number];
    return { kind: "assigned", of: value, column, position: value.position };
  });
  const columns = after.columns.map((column, ordinal) => {
    const missingValue = before.columns[ordinal]?.missingValue;
    return missingValue === undefined ? column : { ...column, missingValue };
  });
  const update = {
    kind: "update",
    table: { ...after, columns, version: before.version },
    sources: [withUsingHint(() => selectRows(before, values, relations, context))],
    assignedColumns: ordinals,
    checks: checkExpressions(after, ddl).checks,
    conflict: null,
    returning: null,
  } as const;
  // An UPDATE of a table without a primary key reuses each row's storage key, so `newKey` is
  // unused.
  const newKey = () => newKeyspace("t");
  const dml = {
    source,
    changes,
    tables,
    parameters: {},
    newKey,
    text: context.text,
    previous: before,
  };
  const { count } = executeDml(update, dml);
  for (const { owner, counter } of count === 0 ? [] : ownedSequences(after, ddl))
    if (owner !== undefined && owner.ordinal >= before.columns.length)
      changes.set(
        SEQUENCES,
        counter.key,
        encodeCounter(counter.first + BigInt(count) * counter.step),
      );
  changes.guardRange(before.keyspace, "");
}

/** Turns an assignment cast error into PostgreSQL's ALTER TABLE error, which suggests USING. */
function withUsingHint(compile: () => string): string {
  try {
    return compile();
  } catch (error) {
    if (!(error instanceof AssignmentMismatch)) throw error;
    const name = `"${error.column}"`;
    const type = error.columnType;
    throw new SqlError("42804", `column ${name} cannot be cast automatically to type ${type}`, {
      hint: `You might need to specify "USING ${name}::${type}".`,
    });
  }
}
