import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { anyFloat, anyInteger, anyStorable } from "../../../test/support/values.ts";
import type { JsonValue } from "../../base/index.ts";
import { canonicalText } from "../canonical.ts";
import { withTypesOf } from "../graph/kept-types.ts";
import {
  DateValue,
  equals,
  Float,
  fromJson,
  fromPlain,
  fromStored,
  groupingKey,
  isList,
  normalizeNumbers,
  order,
  sortKey,
  storedText,
  toJson,
  toPlain,
  toStored,
  type Value,
} from "./index.ts";

const anyNumber = fc.oneof(anyInteger, anyFloat);
/** Generates pairs of values that are often nearly equal. */
const anyPair = fc.oneof(
  fc.tuple(anyStorable, anyStorable),
  fc.tuple(anyNumber, anyNumber),
  anyInteger.map((value): [Value, Value] => [value, Number(value)]),
  fc.tuple(fc.string({ unit: "binary" }), fc.string({ unit: "binary" })),
);

/** Whether a value is or contains one that is not equal to itself under `=`. */
function hasUnequal(value: Value): boolean {
  if (value === null || Number.isNaN(value)) return true;
  if (isList(value)) return value.some(hasUnequal);
  return value instanceof Map && [...value.values()].some(hasUnequal);
}

describe("every value", () => {
  it("VL-6 round-trips through the stored form and its JSON string", async () => {
    await fc.assert(
      fc.property(anyStorable, (value) => {
        const stored = toStored(value);
        expect(fromStored(stored)).toEqual(value);
        expect(fromStored(JSON.parse(storedText(value)) as JsonValue)).toEqual(value);
        expect(storedText(value)).toBe(canonicalText(stored));
      }),
    );
  });

  it("VL-7 has an order-preserving sort key and a grouping key", async () => {
    await fc.assert(
      fc.property(anyPair, ([a, b]) => {
        const sign = Math.sign(order(a, b));
        expect(Math.sign(Buffer.compare(sortKey(a), sortKey(b)))).toBe(sign);
        expect(Math.sign(order(b, a)) + sign).toBe(0);
        expect(groupingKey(a) === groupingKey(b) || Number.isNaN(a)).toBe(
          sign === 0 || Number.isNaN(a),
        );
        expect(equals(a, b) === true).toBe(sign === 0 && !hasUnequal(a));
      }),
      { numRuns: 500 },
    );
  });

  it("VL-8 shares its index key with all equal values", async () => {
    await fc.assert(
      fc.property(anyNumber, anyNumber, (a, b) => {
        const text = (value: Value) => canonicalText(normalizeNumbers(toStored([value])));
        for (const other of [b, Number(toPlain(a)) as Value])
          if (!Number.isNaN(a)) expect(text(a) === text(other)).toBe(order(a, other) === 0);
      }),
    );
  });
});

describe("JSON", () => {
  it("keeps every type with tags", async () => {
    await fc.assert(
      fc.property(anyStorable, (value) => {
        const sent = JSON.parse(JSON.stringify(toJson(value, "exact"))) as JsonValue;
        expect(fromJson(sent, "exact")).toEqual(value);
      }),
    );
  });

  it("a value that is written back in readable form keeps its type", async () => {
    await fc.assert(
      fc.property(anyStorable, (value) => {
        const written = toStored(fromJson(toJson(value, "readable"), "readable"));
        const before = { value: toStored(value) };
        expect(withTypesOf(before, { value: written })).toEqual(before);
      }),
    );
  });

  it("so does an element that has moved, but not a changed value or a malformed tag", () => {
    const day = { $date: "2026-01-31" };
    const before = { days: ["x", day, { at: day }], day, bad: { $int: "x" }, odd: { $when: 1 } };
    const days = [{ at: "2026-01-31" }, "2026-02-01", "x", "2026-01-31"];
    const others = { day: "2026-02-01", bad: "x", odd: 1 };
    expect(withTypesOf(before, { days, ...others })).toEqual({
      days: [{ at: day }, "2026-02-01", "x", day],
      ...others,
    });
  });

  it("is plain data without tags", () => {
    const before = new Map<string, Value>([
      ["born", new DateValue(0)],
      ["$ref", new Float(1)],
      ["big", 2n ** 60n],
    ]);
    const shown = { born: "1970-01-01", $ref: 1, big: "1152921504606846976" };
    expect(toJson(before, "readable")).toEqual(shown);
    expect(fromJson(shown, "readable")).toEqual(new Map(Object.entries(shown)));
    expect(fromJson({ $date: "1970-01-01" }, "readable")).toEqual(
      new Map([["$date", "1970-01-01"]]),
    );
  });
});

describe("JavaScript", () => {
  it("objects round-trip as maps, and errors name an unsupported value", () => {
    const given = { a: [1, 2.5, { b: null }], big: 2n ** 60n, at: new DateValue(3) };
    expect(toPlain(fromPlain(given))).toEqual(given);
    expect(String(fromPlain(new Date(1500)))).toBe("1970-01-01T00:00:01.5Z");
    expect(() => fromPlain({ a: [() => 1] })).toThrow("the parameter.a[0] is a function");
    expect(() => fromPlain({ a: new WeakMap() })).toThrow("the parameter.a is a WeakMap");
    const cyclic: unknown[] = [];
    cyclic.push(cyclic);
    expect(() => fromPlain(cyclic)).toThrow("has a cycle");
  });
});
