import { expect, it, vi } from "vitest";
import { CypherStatementSplitter } from "./cypher-splitter.ts";

function read(text: string) {
  const reader = new CypherStatementSplitter();
  const pieces = text.split("\n").flatMap((line) => reader.push(line));
  return [...pieces, ...reader.end()].map(({ text, line }) => [line, text]);
}

it("splits at semicolons outside strings, identifiers and comments", () => {
  expect(
    read(`RETURN ';' AS a; RETURN "\\";" AS \`b;\` ; // ; no
/* ; */ RETURN 'it''s' /* ; */ AS c;;
:begin
RETURN 1
  + 2`),
  ).toEqual([
    [1, "RETURN ';' AS a"],
    [1, ` RETURN "\\";" AS \`b;\``],
    [2, "/* ; */ RETURN 'it''s' /* ; */ AS c"],
    [3, ":begin"],
    [4, "RETURN 1\n  + 2"],
  ]);
});

it("recalls a multi-line statement as one equivalent line", () => {
  const reader = new CypherStatementSplitter();
  const lines = ["RETURN 'a", "b' // note", "  AS text; "];
  const [piece] = lines.flatMap((line) => reader.push(line));
  expect(piece?.oneLine).toBe("RETURN 'a\\nb'    AS text");
  expect(reader.isOpen).toBe(false);
  reader.push("RETURN '");
  expect(reader.isOpen).toBe(true);
  reader.clear();
  expect(reader.push("RETURN 1;")).toMatchObject([{ text: "RETURN 1" }]);
});

it("does not rescan a long statement at each line", () => {
  const trim = vi.spyOn(String.prototype, "trim");
  const [[, text] = []] = read(`CREATE\n${"(:A),\n".repeat(5_000)}(:A);`);
  const scanned = trim.mock.contexts.reduce((sum: number, one) => sum + String(one).length, 0);
  trim.mockRestore();
  expect(scanned).toBeLessThan(3 * String(text).length);
});
