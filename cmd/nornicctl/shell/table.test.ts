import { expect, it } from "vitest";
import { TableRenderer, textWidth } from "./table.js";

const draw = (columns: string[], rows: string[][], width?: number) => {
  const drawer = new TableRenderer(columns, rows, width);
  return drawer.head() + rows.map((row) => drawer.row(row)).join("") + drawer.line();
};

it("fits a table to the terminal without dropping characters", () => {
  const long = "abcdefghij".repeat(9);
  const lines = draw(["short", "long"], [["1", long]], 40)
    .trimEnd()
    .split("\n");
  expect(lines.map(textWidth)).toEqual(lines.map(() => 40));
  expect(lines.join("").replace(/[^a-j]/g, "")).toContain(long);
});

it("aligns wide characters and escapes control characters", () => {
  const shown = draw(["name"], [["東京"], ["\u001b[31mred"], ["🎉!"]]);
  const widths = shown.trimEnd().split("\n").map(textWidth);
  expect(new Set(widths).size).toBe(1);
  expect(shown).toContain("\\u{1b}[31mred");
});

it("prints rows as lists when there are too many columns", () => {
  const columns = Array.from({ length: 20 }, (_, at) => `c${at}`);
  expect(draw(columns, [columns], 80)).toContain("c0: c0\nc1: c1\n");
});
