import type { Catalog } from "../catalog/catalog.ts";
import type { Relation } from "../compile/relations.ts";
import { SqlError } from "../errors.ts";
import type { LockTable, TableLockMode } from "../parser/ast.ts";

/** A table-level lock. A statement may list one table in several modes. */
export interface TableLock {
  /** The stored name of a table or view: `schema.name`, or just `name` in `public`. */
  readonly table: string;
  readonly mode: TableLockMode;
}

/**
 * Resolves `LOCK TABLE` to stored names, in statement order. As in PostgreSQL, a view stands for
 * itself and, recursively, for the relations that it reads.
 * @throws SqlError `42P01` for an unknown name, `0A000` for a system catalog or a graph relation
 */
export function resolveLockTable(
  { tables, position }: LockTable,
  relations: Catalog,
): readonly string[] {
  const names = new Set<string>();
  for (const path of tables) {
    const relation = relations.find(path, position);
    if (relation.definition === undefined)
      throw new SqlError("0A000", `LOCK TABLE of "${relation.name}": not supported`, {
        position,
        hint: "only tables and views can be locked; for the graph, use an advisory lock",
      });
    addWithDependencies(relation, relations, names);
  }
  return [...names];
}

function addWithDependencies(
  relation: Relation | undefined,
  relations: Catalog,
  names: Set<string>,
): void {
  if (relation === undefined || names.has(relation.name)) return;
  names.add(relation.name);
  for (const name of relation.definition?.view?.dependencies ?? [])
    addWithDependencies(relations.stored(name), relations, names);
}
