import { corruptionError } from "../../integrity/corruption.ts";
import type { Key } from "../../keyed-graph.ts";

/**
 * Wraps a query of integers, so that it returns them row after row in one string. That costs a
 * quarter of what the binding takes to convert the rows.
 */
export function keyList(columns: string, query: string): string {
  const row = columns.includes(",") ? `concat_ws(',', ${columns})` : columns;
  return `SELECT '[' || group_concat(${row}) || ']' FROM (${query})`;
}

/** Decodes the result of a `keyList`. */
export function parseKeys(text: unknown): readonly Key[] {
  try {
    return JSON.parse((text as string | null) ?? "[]");
  } catch (cause) {
    throw corruptionError("an index of the graph", cause);
  }
}
