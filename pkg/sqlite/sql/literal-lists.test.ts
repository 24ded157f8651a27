import { expect, it } from "vitest";
import { classify } from "./classify.ts";
import { splitStatements, textOf, tokenize } from "./tokens.ts";

const ROW = "(-1.5e+3, 'it''s, (;', NULL, x'00')";
const rows = (middle: string, separator = ", "): string =>
  [...Array(150).fill(ROW), middle, ROW, ROW].join(separator);

it("the tokens of a list of literals do not grow with its length", () => {
  for (const item of ["1,", "'a' , ", `${ROW},\n`]) {
    const count = (items: number): number => tokenize(`VALUES ${item.repeat(items)} 1`).length;
    expect(count(6_000)).toBe(count(3_000));
  }
});

it("a script is split around its bulk data", () => {
  const statements = [`VALUES ${rows("(?)")}`, `VALUES ${rows("(1) -- ', (\n")}`, "SELECT 1"];
  const script = statements.join(";");
  expect(splitStatements(tokenize(script)).map((one) => textOf(script, one))).toEqual(statements);
});

it.each([
  "('DBSTAT')",
  "(1, '_nornic_state')",
  "('sqlite_stat1')",
  "('pragma_page_count')",
  "('sqlite_master'), ('rootpage')",
  "('localtime')",
  "(changes())",
  "(sqlite_version())",
  "(1, _nornic_x)",
  "(1-fail)",
])("%s within bulk data is classified as if every token were read", (middle) => {
  const classified = (list: string) => ({ ...classify(`SELECT date((VALUES ${list}))`), sql: "" });
  // A comment ends a run of literals.
  expect(classified(rows(middle))).toEqual(classified(rows(middle, ",/**/")));
  expect(classified(rows(middle))).not.toEqual(classified(rows(ROW)));
});
