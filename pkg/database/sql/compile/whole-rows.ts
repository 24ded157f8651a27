/** A table's whole row as a value. It is NULL only where an outer join has found no row. */
import type { Expression, Name, Select } from "../parser/ast.ts";
import { list, type Sql, sql } from "./tree.ts";

const ROW_FUNCTIONS = new Set([
  "row_to_json",
  "to_json",
  "to_jsonb",
  "json_agg",
  "jsonb_agg",
  "count",
]);

/** The name in an argument, if the function accepts a whole row and it may be a table's. */
export function rowArgument(functionName: string, argument: Expression): Name | undefined {
  if (!ROW_FUNCTIONS.has(functionName)) return undefined;
  const path =
    argument.kind === "all" ? argument.of : argument.kind === "column" ? argument.path : [];
  return path.length === 1 ? path[0] : undefined;
}

/** Every `rowArgument` of a query and its subqueries. */
export function rowArgumentsIn(select: Select): readonly Name[] {
  const names: Name[] = [];
  const parts = new Set<object>([select]);
  for (const part of parts) {
    const node = part as Expression;
    if (node.kind === "call")
      for (const argument of node.arguments ?? []) {
        const name = rowArgument(node.name, argument);
        if (name !== undefined) names.push(name);
      }
    for (const child of Object.values(part))
      if (typeof child === "object" && child) parts.add(child);
  }
  return names;
}

/** @param markers - see `Table.markers` */
export function ifPresent(markers: readonly Sql[] | undefined, row: Sql): Sql {
  if (markers === undefined) return row;
  const tests = markers.map((marker) => sql`${marker} IS NOT NULL`);
  return sql`iif(${list(tests, " OR ")}, ${row}, NULL)`;
}
