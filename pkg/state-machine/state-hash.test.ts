import { isDeepStrictEqual } from "node:util";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { hashState } from "./state-hash.ts";

const hash = (value: unknown) => hashState(value).hash;
const anything = fc.anything({
  withBigInt: true,
  withDate: true,
  withMap: true,
  withSet: true,
  withTypedArray: true,
});

/** A doubly linked list in a Map, as an LRU cache has it. */
function linkedList(keys: readonly number[], insertion: readonly number[]) {
  const nodes = keys.map((key) => ({ key, previous: {}, next: {} }));
  for (const [at, node] of nodes.entries()) {
    Object.assign(node, { previous: nodes[at - 1] ?? null, next: nodes[at + 1] ?? null });
  }
  return new Map(insertion.map((key) => [key, nodes[keys.indexOf(key)]]));
}

describe("hashState", () => {
  it("SM-6 is equal for a structured clone", async () => {
    const property = fc.property(anything, (value) => hash(value) === hash(structuredClone(value)));
    await fc.assert(property, { seed: 1, numRuns: 500 });
  });

  it("SM-6 distinguishes JSON values as deep equality does", async () => {
    const json = fc.jsonValue({ maxDepth: 2 }).map((value) => JSON.parse(JSON.stringify(value)));
    const property = fc.property(
      json,
      json,
      (a, b) => isDeepStrictEqual(a, b) === (hash(a) === hash(b)),
    );
    await fc.assert(property, { seed: 1, numRuns: 2_000 });
    const similar = [[1, 2], [2, 1], [[1], 2], { a: 1, b: 2 }, { a: 2, b: 1 }, new Set([1, 2])];
    const scalars = [1, "1", 1n, true, null, [], {}, new Map(), new Date(1), Buffer.of(1)];
    expect(new Set([...similar, ...scalars].map(hash)).size).toBe(similar.length + scalars.length);
  });

  it("SM-6 ignores insertion order and undefined properties", () => {
    const pairs = Object.entries({ a: 1, b: 2 });
    const state = (order: typeof pairs) => [
      Object.fromEntries(order),
      new Map(order),
      new Set(order),
    ];
    expect(hash(state(pairs))).toBe(hash(state(pairs.toReversed())));
    expect(hash({ a: 1, b: undefined })).toBe(hash({ a: 1 }));
  });

  it("SM-6 handles cycles and long chains", () => {
    const keys = Array.from({ length: 5_000 }, (_, key) => key);
    expect(hash(linkedList(keys, keys))).toBe(hash(linkedList(keys, keys.toReversed())));
    expect(hash(linkedList(keys, keys))).not.toBe(hash(linkedList(keys.toReversed(), keys)));
  });

  it("never changes, because replicas of different versions compare it", () => {
    const state = {
      text: "a".repeat(100),
      map: new Map([["k", [1.5, 2n, null]]]),
      set: new Set([true]),
    };
    expect(hash(state)).toMatchInlineSnapshot(`4124374876`);
  });

  it("SM-6 visits shared objects a linear number of times, and hashes them like copies", () => {
    let reads = 0;
    const ladder = (length: number) => {
      const jobs: object[] = [];
      for (let id = 0; id < length; id += 1) {
        const needs = jobs.slice(-2);
        jobs.push(
          Object.defineProperty({ needs }, "id", { enumerable: true, get: () => ++reads && id }),
        );
      }
      return jobs;
    };
    for (const length of [50, 99, 101, 2_000]) {
      reads = 0;
      hash(ladder(length));
      expect(reads).toBeLessThan(10 * length);
    }
    expect(hash(ladder(15))).toBe(hash(JSON.parse(JSON.stringify(ladder(15)))));
  });
});
