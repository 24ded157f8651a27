import { expect, it } from "vitest";
import { suggest } from "./completion.ts";

const known = {
  labels: ["Person", "a`b"],
  types: ["KNOWS"],
  keys: ["name"],
  functions: ["size", "vector.similarity.cosine"],
  procedures: ["db.labels"],
  parameters: ["limit"],
};

it.each([
  ["MATCH (n:Pe", 2, ["Person", "`a``b`"]],
  ["MATCH (n {x: '['}) WHERE n:A|", 0, ["Person", "`a``b`"]],
  ["MATCH (n)-[r:", 0, ["KNOWS"]],
  ["RETURN [(a)-->(b:P", 1, ["Person", "`a``b`"]],
  ["MATCH (n) WHERE EXISTS { (n)-[:A|K", 1, ["KNOWS"]],
  ["RETURN n.na", 2, ["name"]],
  ["RETURN vector.s", 8, ["vector.similarity.cosine"]],
  ["CALL db.l", 4, ["db.labels"]],
  ["RETURN $", 0, ["limit"]],
])("completes %s", (before, typed, texts) => {
  const found = suggest(before, known, false);
  expect([found?.typed, found?.options.map(({ apply }) => apply)]).toEqual([typed, texts]);
});

it("completes a command only where a statement could begin", () => {
  const first = (before: string) => suggest(before, known, false)?.options[0]?.apply;
  expect([":", "RETURN 1;\n:p", ":begin\n  :p"].map(first)).toEqual(Array(3).fill(":param"));
  expect(first("MATCH (n\n  :P")).toBe("Person");
});

it.each([
  "RETURN 'n.",
  'RETURN "a\\" n:',
  "// n.",
  "/* a\nn:",
  "RETURN 1.",
  "MATCH ",
  "CREATE ({a:",
])("offers nothing after %s", (before) => expect(suggest(before, known, false)).toBeUndefined());
