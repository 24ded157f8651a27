import * as fc from "fast-check";
import { expect, it } from "vitest";
import { entitiesIn } from "./entities.ts";
import { parseExactJson } from "./exact-json.ts";
import { literal } from "./literal.ts";

it("every 64-bit integer is shown with the digits that were typed", async () => {
  const integers = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
  const property = fc.property(
    integers,
    (value) => literal(parseExactJson(`[${value}]`)) === `[${value}]`,
  );
  await fc.assert(property, { seed: 1 });
});

it("the literal decides a number's type, and digits in strings stay text", () => {
  expect(parseExactJson('[1, 1.0, 1.5, 1e2, -0.0, 1e300, "a\\" 1.0", {"1.0": 2}]')).toEqual([
    1,
    { $float: 1 },
    1.5,
    { $float: 100 },
    { $float: "-0" },
    1e300,
    'a" 1.0',
    { "1.0": 2 },
  ]);
  expect(() => parseExactJson("9223372036854775808")).toThrow("64 bits");
  expect(() => parseExactJson("1e999")).toThrow("FLOAT");
  expect(() => parseExactJson("{a: 1}")).toThrow(SyntaxError);
});

it("a number inside a typed tag keeps the type of that tag", () => {
  const typed = `[{"$point":[4326,10.0,59.0]}, {"$float":1.0}, {"$float":-0.0}, {"$float":"NaN"},
    {"$float":9007199254740993}, {"$int":9007199254740993}, {"$int":5}, {"$$float":1.0}]`;
  expect(parseExactJson(typed)).toEqual([
    { $point: [4326, 10, 59] },
    { $float: 1 },
    { $float: "-0" },
    { $float: "NaN" },
    { $float: 2 ** 53 },
    { $int: "9007199254740993" },
    { $int: "5" },
    { $$float: { $float: 1 } },
  ]);
});

const a = { id: "a", labels: ["A b"], properties: { $$int: "1" } };
const b = { id: "b", labels: [], properties: {} };
const edge = { id: "e", from: "b", to: "a", type: "T", properties: { f: { $float: 2 } } };
const path = { $path: { nodes: [a, b], edges: [edge] } };

it("values are shown in Cypher's notation", () => {
  expect(literal(path)).toBe('(:`A b` {`$int`: "1"})<-[:T {f: 2.0}]-()');
  expect(literal([{ $date: "2026-01-31" }, { $float: "NaN" }, 2 ** 63, null, "null"])).toBe(
    '[date("2026-01-31"), NaN, 9.223372036854776e+18, null, "null"]',
  );
  expect(literal(Array(1_000_000).fill(1), 7)).toBe("[1, 1, … (truncated)");
});

it("entities are found once at any depth, and a user's map that looks like one is not", () => {
  const rows = [[{ nested: [path] }, { $node: a }, { $$node: { id: "c" } }]];
  expect(entitiesIn(rows)).toEqual({ nodes: [a, b], edges: [edge] });
});
