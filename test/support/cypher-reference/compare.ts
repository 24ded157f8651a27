/** Decides whether a result is one of those that the reference allows. */

import { isList, isNumber, type Value } from "./graph.ts";
import type { Expected } from "./reference/clauses.ts";
import type { Cell, Result } from "./subject.ts";

type Shown = Value | Cell;

function showProperties(properties: Readonly<Record<string, Shown>>): string {
  const keys = Object.keys(properties).sort();
  return `{${keys.map((key) => `${key}: ${show(properties[key]!)}`).join(", ")}}`;
}

/**
 * The canonical text of a value. It does not distinguish 1 from 1.0, because DISTINCT, grouping,
 * `min` and `max` may return either. Numbers have 12 digits, which absorbs the rounding of `avg`.
 */
function show(value: Shown): string {
  if (isNumber(value as Value)) return String(Number(Number(value).toFixed(12)));
  if (value === null || typeof value !== "object") return JSON.stringify(value);
  if ("length" in value) return `[${value.map(show).join(", ")}]`;
  if ("nodes" in value) return `path(${show(value.nodes)}, ${show(value.relationships)})`;
  const properties = showProperties(value.properties);
  if ("type" in value) return `[:${value.type} ${properties}]`;
  return `(${value.labels
    .toSorted()
    .map((label) => `:${label}`)
    .join("")} ${properties})`;
}

function showRow(row: readonly Shown[], { columns }: Expected): string {
  const cells = row.map((cell, at) =>
    columns[at]?.unordered && isList(cell as Value)
      ? `[${(cell as Shown[]).map(show).sort().join(", ")}]`
      : show(cell),
  );
  return cells.join(" | ");
}

export const rowCountOf = ({ ties, skip, limit }: Expected): number =>
  Math.min(limit, Math.max(0, ties.flat().length - skip));

/**
 * Returns the first difference, if any. Each row must come from the group of ties that covers its
 * position, and no row of a group may be returned more often than the group contains it.
 */
export function findDifference(expected: Expected, actual: Result): string | undefined {
  const columns = expected.columns.map(({ name }) => name).join(", ");
  if (actual.columns.join(", ") !== columns) return `expected the columns ${columns}`;
  const count = rowCountOf(expected);
  if (actual.rows.length !== count) return `expected ${count} rows, got ${actual.rows.length}`;
  const groupAt = expected.ties.flatMap((ties) => {
    const remaining = ties.map((row) => showRow(row, expected));
    return ties.map(() => remaining);
  });
  for (const [at, row] of actual.rows.entries()) {
    const remaining = groupAt[expected.skip + at]!;
    const found = remaining.indexOf(showRow(row, expected));
    if (found === -1) return `row ${at + 1} is not expected at that position`;
    remaining.splice(found, 1);
  }
  if (expected.alternative && findDifference(expected.alternative, actual))
    return "expected a division by zero";
  return undefined;
}

/** One line per row, prefixed with the number of its group of ties. */
export const showExpected = (expected: Expected): string[] =>
  expected.ties.flatMap((ties, at) => ties.map((row) => `${at + 1}: ${showRow(row, expected)}`));

export const showActual = (actual: Result, expected: Expected): string[] =>
  actual.rows.map((row) => showRow(row, expected));
