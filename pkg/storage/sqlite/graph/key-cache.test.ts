import { expect, it } from "vitest";
import { seededNumbers } from "../../../database/session/cypher/seeded.ts";
import { KeyCache } from "./key-cache.ts";

it.each([
  ["nearly all keys while they fit", 2 ** 24, 0.999, 1],
  ["few keys in a small cache", 2 ** 15, 0.01, 0.2],
])("returns only what a Map has, and %s", (_, bytesMax, hitsMin, hitsMax) => {
  const random = seededNumbers("keys");
  const below = (bound: number) => Math.floor(random() * bound);
  const cache = new KeyCache(bytesMax);
  const model = new Map<string, number>();
  const found = { hits: 0, present: 0, wrong: 0 };
  for (let step = 0; step < 60_000; step += 1) {
    const id = `${["", "é😀", "1000000000"][below(3)]}${below(3_000)}`;
    const key = cache.get(id);
    if (model.has(id)) found.present += 1;
    if (key !== undefined) found[key === model.get(id) ? "hits" : "wrong"] += 1;
    if (below(5) === 0) for (const one of [cache, model]) one.delete(id);
    else cache.set(id, model.set(id, 1 + below(2 ** below(48))).get(id)!);
  }
  expect(found.wrong).toBe(0);
  expect(found.hits / found.present).toBeGreaterThanOrEqual(hitsMin);
  expect(found.hits / found.present).toBeLessThanOrEqual(hitsMax);
});

// At 1/64 of the writer's 72 MiB, these correspond to 1.1 and 2 million nodes.
it.each([
  [17_000, 0.001],
  [31_000, 0.4],
])("a load of %i nodes reads at most %f of its random ends from the store", (nodes, missesMax) => {
  const random = seededNumbers("ends");
  const cache = new KeyCache((72 * 2 ** 20) / 64);
  const idOf = (key: number) => String(10 ** 15 + key);
  for (let key = 1; key <= nodes; key += 1) cache.set(idOf(key), key);
  const found = { misses: 0, wrong: 0 };
  for (let end = 0; end < 3 * nodes; end += 1) {
    const key = 1 + Math.floor(random() * nodes);
    const cached = cache.get(idOf(key));
    if (cached !== key) found[cached === undefined ? "misses" : "wrong"] += 1;
    if (cached === undefined) cache.set(idOf(key), key);
  }
  expect(found.wrong).toBe(0);
  expect(found.misses / (3 * nodes)).toBeLessThanOrEqual(missesMax);
});
