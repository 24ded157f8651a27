import type { JsonValue } from "../../../pkg/base/index.ts";
import type { Conflict } from "../../../pkg/storage/crdt/conflicts/conflict.ts";
import type { Operation, SchemaDefinition } from "../../../pkg/storage/index.ts";
import type { SeededRandom } from "../../support/index.ts";
import { NODE_IDS } from "./random-operations.ts";

/** Extends `NODE_IDS`, so that more than two nodes can share a value. */
export const MORE_NODE_IDS: readonly string[] = ["c", "d"];
const NAMES = ["a", "c2"];
const INDEX = { label: "A", property: "p" };
export const SCHEMA_KEYS: readonly string[] = [...NAMES.map((name) => `d:${name}`), 'i:["A","p"]'];

export type Definition = SchemaDefinition | typeof INDEX;

export function definitionLine(definition: Definition): string {
  if (!("name" in definition)) return JSON.stringify([definition.label, definition.property]);
  const { name, type, label, properties } = definition;
  return JSON.stringify([name, type, label, properties]);
}

/** Schema changes, and writes that are likely to collide under them. */
export function randomSchemaOperations(random: SeededRandom): Operation[] {
  const name = random.pick(NAMES);
  const create: Operation = {
    op: "create_schema",
    name,
    type: random.pick(["index", "unique", "unique", "exists", "key"] as const),
    label: random.pick(["A", "A", "B"]),
    properties: random.pick([["p"], ["p"], ["q"], ["p", "q"]]),
  };
  const put = (): Operation => ({
    op: "put_node",
    id: random.pick([...NODE_IDS, ...MORE_NODE_IDS]),
    labels: random.pick([["A"], ["A", "B"]]),
    properties: random.pick<Record<string, JsonValue>>([{ p: 1 }, { p: 2 }, { p: 1, q: 1 }, {}]),
  });
  const kind = random.below(16);
  if (kind < 4) return [create];
  if (kind < 5) return [{ op: "drop_schema", name }];
  if (kind < 6) return [{ op: "drop_schema", name }, create, put()];
  if (kind < 7) return [{ op: random.pick(["create_index", "drop_index"] as const), ...INDEX }];
  return kind < 14 ? [put()] : [put(), put()];
}

type ShownNode = readonly [key: string, labels: string[], properties: Record<string, JsonValue>];

/**
 * The ids of the conflicts that must be listed, by comparing every node with every other.
 * @param graph - lines of `RegionOutcome.graph`
 * @param schema - lines of `definitionLine`
 */
export function expectedViolations(graph: readonly string[], schema: readonly string[]): string[] {
  const nodes = graph.map((line) => JSON.parse(line) as ShownNode);
  const found: string[] = [];
  for (const line of schema) {
    const [name, type, label, names] = JSON.parse(line) as [string, string, string, string[]?];
    if (names === undefined || type === "index") continue;
    const members = nodes.filter(([, labels]) => labels.includes(label));
    const valuesOf = ([, , properties]: ShownNode) => names.map((one) => properties[one] ?? null);
    for (const node of members) {
      const values = valuesOf(node);
      const isSame = (other: ShownNode) =>
        JSON.stringify(valuesOf(other)) === JSON.stringify(values);
      const isViolated = values.includes(null)
        ? type !== "unique"
        : type !== "exists" && members.some((other) => other[0] < node[0] && isSame(other));
      if (isViolated) found.push(`${node[0]}/constraint:${name}`);
    }
  }
  return found.sort();
}

export const isViolation = ({ field }: Conflict): boolean => field.startsWith("constraint:");

/** @returns the mismatch between the listed and the expected violations, if any */
export function violationProblems(
  { graph, schema }: { readonly graph: readonly string[]; readonly schema: readonly string[] },
  conflicts: readonly Conflict[],
): readonly string[] {
  const listed = conflicts.filter(isViolation).map(({ id }) => id);
  const [is, expected] = [listed.sort().join(), expectedViolations(graph, schema).join()];
  return is === expected ? [] : [`lists [${is}], not [${expected}], for ${schema} in ${graph}`];
}
