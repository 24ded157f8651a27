import * as fc from "fast-check";
import { expect, it } from "vitest";
import { fromStoredMap, toStored } from "../../../storage/values/index.ts";
import { copyIfStored, fromPlain } from "../../../storage/values/plain.ts";
import { parametersOf, withTables } from "./parameter-tables.ts";

const ROWS = [
  ...[{ a: 1, b: { $float: 2 } }, { b: null, a: [{ c: 1 }] }, { a: 1 }, { a: 1, b: 2, c: 3 }, {}],
  ...[{ $date: "2020-01-02" }, { $$a: 1 }, JSON.parse('{"__proto__":1}'), { 0: 1 }, [1], null, "a"],
];

it("a list has the same value whether or not it crosses threads as a table", () => {
  let tables = 0;
  for (const usual of ROWS)
    for (const last of ROWS) {
      const rows = [...Array(70).fill(usual), last];
      const parameters = { rows, n: 1, $$rows: rows };
      const sent = structuredClone(withTables({ text: "", parameters }));
      tables += sent.tables?.length ?? 0;
      expect(parametersOf(sent)).toEqual(fromStoredMap(parameters));
    }
  expect(tables).toBe(12);
});

it("the direct copy of a JavaScript parameter equals its conversion", async () => {
  const key = fc.constantFrom("a", "b", "1", "$a", "__proto__");
  const values = fc.anything({ key, withBigInt: true, withDate: true, withMap: true });
  await fc.assert(
    fc.property(values, (value) => {
      const copy = copyIfStored(value);
      fc.pre(copy !== undefined);
      expect(copy).toEqual(toStored(fromPlain(value)));
    }),
    { examples: [[[-0, undefined]]] },
  );
});
