import { mkdirSync, realpathSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it } from "vitest";
import { testDirectory } from "../../../../test/harness/access.ts";
import { checkNamePatterns } from "./name-patterns.ts";

/** @returns a start of a member with `data/a.txt` and `data/tls/site.key` on its disk */
function member(logged = ["a.txt"]) {
  const directory = realpathSync(testDirectory());
  mkdirSync(`${directory}/data/tls`, { recursive: true });
  for (const name of ["a.txt", "tls/site.key"]) writeFileSync(`${directory}/data/${name}`, "x");
  const dataDir = path.join(directory, ".nornic");
  const settings = { directory, listed: ["data"], dataDir, replicationDir: dataDir, ownPaths: [] };
  return (...local: string[]) =>
    () =>
      checkNamePatterns({ ...settings, local }, (at) => logged.includes(at.path));
}

it("refuses a pattern without a slash that matches an unlogged file, until it is respelled", () => {
  for (const remedy of [["*.key", "data/*.key"], ["./*.key"]]) {
    const start = member();
    for (const _ of [1, 2])
      expect(start("*.key")).toThrow(
        /data\/tls\/site\.key.* '\*\.key,data\/\*\.key'.* '\.\/\*\.key'/,
      );
    expect(start(...remedy)).not.toThrow();
  }
});

it.each(["./*.key", "*/tls", "d*/tls/site.key"])(
  "refuses %s at an upgrade, which would publish what it has kept local",
  (pattern) => {
    const start = member();
    for (const _ of [1, 2]) expect(start(pattern)).toThrow(/data\/tls\/site\.key.*data\//);
    expect(start(pattern, "data/tls")).not.toThrow();
  },
);

it("accepts a pattern with a slash on a new member, and after a start without it", () => {
  expect(member([])("./*.key")).not.toThrow();
  const start = member();
  start()();
  expect(start("./*.key")).not.toThrow();
});

it("accepts a pattern that matches only logged files, or none", () => {
  expect(member()("*.txt", "./*.txt", "./*.pem")).not.toThrow();
});
