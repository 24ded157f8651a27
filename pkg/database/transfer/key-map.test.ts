import { expect, it } from "vitest";
import { KeyMap } from "./key-map.ts";

it("agrees with a Map after it has spilled to disk", () => {
  const map = new KeyMap(4 * 1024);
  const values = new Map<string, string>();
  const counts = new Map<string, number>();
  const wrong: string[] = [];
  for (let step = 0, state = 1; step < 6_000; step += 1) {
    state = (state * 48_271) % 2_147_483_647;
    const key = `Person:${state % 2_000}`;
    const count = counts.get(key) ?? 0;
    if (map.get(key) !== values.get(key) || map.increment(key) !== count) wrong.push(key);
    counts.set(key, count + 1);
    values.set(key, `é${step}`.repeat(state % 41));
    map.set(key, values.get(key) as string);
  }
  map.close();
  expect(wrong).toEqual([]);
});
