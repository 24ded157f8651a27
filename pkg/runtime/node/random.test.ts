import { expect, it } from "vitest";
import { systemRandom } from "./random.ts";

it.each([0, 1, 3, 12, 128, 129, 5000])("returns %i bytes that vary at every position", (count) => {
  const draws = Array.from({ length: 20 }, () => systemRandom.bytes(count));
  for (const bytes of draws)
    expect([bytes.length, bytes.buffer.byteLength]).toEqual([count, count]);
  for (let at = 0; at < count; at++)
    expect(new Set(draws.map((bytes) => bytes[at])).size).toBeGreaterThan(5);
});
