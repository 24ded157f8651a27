import { describe, expect, it } from "vitest";
import {
  add,
  compare,
  DateValue,
  divide,
  EdgeValue,
  equals,
  Float,
  fromStored,
  groupingKey,
  kindOf,
  multiply,
  NodeValue,
  order,
  PathValue,
  subtract,
  toStored,
  type Value,
  ValueError,
} from "./index.ts";

const map = (entries: Readonly<Record<string, Value>>) => new Map(Object.entries(entries));
const BIG = 2n ** 63n - 1n;

describe("numbers", () => {
  it("VL-1 integral floats stay floats", () => {
    const one = new Float(1);
    expect(equals(1, one)).toBe(true);
    expect(groupingKey(1)).toBe(groupingKey(one));
    expect(add(one, 1)).toEqual(new Float(2));
    expect(add(0.5, 0.5)).toEqual(new Float(1));
    expect(fromStored(toStored(one))).toEqual(one);
    expect(kindOf(divide(7, 2))).toBe("integer");
    expect(divide(7, 2)).toBe(3);
    expect(Object.is(multiply(-1, 0), 0)).toBe(true);
  });

  it("VL-5 integers beyond 64 bits are an error", () => {
    expect(add(BIG, -1)).toBe(BIG - 1n);
    expect(subtract(BIG, BIG)).toBe(0);
    expect(add(2 ** 53 - 1, 2)).toBe(2n ** 53n + 1n);
    expect(() => add(BIG, 1)).toThrow(ValueError);
    expect(() => multiply(BIG, 2)).toThrow("does not fit into 64 bits");
    expect(() => divide(1, 0)).toThrow("division by zero");
  });
});

describe("comparison", () => {
  it("a null makes equality unknown unless another element differs", () => {
    expect(equals([1, null], [1, 2])).toBeNull();
    expect(equals([1, null], [2, null])).toBe(false);
    expect(equals(map({ a: null }), map({ a: 1 }))).toBeNull();
    expect(equals(map({ a: 1 }), map({ b: 1 }))).toBe(false);
    expect(equals(Number.NaN, Number.NaN)).toBe(false);
    expect(equals("1", 1)).toBe(false);
  });

  it.each<[Value, Value, boolean | null]>([
    [[1, 0], [1], true],
    [[1, null], [1], true],
    [[1, 2], [1, null], null],
    [[1, "a"], [1, null], null],
    [[1, 2], [3, null], false],
    [Number.NaN, 1, false],
    [Number.NaN, "a", null],
    [1, "1", null],
  ])("%j >= %j is %j", (a, b, expected) => {
    const sign = compare(a, b);
    expect(sign === null ? null : sign >= 0).toBe(expected);
  });

  it("VL-4 types have a total order", () => {
    const node = new NodeValue("1", [], new Map());
    const edge = new EdgeValue("1", "T", "1", "1", new Map());
    const path = new PathValue([node], []);
    const sorted = [
      map({ a: "map" }),
      node,
      edge,
      ["list"],
      path,
      new DateValue(0),
      "text",
      false,
      1.5,
      Number.NaN,
      null,
    ];
    expect([...sorted].reverse().sort(order)).toEqual(sorted);
  });
});

describe("storage", () => {
  it("VL-6 escapes keys that begin with $, so they differ from tags", () => {
    const own = map({ $date: "2020-01-01" });
    expect(toStored(own)).toEqual({ $$date: "2020-01-01" });
    expect(fromStored(toStored(own))).toEqual(own);
    expect(toStored(new DateValue(18262))).toEqual({ $date: "2020-01-01" });
    expect(fromStored({ $date: "2020-01-01" })).toEqual(new DateValue(18262));
  });
});
