import { describe, expect, it } from "vitest";
import { Session } from "../../../../test/support/cypher/session.ts";
import { float, type Value } from "../../../storage/values/index.ts";
import { CypherEngine } from "../index.ts";

const session = new Session(new CypherEngine());
const PARAMETERS = new Map<string, Value>([
  ["three", float(3)],
  ["half", 0.5],
]);

const evaluate = (expression: string, before = ""): Value | undefined =>
  session.run(`${before} RETURN ${expression}`, PARAMETERS).rows[0]?.[0];

it("a backslash that starts no escape stands for itself", () => {
  expect(evaluate(String.raw`'\d\t\\d'`)).toBe("\\d\t\\d");
  expect(evaluate(String.raw`'a.1' =~ '\w\.\d'`)).toBe(true);
});

describe("exists()", () => {
  it.each<[string, Value]>([
    ["exists(n.x)", null],
    ["exists(n['x'])", null],
    ["NOT exists(n.x)", null],
    ["n.x IS NOT NULL", false],
    ["exists(m.x)", true],
    ["exists(m.y)", false],
    ["exists(m.y.z)", null],
  ])("%s is %s", (expression, expected) => {
    expect(evaluate(expression, "OPTIONAL MATCH (n:None) WITH n, {x: 1} AS m")).toBe(expected);
  });
});

describe("comparison of maps", () => {
  it.each<[string, Value]>([
    ["{a: 1} < {a: 2}", true],
    ["{a: 1} >= {a: 1.0}", true],
    ["{a: 1} < {a: 0, b: 'x'}", true],
    ["{b: 100, a: 'x'} < {a: '', c: null}", true],
    ["{b: 1, a: 2} < {a: 1, b: 2}", false],
    ["[{a: 1}] < [{a: 2}]", true],
    ["{a: null} <= {a: 1}", null],
    ["{a: 1} < {a: 'x'}", null],
    ["{a: 1} < 1", null],
  ])("%s is %s", (expression, expected) => {
    expect(evaluate(expression)).toBe(expected);
  });
});

describe("integer arguments", () => {
  it.each<[string, Value]>([
    ["range(1, $three)", [1, 2, 3]],
    ["range($three - 1, 8, $three)", [2, 5, 8]],
    ["[x IN [$three] | range(3, x)]", [[3]]],
    ["substring('abcdefg', $three, $three)", "def"],
    ["left('abcd', $three) + right('abcd', $three)", "abcbcd"],
    ["round(1.23456, $three)", 1.235],
    ["datetime.fromepochmillis($three).epochMillis", 3],
    ["date({year: 2020, month: $three}).month", 3],
    ["point({x: 1, y: 2, srid: 7200 + $three}).crs", "cartesian"],
    ["range(9007199254740993, 9007199254740994)", [9007199254740993n, 9007199254740994n]],
  ])("%s", (expression, expected) => {
    expect(evaluate(expression)).toEqual(expected);
  });

  it.each(["range(1, 3.0)", "range(1, $half)", "left('a', 1.0)", "left('a', $half)"])(
    "rejects %s",
    (expression) => {
      expect(() => evaluate(expression)).toThrow(/integer/i);
    },
  );
});

describe("normalize()", () => {
  it.each<[string, Value]>([
    ["normalize('e\u0301')", "\u00e9"],
    ["normalize('\u00e9', 'NFD')", "e\u0301"],
    ["normalize('\ufb01\u00e9', 'NFKC')", "fi\u00e9"],
    ["normalize('\ufb01\u00e9', 'NFKD')", "fie\u0301"],
    ["normalize(null, 'NFC')", null],
  ])("%s", (expression, expected) => {
    expect(evaluate(expression)).toBe(expected);
  });

  it("rejects an unknown form", () => {
    expect(() => evaluate("normalize('a', 'NFX')")).toThrow("Unknown normal form 'NFX'");
  });
});

it.each([
  "datetime({year: 2020, timezone: 'America/New York'})",
  "datetime({epochSeconds: 1577854800, timezone: 'America/New York'})",
  "datetime('2020-01-01T00:00[America/New York]')",
  "datetime.truncate('year', date('2020-05-05'), {timezone: 'America/New York'})",
])("a space in a zone name stands for an underscore: %s", (expression) => {
  expect(String(evaluate(expression))).toBe("2020-01-01T00:00-05:00[America/New_York]");
});
