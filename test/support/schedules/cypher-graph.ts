/**
 * The graph that every Cypher schedule starts from: `(h1:Hub)-[:HAS]->(i1:Item {k, x, y})`, and the
 * same for `h2` and `i2`. In the lock model, item 1 has the lock `i1` and the keys `i1.x` and `i1.y`.
 */

import type { SeededRandom } from "../../../pkg/simulation/index.ts";
import { bit } from "./family.ts";
import type { ModelStatement, ModelView } from "./lock-model.ts";
import type { Command, Step } from "./schedule.ts";

export const CYPHER_SCHEMA = ["CREATE CONSTRAINT FOR (n:Key) REQUIRE n.k IS UNIQUE"];

export const write = (text: string, model: ModelStatement): Step => ({
  kind: "statement",
  text,
  model,
});

export const read = (text: string, model: ModelStatement): Step => ({
  ...write(text, model),
  isReadOnly: true,
});

export const batch = (commands: readonly Command[], model: ModelStatement): Step => ({
  ...write(JSON.stringify(commands), model),
  commands,
});

export function setItem(view: ModelView, k: number, values: Record<string, number>): undefined {
  view.lock(`i${k}`);
  for (const [property, value] of Object.entries(values)) view.set(`i${k}.${property}`, value);
}

export const property = (view: ModelView, k: number, name: "x" | "y") =>
  view.get(`i${k}.${name}`) as number;

export function initialGraph(random: SeededRandom): Step[] {
  // With `_lock` already present, `SET n._lock = true` changes nothing.
  const lock = bit(random) === 1 ? { _lock: true } : {};
  const items = [1, 2].map((k) => ({ k, x: bit(random), y: bit(random) }));
  const commands = items.flatMap((item) => [
    { op: "put_node", id: `i${item.k}`, labels: ["Item"], properties: { ...item, ...lock } },
    { op: "put_node", id: `h${item.k}`, labels: ["Hub"] },
    { op: "put_edge", id: `e${item.k}`, from: `h${item.k}`, to: `i${item.k}`, type: "HAS" },
  ]);
  const create = batch(commands, (view): undefined => {
    for (const { k, x, y } of items) setItem(view, k, { x, y });
  });
  const text = `items ${JSON.stringify(items.map((item) => ({ ...item, ...lock })))}`;
  return [write("MATCH (n) DETACH DELETE n", () => []), { ...create, text }];
}

/** Binds an item to `name`: by id, by label, or from a neighbour. */
export const reach = (random: SeededRandom, k: number, name = "n") =>
  random.pick([
    `MATCH (${name}) WHERE elementId(${name}) = 'i${k}'`,
    `MATCH (${name}:Item {k: ${k}})`,
    `MATCH (h${k})-[:HAS]->(${name}) WHERE elementId(h${k}) = 'h${k}'`,
  ]);

export const ITEMS = read("MATCH (n:Item) RETURN n.k, n.x, n.y", (view) =>
  [1, 2].map((k) => [k, property(view, k, "x"), property(view, k, "y")]),
);
