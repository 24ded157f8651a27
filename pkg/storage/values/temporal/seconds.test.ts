import { expect, it } from "vitest";
import { withTypesOf } from "../../graph/kept-types.ts";
import { add, groupingKey, parseTemporal, scalarToString, toJson, toStored } from "../index.ts";

it.each([
  ["datetime", "2020-01-01T10:00Z", "2020-01-01T10:00:00Z"],
  ["datetime", "2020-01-01T00:00-05:00", "2020-01-01T00:00:00-05:00"],
  ["datetime", "2020-01-01T10:00+01:00[Europe/Paris]", "2020-01-01T10:00:00+01:00[Europe/Paris]"],
  ["datetime", "2020-01-01T10:00:01+01:00", "2020-01-01T10:00:01+01:00"],
  ["localdatetime", "-0001-01-01T10:00", "-0001-01-01T10:00:00"],
  ["time", "10:00+01:00", "10:00:00+01:00"],
  ["localtime", "00:00", "00:00:00"],
  ["localtime", "10:00:00.5", "10:00:00.5"],
  ["date", "2020-01-01", "2020-01-01"],
  ["duration", "PT10H", "PT10H"],
] as const)("the %s stored as %s is shown as %s", (kind, stored, shown) => {
  const value = parseTemporal(kind, shown);
  expect(scalarToString(value)).toBe(shown);
  expect(add("at ", value)).toBe(`at ${shown}`);
  expect(toJson(value, "readable")).toBe(stored);
  expect(JSON.stringify(value)).toBe(`"${shown}"`);
  expect(toStored(value)).toEqual({ [`$${kind}`]: stored });
  expect(groupingKey(value)).toBe(`\u0001${kind}${stored.length}:${stored}`);
  expect(withTypesOf({ v: toStored(value) }, { v: stored })).toEqual({ v: toStored(value) });
});
