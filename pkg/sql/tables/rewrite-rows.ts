import { SqlError } from "../errors.js";
import type { Expression } from "../parser/tree.js";
import { type KnownTable, SEQUENCES, type TableDefinition } from "./definition.js";
import type { DefinitionWorld } from "./definition-world.js";
import { checkExpressions } from "./fit-rows.js";
import { selectRows } from "./prepare-write.js";
import { runWrite } from "./run-write.js";

/** A column whose value is recomputed for every row. */
export interface RewrittenColumn {
  readonly name: string;
  /** Evaluated against the old row. */
  readonly value: Expression;
}

/**
 * Rewrites a table for ALTER TABLE, as an UPDATE of all rows that enforces the new constraints. The
 * whole table is guarded, so a concurrent write causes a conflict.
 */
export function rewriteRows(
  before: KnownTable,
  after: TableDefinition,
  rewritten: readonly RewrittenColumn[],
  world: DefinitionWorld,
): void {
  const { source, changes, relations, context, tables, newSpace } = world;
  const places = rewritten.map(({ name }) => after.columns.findIndex((one) => one.name === name));
  const values = rewritten.map(({ value }, at): Expression => {
    const column = after.columns[places[at] as number] as TableDefinition["columns"][number];
    return { kind: "assigned", of: value, column, position: value.position };
  });
  const columns = after.columns.map((column, place) => {
    const missing = before.columns[place]?.missing;
    return missing === undefined ? column : { ...column, missing };
  });
  const update = {
    kind: "update",
    table: { ...after, columns, version: before.version },
    sources: [castable(() => selectRows(before, values, relations, context))],
    places,
    checks: checkExpressions(after, world).checks,
    conflict: null,
    returning: null,
  } as const;
  // Existing rows keep their row keys.
  const keeper = { source, changes, tables, given: {}, newKey: () => newSpace("t") };
  const { count } = runWrite(update, keeper);
  for (const { sequence } of after.columns.slice(before.columns.length))
    if (sequence !== undefined)
      changes.set(SEQUENCES, sequence, JSON.stringify([String(count + 1)]));
  changes.whole.push({ space: before.space, prefix: "", ...source.many(before.space, "") });
}

/** Turns an assignment cast error into PostgreSQL's ALTER TABLE error, which suggests USING. */
function castable(compile: () => string): string {
  try {
    return compile();
  } catch (error) {
    const [, name, type] =
      /^column (".*") is of type (.*) but /.exec(String(Object(error).message)) ?? [];
    if (name === undefined) throw error;
    throw new SqlError("42804", `column ${name} cannot be cast automatically to type ${type}`, {
      hint: `You might need to specify "USING ${name}::${type}".`,
    });
  }
}
