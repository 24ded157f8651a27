import * as fc from "fast-check";
import { expect, it } from "vitest";
import type { Json } from "../api/types.ts";
import { parseExactJson } from "../values/exact-json.ts";
import { FORMATS } from "./formats.ts";

it.each<[Json, string]>([
  [null, ""],
  ["", '""'],
  ['a,"b"\r\nc', '"a,""b""\r\nc"'],
  ["=1+1", "'=1+1"],
  ["'@a", "''@a"],
  ["\t-1", `"'\t-1"`],
  ["-1", "'-1"],
  [-1, "-1"],
  [{ $int: "-9223372036854775808" }, "-9223372036854775808"],
  [{ $float: 2 }, "2.0"],
  [{ $float: "-0" }, "-0.0"],
  [{ $float: "-Infinity" }, "-Infinity"],
  [1e20, "1e+20"],
  [{ $datetime: "2026-01-31T10:00:00.000000001Z" }, "2026-01-31T10:00:00.000000001Z"],
  [{ $point: [7203, 1, 2.5] }, '"{""srid"":7203,""x"":1,""y"":2.5}"'],
  [{ $$int: [{ $int: "9007199254740993" }, null] }, '"{""$int"":[9007199254740993,null]}"'],
  [
    { $node: { id: "1", labels: [], properties: { d: { $date: "2026-01-31" } } } },
    '"{""id"":""1"",""labels"":[],""properties"":{""d"":""2026-01-31""}}"',
  ],
])("CSV has %j as %j", (value, field) => {
  expect(FORMATS.CSV.row(["a", "b"], [true, value])).toBe(`true,${field}\r\n`);
});

it("a column name is no formula either", () => {
  expect(FORMATS.CSV.head(["-n.a", "b"])).toBe("\uFEFF'-n.a,b\r\n");
});

it("JSON keeps the order of the columns, and every value reads back with its type", async () => {
  const { JSON: json } = FORMATS;
  expect(json.row(["b", "1"], [null, "1e30"], 1)).toBe(',\n{"b":null,"1":"1e30"}');
  const numbers = fc.double({ noNaN: true, noDefaultInfinity: true }).map((value) => value + 0);
  const property = fc.property(fc.array(fc.oneof(numbers, fc.string())), (values) => {
    const text = json.head() + values.map((one, at) => json.row(["v"], [one], at)).join("");
    expect(parseExactJson(text + json.tail)).toEqual(values.map((v) => ({ v })));
  });
  await fc.assert(property, { seed: 1, examples: [[[1e20, -(2 ** 53)]]] });
});
