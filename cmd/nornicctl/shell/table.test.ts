import stringWidth from "string-width";
import { expect, it } from "vitest";
import { TableRenderer } from "./table.ts";

const draw = (columns: string[], rows: string[][], width?: number) => {
  const drawer = new TableRenderer(columns, rows, width);
  return drawer.head() + rows.map((row) => drawer.row(row)).join("") + drawer.line();
};

it("fits a table to the terminal without dropping characters", () => {
  const long = "abcdefghij".repeat(9);
  const lines = draw(["short", "long"], [["1", long]], 40)
    .trimEnd()
    .split("\n");
  expect(lines.map((line) => stringWidth(line))).toEqual(lines.map(() => 40));
  expect(lines.join("").replace(/[^a-j]/g, "")).toContain(long);
});

it("aligns wide characters and escapes control characters", () => {
  const shown = draw(["name"], [["東京"], ["\u001b[31mred"], ["🎉!"]]);
  const widths = shown
    .trimEnd()
    .split("\n")
    .map((line) => stringWidth(line));
  expect(new Set(widths).size).toBe(1);
  expect(shown).toContain("\\u{1b}[31mred");
});

it.each([
  ["データー", 8],
  ["ｶﾀｶﾅ", 4],
  ["e\u0301\u0301", 1],
  ["👍🏽", 2],
])("%s is %i columns wide", (text, width) => {
  expect(draw(["a"], [[text]])).toContain(`+${"-".repeat(width + 2)}+\n| ${text} |\n`);
});

it("wraps between graphemes, and keeps spaces", () => {
  expect(
    draw(["a"], [["データー  x 👍🏽👍🏽"]], 9)
      .split("\n")
      .slice(3, -2),
  ).toEqual(["| デー  |", "| ター  |", "|  x 👍🏽 |", "| 👍🏽    |"]);
});

it("prints rows as lists when there are too many columns", () => {
  const columns = Array.from({ length: 20 }, (_, at) => `c${at}`);
  expect(draw(columns, [columns], 80)).toContain("c0: c0\nc1: c1\n");
});
