import { expect, it } from "vitest";
import { SqlStatementSplitter } from "./sql-splitter.ts";

function cut(input: string): readonly string[] {
  const cutter = new SqlStatementSplitter();
  const pieces = input.split("\n").flatMap((line) => cutter.push(line));
  return [...pieces, ...cutter.end()].map(({ text, line }) => `${line}: ${text}`);
}

it("splits at semicolons outside strings, identifiers and comments", () => {
  expect(cut("select 1; select 2\n;\n\nselect 3")).toEqual([
    "1: select 1",
    "1:  select 2",
    "4: select 3",
  ]);
  for (const whole of [
    "select 'a;''b;', \"c;\", 'd\\'",
    "select e'it\\'s;', E';'",
    "select 1 -- not; here\n+ 2",
    "select /* a;\nb; */ 1",
    "select $$a;'b$$, $x$ $$;\n $x$",
    "select name'a;'",
  ])
    expect(cut(`${whole}; select 9`)).toEqual([
      `1: ${whole}`,
      expect.stringMatching(/: +select 9$/),
    ]);
});
