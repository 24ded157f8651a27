import { readFileSync } from "node:fs";
import path from "node:path";
import { expect, it } from "vitest";
import { generatedFiles } from "../bench/page.js";
import { ROOT } from "../harness/nornicd.js";

it("the benchmark page shows the saved results: run `npm run bench -- page`", () => {
  for (const [file, text] of Object.entries(generatedFiles()))
    expect(readFileSync(file, "utf8"), file).toBe(text);
});

it("the README's figures are those of the benchmark page's tables", () => {
  const read = (page: string) => readFileSync(path.join(ROOT, page), "utf8");
  const lines = read("docs/benchmarks.md").split("\n");
  /** The first figure of the row that begins with these cells. */
  const figure = (cells: string) =>
    lines.find((line) => line.startsWith(`| ${cells} | `))?.split(" | ")[2] ?? "";
  const pauses = (signal: string) =>
    ["raft", "pair", "etcd"]
      .map((system) => Number(figure(`\`${signal}\` | ${system}`).replace(",", "")))
      .map((ms) => `${(Math.round(ms / 100) / 10).toFixed(1)} s`);
  const [, section = ""] = /^## Figures$(.*?)^## /ms.exec(read("README.md")) ?? [];
  expect(section.match(/\d+(?:[.,]\d+)*(?: s\b)?/g)).toEqual([
    ...pauses("SIGKILL"),
    ...pauses("SIGSTOP"),
    figure("SQLite write | 1 in flight"),
    figure("SQLite write | 64 in flight"),
    "64",
  ]);
});
