import * as fc from "fast-check";
import { expect, it } from "vitest";
import { IdempotencyCache } from "./idempotency-cache.ts";

/** A cache over a log that starts at index 1 and records each entry's request id. */
function open(window: number, seed?: number) {
  const ids = new Map<number, string>();
  let loads = 0;
  const memory = new IdempotencyCache({
    window,
    seed,
    idAt: (index) => {
      loads += 1;
      return ids.get(index);
    },
  });
  const apply = (id: string): number | undefined => {
    const index = ids.size + 1;
    const known = id === "" ? undefined : memory.find(id, index);
    ids.set(index, id);
    memory.advance(index, 0);
    if (id !== "" && known === undefined) memory.add(id, index);
    return known;
  };
  return { memory, ids, apply, looks: () => loads };
}

it("ST-8 an id is retained for exactly the window, whatever the hash seed", async () => {
  const id = fc.constantFrom("", ...Array.from({ length: 12 }, (_, n) => `request-${n}`));
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 9 }),
      fc.integer(),
      fc.array(id),
      (window, seed, list) => {
        const { memory, ids, apply } = open(window, seed);
        const remembered = new Map<string, number>();
        for (const [at, one] of list.entries()) {
          const index = at + 1;
          const before = remembered.get(one);
          const expected = before !== undefined && index - before < window ? before : undefined;
          expect(apply(one)).toBe(expected);
          if (one !== "" && expected === undefined) remembered.set(one, index);
        }
        const applied = [...remembered.values()].sort((a, b) => a - b);
        const entries = applied.map((index) => {
          return { index, timestampMs: 0, requestId: ids.get(index) as string };
        });
        memory.reload(0, entries);
        for (const [one, index] of remembered) {
          const isKept = list.length + 1 - index < window;
          expect(memory.find(one, list.length + 1)).toBe(isKept ? index : undefined);
        }
      },
    ),
  );
});

it("ST-8 a hash collision is not mistaken for a duplicate request", () => {
  const { memory, apply, looks: loads } = open(100_000);
  for (let n = 0; n < 100_000; n += 1) apply(`first-${n}`);
  const before = loads();
  for (let n = 0; n < 200_000; n += 1) expect(memory.find(`second-${n}`, 100_000)).toBe(undefined);
  expect(loads()).toBeGreaterThan(before);
});
