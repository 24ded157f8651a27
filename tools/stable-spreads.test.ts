import { expect, it } from "vitest";
import { withStableSpreads } from "./stable-spreads.mjs";

it.each([
  ["f({ ...a, b })", "f({...null, ...a, b })"],
  ["x = {\n  ...{ ...a, ...b },\n  c,\n}", "x = {...null,\n  ...{...null, ...a, ...b },\n  c,\n}"],
])("rewrites %j", (source, expected) => {
  expect(withStableSpreads(source)).toBe(expected);
});

it.each([
  "f({ ...a })",
  "f({ b, ...a })",
  "const { ...rest } = a",
  'f("{ ...a, b }", `{ ...a, b }`) // { ...a, b }',
])("leaves %j unchanged", (source) => {
  expect(withStableSpreads(source)).toBe(source);
});
