import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, expect, it } from "vitest";
import { ROOT } from "../harness/nornicd.js";
import { releasesFrom, unpackReleased } from "../harness/released-files.js";
import { findTypeBreaks } from "../support/type-breaks.js";

const ENTRY_POINTS = [
  "pkg/api/index",
  "pkg/api/storage",
  "test/contract/index",
  "cmd/testing/index",
];

const folder = mkdtempSync(path.join(tmpdir(), "released-types-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

it("a program that compiles against the declarations of a release still compiles", () => {
  const modules = releasesFrom("20ce6cc").flatMap((release) => {
    const root = unpackReleased(release, "types", path.join(folder, release));
    writeFileSync(path.join(root, "package.json"), '{"type": "module"}');
    symlinkSync(path.join(ROOT, "node_modules"), path.join(root, "node_modules"));
    const entries = release === "20ce6cc" ? ENTRY_POINTS : [...ENTRY_POINTS, "pkg/api/sqlite"];
    return entries.map(
      (entry) =>
        [path.join(root, "types", `${entry}.d.ts`), path.join(ROOT, `${entry}.ts`)] as const,
    );
  });
  // Only `openGraph` can call this constructor: the package exports no way to create its argument.
  const breaks = findTypeBreaks(modules).filter((text) => !text.startsWith("Graph(0)."));
  expect(breaks).toEqual([]);
});

it("the comparison reports each kind of break, and no addition", () => {
  const changes = [
    ["type A = 1", "type Renamed = 1", "A is missing"],
    [
      "function b(): Promise<{ x: 1 }[]>",
      "function b(): Promise<{ y: 1 }[]>",
      "b()<0><0>.x is missing",
    ],
    ["function c(o: { x: 1 }): void", "function c(o: { x: 1; y: 1 }): void", "c(0).y is required"],
    ["function d(): void", "function d(x: 1): void", "d() needs more arguments"],
    ["type E = { x: string }", "type E = { x?: string }", "E.x may be missing"],
    ["function f(x: 1 | 2 | 3): void", "function f(x: 1 | 2): void", "f(0) no longer includes 3"],
    [
      "function g(on: (x: string) => void): void",
      "function g(on: (x: string | 1) => void): void",
      "g(0)(0) is no longer string",
    ],
    [
      "function h(o: { x: 1 }): { x: 1 | 2 }",
      "function h(o: { x: 1; y?: 1 }, z?: 1): { x: 1 | 2 | 3; y: 1 }",
    ],
  ];
  const write = (column: number): string => {
    const file = path.join(folder, `version-${column}.d.ts`);
    writeFileSync(file, changes.map((row) => `export declare ${row[column]};`).join("\n"));
    return file;
  };
  const expected = changes.flatMap((row) => row[2] ?? []);
  expect(findTypeBreaks([[write(0), write(1)]]).sort()).toEqual(expected.sort());
});
