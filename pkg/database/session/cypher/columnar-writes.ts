/** Derives from the columns of a CREATE what other statements derive from their write set. */

import type { JsonValue } from "../../../base/index.ts";
import { type CreationBatch, encodeCreationRows } from "../../../storage/graph/creation-batch.ts";
import { areValidCreations } from "../../../storage/graph/validate.ts";
import type { SchemaDefinition } from "../../../storage/index.ts";
import { mayBeFloats } from "../../../storage/packed-floats.ts";
import {
  EdgeValue,
  NodeValue,
  plainName,
  storedName,
  toStored,
  type Value,
} from "../../../storage/values/index.ts";
import type { CreationColumns, EdgeEntry, Entries, NodeEntry } from "../../cypher/index.ts";

/** @returns undefined if the entities must be sent as a list, which also reports an invalid one */
export function encodeColumns(columns: CreationColumns, level: number): CreationBatch | undefined {
  const { nodes, edges, endIds } = columns;
  const shapes = [
    ...nodes.shapes.map(({ names, keys }) => ({ labels: names, keys: keys.map(storedName) })),
    ...edges.shapes.map(({ names, keys }) => ({ type: names[0]!, keys: keys.map(storedName) })),
  ];
  const values = new Array<JsonValue>(
    2 * columns.length + endIds.length + nodes.values.length + edges.values.length,
  );
  let next = 0;
  for (const table of [nodes, edges]) {
    const firstShape = table === nodes ? 0 : nodes.shapes.length;
    for (let row = 0, at = 0; row < table.ids.length; row += 1) {
      const position = firstShape + table.shapeOf[row]!;
      values[next++] = position;
      values[next++] = table.ids[row]!;
      if (table === edges) {
        values[next++] = endIds[2 * row]!;
        values[next++] = endIds[2 * row + 1]!;
      }
      for (const end = at + shapes[position]!.keys.length; at < end; at += 1) {
        const value = toStored(table.values[at] as Value);
        if (mayBeFloats(value)) return undefined;
        values[next++] = value;
      }
    }
  }
  const rows = { shapes, values };
  return areValidCreations(rows, level, true) ? encodeCreationRows(rows) : undefined;
}

const NONE: ReadonlyMap<string, never> = new Map<string, never>();

/**
 * Builds the entries that the checks and locks of constraints need: without keys, with only the
 * constrained properties, and none for a kind of entity to which no constraint applies.
 */
export function constrainedEntries(
  columns: CreationColumns,
  constraints: readonly SchemaDefinition[],
): Entries {
  const visit = (
    table: CreationColumns["nodes"],
    add: Parameters<typeof table.forEach>[0],
  ): void => {
    const wanted = constraints
      .filter(({ entity }) => (entity === undefined) === (table === columns.nodes))
      .filter(({ label }) => table.shapes.some(({ names }) => names.includes(label)))
      .flatMap(({ properties }) => properties.map(plainName));
    if (wanted.length > 0) table.forEach(add, (key) => wanted.includes(key));
  };
  const nodes = new Map<string, NodeEntry>();
  const edges = new Map<string, EdgeEntry>();
  visit(columns.nodes, (id, labels, properties) => {
    const value = new NodeValue(id, labels, properties);
    nodes.set(id, { key: 0, base: undefined, value, patch: NONE, labels: NONE, deleted: false });
  });
  visit(columns.edges, (id, [type], properties, row) => {
    const { endIds } = columns;
    const value = new EdgeValue(id, type!, endIds[2 * row]!, endIds[2 * row + 1]!, properties);
    edges.set(id, {
      key: 0,
      source: 0,
      target: 0,
      base: undefined,
      value,
      patch: NONE,
      deleted: false,
    });
  });
  return { nodes, edges };
}
