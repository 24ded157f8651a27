import { expect, it } from "vitest";
import { complete } from "./completion.ts";

const names = {
  labels: ["Person", "Place", "Blog post"],
  types: ["KNOWS", "LIVES_IN"],
  properties: ["name", "born"],
  parameters: ["id"],
};

it.each([
  ["MATCH (p:pe", ["Person"]],
  ["MATCH (p:", ["Person", "Place", "`Blog post`"]],
  ["MATCH (p:Person)-[:K", ["KNOWS"]],
  ["MATCH (p)-[:KNOWS|LIV", ["LIVES_IN"]],
  ["MATCH (p:Person {na", ["name"]],
  ["MATCH (p:Person {name: ", undefined],
  ["MATCH (p) WHERE p.b", ["born"]],
  ["MATCH (p) SET p:P", ["Person", "Place"]],
  ["RETURN $", ["id"]],
  ["RETURN ':P", []],
  ["RETURN 'x' AS x ORD", ["ORDER"]],
])("completes %s with the names valid at that position", (text, expected) => {
  const [found] = complete(text, names);
  if (expected === undefined) expect(found).toContain("NULL");
  else expect(found).toEqual(expected);
});
