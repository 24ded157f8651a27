import { expect, it } from "vitest";
import { InFlightMap } from "./in-flight-map.ts";

it("keeps its entries in order while many others are added and removed", () => {
  const map = new InFlightMap<number, string>();
  for (let key = 0; key < 3_000; key += 1) {
    map.set(key, `v${key}`);
    if (key % 1_000 !== 0) expect(map.take(key)).toBe(`v${key}`);
  }
  expect(map.values()).toEqual(["v0", "v1000", "v2000"]);
  expect([map.size, map.get(1_000), map.has(1), map.take(1)]).toEqual([
    3,
    "v1000",
    false,
    undefined,
  ]);
});
