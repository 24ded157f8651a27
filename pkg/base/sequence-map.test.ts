import * as fc from "fast-check";
import { expect, it } from "vitest";
import { SequenceMap } from "./sequence-map.ts";

const key = fc.constantFrom(0, 1, 63, 64, 65, 127, 128, 2 ** 32, 2 ** 32 + 1, 2 ** 50);
const step = fc.tuple(fc.constantFrom("get", "set", "take"), key, fc.nat(3));

it("behaves like a Map that is sorted by key", async () => {
  const property = fc.property(fc.array(step, { minLength: 30 }), (steps) => {
    const map = new SequenceMap<number>();
    const model = new Map<number, number>();
    for (const [method, at, value] of steps) {
      if (method === "set") for (const one of [map, model]) one.set(at, value);
      else expect(map[method](at)).toBe(model.get(at));
      if (method === "take") model.delete(at);
    }
    expect(map.size).toBe(model.size);
    expect(map.values()).toEqual([...model].sort(([a], [b]) => a - b).map(([, value]) => value));
  });
  await fc.assert(property, { numRuns: 50 });
});
