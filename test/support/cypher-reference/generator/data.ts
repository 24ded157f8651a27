/** Generates graphs, indexes and parameters from small domains, so that values often collide. */

import type { Graph, Literal, Node, Properties } from "../graph.ts";
import type { Parameters } from "../query.ts";
import type { Source } from "./source.ts";

export const LABELS = ["A", "A", "B", "B", "C"];
export const TYPES = ["R", "R", "S", "S", "T"];

/** The floats are multiples of 0.5, so that a sum does not depend on the order of its terms. */
const NUMBERS = [0n, 1n, 1n, 2n, 2n, 3n, -1n, 1, 2, 1.5];
export const STRINGS = ["", "a", "a", "ab", "abc", "b", "ba", "1"];
const MIXED = [...NUMBERS, "a", "ab", "b", "1", true, false, [], [1n], [1], [1n, 2n], ["a"]];

/** The values of each property. `id` also tells entities apart in results. */
const DOMAINS = {
  id: [0n, 1n, 2n, 3n, 4n, 5n],
  num: NUMBERS,
  str: STRINGS,
  mix: MIXED,
} satisfies Record<string, readonly Literal[]>;

export type Key = keyof typeof DOMAINS;
export const DATA_KEYS = ["num", "str", "mix"] as const;
export const KEYS = ["id", "num", "num", "str", "mix", "mix"] as const;

export const valueFor = (source: Source, key: Key): Literal => source.pick<Literal>(DOMAINS[key]);

export function generateProperties(source: Source, id: number): Properties {
  const keys = DATA_KEYS.filter(() => source.percent(75));
  return { id: BigInt(id), ...Object.fromEntries(keys.map((key) => [key, valueFor(source, key)])) };
}

export const generateLabels = (source: Source): string[] => [
  ...new Set(source.several(source.percent(15) ? 0 : 1, 2, () => source.pick(LABELS))),
];

export function generateGraph(source: Source): Graph {
  const nodes = source.several(3, 8, (id): Node => {
    const labels = generateLabels(source);
    return { kind: "node", labels, properties: generateProperties(source, id) };
  });
  const graph: Graph = { nodes, relationships: [] };
  const count = source.random.between(nodes.length - 1, nodes.length + 3);
  for (let id = 0; id < count; id += 1) {
    const { start, end } = source.choose(
      [6, () => ({ start: source.pick(nodes), end: source.pick(nodes) })],
      [id > 0 && 1, () => source.pick(graph.relationships)],
    );
    const type = source.pick(TYPES);
    const properties = generateProperties(source, id);
    graph.relationships.push({ kind: "relationship", type, start, end, properties });
  }
  return graph;
}

/** CREATE INDEX statements. A quarter of the graphs have none. */
export function generateIndexes(source: Source): string[] {
  if (source.percent(25)) return [];
  const columns = ["n.id", "n.num", "n.str", "n.mix", "n.num, n.str", "n.mix, n.num"];
  const targets = [
    ...new Set([
      ...LABELS.map((label) => `(n:${label})`),
      ...TYPES.map((type) => `()-[n:${type}]-()`),
    ]),
  ];
  return targets
    .flatMap((target) => columns.map((on) => `CREATE INDEX FOR ${target} ON (${on})`))
    .filter(() => source.percent(50));
}

/** One parameter for each property, and a list. JSON cannot express the float 1.0. */
export function generateParameters(source: Source): Parameters {
  const value = (key: Key) => (source.percent(8) ? null : valueFor(source, key));
  return {
    ...Object.fromEntries(["id" as const, ...DATA_KEYS].map((key) => [key, value(key)])),
    list: source.several(0, 4, () => value("mix")),
  };
}
