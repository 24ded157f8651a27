import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { RESULTS } from "../bench/page/parts.ts";
import { generatedFiles } from "../bench/page.ts";
import { ROOT } from "../harness/nornicd.ts";

const read = (page: string) => readFileSync(path.join(ROOT, page), "utf8");

/** The figures of the page's row that begins with these cells. */
function figures(cells: string): number[] {
  const start = `| ${cells} | `;
  const row = read("docs/benchmarks.md")
    .split("\n")
    .find((line) => line.startsWith(start));
  if (row === undefined) throw new Error(`The page has no row "${cells}"`);
  return row
    .slice(start.length)
    .split("|")
    .map((cell) => Number(cell.replaceAll(",", "")));
}

const figure = (cells: string) => figures(cells)[0];
const seconds = (ms: number) => `${(Math.round(ms / 100) / 10).toFixed(1)} s`;
const count = (value: number, digits = 3) =>
  value.toLocaleString("en-US", { maximumSignificantDigits: digits });

it("the benchmark page shows the saved results: run `npm run bench -- page`", () => {
  for (const [file, text] of Object.entries(generatedFiles()))
    expect(readFileSync(file, "utf8"), file).toBe(text);
});

it.each([
  ["failover", { cpuModel: "another" }, /different machines: .*another.*\(failover\)/],
  ["soak-files", { cpuModel: "another" }, /different machines: .*another.*\(soak-files\)/],
  ["failover", { variables: { BENCH_ROUNDS: "1" } }, /other variables, "BENCH_ROUNDS=1"/],
  ["failover", { rows: [] }, /has no pauseMs for "raft, SIGKILL"/],
])("no page is written if the result of %s has %j", (name, change, error) => {
  const folder = mkdtempSync(path.join(tmpdir(), "results-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  cpSync(RESULTS, folder, { recursive: true });
  const result = { ...JSON.parse(read(`${RESULTS}/${name}.json`)), ...change };
  writeFileSync(path.join(folder, `${name}.json`), JSON.stringify(result));
  expect(() => generatedFiles(folder)).toThrow(error);
});

it("the README's figures are those of the benchmark page's tables", () => {
  const pauses = (signal: string) =>
    ["raft", "pair", "etcd"].map((system) => seconds(figure(`\`${signal}\` | ${system}`)));
  const [, section = ""] = /^## Figures$(.*?)^## /ms.exec(read("README.md")) ?? [];
  expect(section.match(/\d+(?:[.,]\d+)*(?: s\b)?/g)).toEqual([
    ...pauses("SIGKILL"),
    ...pauses("SIGSTOP"),
    count(figure("SQLite write | 1 in flight")),
    count(figure("SQLite write | 64 in flight")),
    "64",
  ]);
});

it("the figures that the manual repeats are those of the benchmark page's tables", () => {
  const inserts = (column: number) =>
    [1, 32].map((clients) => count(figures(`\`insert\` | ${clients}`)[column], 2)).join(" and ");
  const quoted = (page: string, pattern: RegExp) => pattern.exec(read(`docs/${page}`))?.[1];
  expect
    .soft(
      quoted("guides/existing-applications.md", /#requests\).*? \| (.*) \|/),
      "existing-applications.md",
    )
    .toBe(`${inserts(0)} | ${inserts(1)}`);
  expect
    .soft(quoted("guides/state-machines.md", /\[took (.*?)\]/), "state-machines.md")
    .toBe(seconds(figure("100,000")));
  expect
    .soft(Number(quoted("operations/deploy.md", /(\d+) ms per MB/)), "deploy.md")
    .toBeGreaterThanOrEqual(figure("100 MB in 1,000 files") / 100);
});
