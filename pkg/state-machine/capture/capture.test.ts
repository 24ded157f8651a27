import { inspect } from "node:util";
import { deserialize, serialize } from "node:v8";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { ApplicationState } from "../application-state.ts";
import { compare } from "./compare.ts";
import { copyAsDecoded, decodeState, encodeTable } from "./state-codec.ts";
import { runAtOnce } from "./steps.ts";

const leaf = fc.anything({
  maxDepth: 1,
  maxKeys: 2,
  withBigInt: true,
  withDate: true,
  withTypedArray: true,
});
/** Containers that refer to each other at random, so that they are shared and form cycles. */
const graphs = fc
  .array(
    fc.tuple(
      fc.nat(3),
      fc.array(fc.tuple(fc.constantFrom("b", "a", "1", "__proto__"), fc.nat(8), leaf), {
        maxLength: 3,
      }),
    ),
    { minLength: 1, maxLength: 5 },
  )
  .map((rows) => {
    const objects = rows.map(([kind]) => [{}, [], new Map(), new Set()][kind] as object);
    for (const [at, [, members]] of rows.entries()) {
      for (const [key, target, other] of members) {
        const object = objects[at];
        const value = objects[target] ?? other;
        if (Array.isArray(object)) object.push(value);
        else if (object instanceof Map) object.set(key === "a" ? value : key, value);
        else if (object instanceof Set) object.add(value);
        else Object.defineProperty(object, key, { value, enumerable: true, configurable: true });
      }
    }
    return objects;
  });

const print = (value: unknown) => inspect(value, { depth: null });
const differenceOf = (one: unknown, other: unknown) =>
  runAtOnce(compare(one, other, () => false)).difference;

function roundTrip(state: object, members: object = {}) {
  const initials = [state];
  const definition = { initial: () => initials.pop() ?? { a: 0, b: 0 }, apply() {}, ...members };
  const bytes = runAtOnce(ApplicationState.initial(definition).serialize());
  return ApplicationState.deserialize(definition, bytes).value;
}

const JSON_SNAPSHOT = {
  snapshot: (state: object) => JSON.stringify(state),
  restore: (text: string) => JSON.parse(text),
};
const via = <T>(restore: (state: T) => object) => ({ snapshot: (state: T) => state, restore });

describe("the snapshot of an application's state", () => {
  it("SM-3 the object table and the copy both equal V8's own round trip", async () => {
    const property = fc.property(graphs, (graph) => {
      const expected = deserialize(serialize(graph));
      for (const actual of [
        decodeState(runAtOnce(encodeTable(graph))),
        runAtOnce(copyAsDecoded(graph)),
      ]) {
        expect(print(actual)).toBe(print(expected));
        expect(differenceOf(actual, expected)).toBeUndefined();
      }
    });
    await fc.assert(property, { seed: 1, numRuns: 200 });
  });

  const job = { id: 1 };
  class Queue extends Array {}
  class Counter {
    #count: number;
    constructor(count: number) {
      this.#count = count;
    }
    read() {
      return this.#count;
    }
  }
  it.each([
    [
      "the order of a Map",
      new Map([
        ["20", 1],
        ["10", 1],
      ]),
      {
        snapshot: Object.fromEntries,
        restore: (fields: object) => new Map(Object.entries(fields)),
      },
      "state differs in its members or their order",
    ],
    [
      "the order of a Set",
      new Set([2, 1]),
      via((set: Set<number>) => new Set([...set].sort())),
      "their order",
    ],
    ["the order of properties", { z: 1, y: 1 }, via(() => ({ y: 1, z: 1 })), "property order"],
    [
      "a shared object",
      { byId: { 1: job }, queue: [job] },
      JSON_SNAPSHOT,
      "which objects are shared",
    ],
    [
      "two equal objects",
      [{ id: 1 }, { id: 1 }],
      via(() => [job, job]),
      "which objects are shared",
    ],
    ["an undefined property", { a: { b: undefined } }, JSON_SNAPSHOT, "state.a.b differs"],
    ["a date", { a: new Date(0) }, JSON_SNAPSHOT, "state.a differs"],
    ["the type of bytes", { a: Int8Array.of(1) }, via(() => ({ a: Buffer.of(1) })), "its class"],
    ["a subclass", { a: new Queue() }, {}, "its class (Queue and Array)"],
    [
      "a getter",
      {
        get size() {
          return 1;
        },
      },
      {},
      "state.size differs",
    ],
    ["a symbol key", { [Symbol("next")]: 1 }, {}, "state.Symbol(next) differs"],
    [
      "a hidden property",
      Object.defineProperty({}, "next", { value: 1 }),
      {},
      "state.next differs",
    ],
    [
      "a private field",
      new Counter(1),
      { snapshot: (one: Counter) => one.read(), restore: () => new Counter(0) },
      "differs",
    ],
  ])("SM-3 is rejected if it changes %s", (_what, state, members, message) => {
    expect(() => roundTrip(state, members)).toThrow(message);
  });

  it("SM-3 may list the state's fields in another order, and reorder what digest sorts", () => {
    expect(
      roundTrip(
        { a: 1, b: 2 },
        via(() => ({ b: 2, a: 1 })),
      ),
    ).toEqual({ a: 1, b: 2 });
    const sorted = (set: Set<number>) => [...set].sort();
    const members = { snapshot: sorted, restore: (all: number[]) => new Set(all), digest: sorted };
    expect(roundTrip(new Set([2, 1]), members)).toEqual(new Set([1, 2]));
  });

  it("SM-3 keeps a dictionary without a prototype", () => {
    expect(Object.getPrototypeOf(roundTrip(Object.create(null)))).toBeNull();
  });

  it("SM-3 holds a long doubly linked list, from format level 8", () => {
    type Link = { id: number; next?: Link; previous?: Link };
    const head: Link = { id: 0 };
    for (let link = head; link.id < 20_000; link = link.next)
      link.next = { id: link.id + 1, previous: link };
    for (const members of [{}, via((state: object) => state)]) {
      let link = roundTrip(head, members) as Link;
      while (link.next?.previous === link) link = link.next;
      expect(link.id).toBe(20_000);
    }
  });

  it("reads the stored form of an object table", () => {
    const state = decodeState(
      Buffer.from(
        "01ff0f6f2204726f777341016f220473656c66410149002400017b01240001220462617265410149002400017b02",
        "hex",
      ),
    ) as { self: unknown };
    expect(print(state)).toBe("<ref *1> [Object: null prototype] { self: [Circular *1] }");
  });
});
