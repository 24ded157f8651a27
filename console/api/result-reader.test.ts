import { expect, it } from "vitest";
import { ResultReader, ROWS_MAX } from "./result-reader.ts";

it("reads the same result wherever the chunks end", () => {
  const text = '{"columns":["a"]}\n["x\\n"]\n[2]\n{"error":{"code":"INVALID"}}\n';
  for (let size = 1; size <= text.length; size += 1) {
    const reader = new ResultReader();
    for (let at = 0; at < text.length; at += size) reader.push(text.slice(at, at + size));
    expect(reader).toMatchObject({
      columns: ["a"],
      rows: [["x\n"], [2]],
      problem: { code: "INVALID" },
    });
  }
});

it("counts the rows past its limits, and still reads the summary", () => {
  const many = new ResultReader();
  many.push(`${"[1]\n".repeat(ROWS_MAX + 5)}{"summary":{}}\n`);
  expect([many.rows.length, many.rowCount, many.summary]).toEqual([ROWS_MAX, ROWS_MAX + 5, {}]);
  expect(many.unparsedRows).toEqual(Array(5).fill("[1]"));
  const large = new ResultReader();
  large.push(`["${"x".repeat(9_000_000)}"]\n`.repeat(3));
  expect([large.rows.length, large.rowCount]).toEqual([2, 3]);
});
