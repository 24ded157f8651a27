import { expect, it } from "vitest";
import { canonicalText, valueKeyOfText } from "./canonical.ts";
import { DateValue, Float, storedText, type Value } from "./values/index.ts";

const key = (value: Value) => valueKeyOfText(storedText(value));

it("VL-8 equal values have the same index key", () => {
  expect(key(new Float(1))).toBe(key(1));
  expect(key([new Float(-0), "a"])).toBe(key([0, "a"]));
  expect(key(2n ** 60n)).toBe(key(2 ** 60));
  expect(key(2n ** 60n + 1n)).not.toBe(key(2 ** 60));
  expect(key("1970-01-01")).not.toBe(key(new DateValue(0)));
  expect(key('{"$float":1}')).not.toBe(key(1));
});

it("ST-36 canonical JSON equals JSON.stringify except for key order", () => {
  const texts = ["", 'a"b', "a\\b", "\n", "\u0000", "\u007f", "é", "\u2028", "😀", "\ud800", "<&>"];
  const plain = [...texts, -0, 0.1, 1e21, 1e-7, 2 ** 53, true, null, [], {}, [[1], [{ a: [] }]]];
  for (const value of plain) expect(canonicalText(value)).toBe(JSON.stringify(value));
  for (const key of texts)
    expect(canonicalText({ [key]: key })).toBe(JSON.stringify({ [key]: key }));
  const unsorted = { b: [{ y: 1, x: 2 }, 3], a: { Z: 1, z: 2, "10": 3, "9": 4 } };
  expect(canonicalText(unsorted)).toBe('{"a":{"10":3,"9":4,"Z":1,"z":2},"b":[{"x":2,"y":1},3]}');
});
