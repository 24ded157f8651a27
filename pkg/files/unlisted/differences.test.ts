import { expect, it } from "vitest";
import { differencesOf, type Listing } from "./differences.ts";

const compare = (a: Partial<Listing>, b: Partial<Listing>): string[] =>
  differencesOf(
    new Map(Object.entries({ a, b }).map(([id, one]) => [id, { files: [], streams: [], ...one }])),
  ).map(({ severity, cause }) => `${severity}: ${cause.split(": ")[1]}`);

it("fails for data that a member lacks, and warns of code", () => {
  const files = ["app.js", "key.pem", "extensions/a/index.js", "out.log"];
  expect(compare({ files, streams: ["out.log"] }, { files: ["app.js"] })).toEqual([
    "degraded: key.pem is missing on b",
    "warning: extensions/a/index.js is missing on b",
  ]);
  expect(compare({ files }, { files })).toEqual([]);
});

it("compares a list that was cut off only where it is complete", () => {
  expect(compare({ files: ["a", "b/c"] }, { files: ["b/d"], depth: 2 })).toEqual([
    "degraded: a is missing on b",
  ]);
});
