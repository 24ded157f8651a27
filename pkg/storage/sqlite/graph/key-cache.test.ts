import { expect, it } from "vitest";
import { seededNumbers } from "../../../database/session/cypher/seeded.js";
import { KeyCache } from "./key-cache.js";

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
