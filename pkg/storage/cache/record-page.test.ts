import { expect, it } from "vitest";
import { type Cell, Column } from "./record-page.ts";

const CELLS: readonly Cell[] = [
  null,
  0,
  -0,
  2 ** 31 - 1,
  2 ** 31,
  -(2 ** 31),
  1.5,
  Number.NaN,
  "x",
  undefined,
];

it("a column returns its values through every change of representation", () => {
  for (const cells of CELLS.flatMap((a) => CELLS.flatMap((b) => CELLS.map((c) => [a, b, c])))) {
    const column = new Column();
    const added = cells.reduce((sum: number, cell, at) => sum + column.set(at, cell, 4, false), 0);
    expect([0, 1, 2, 3].map((at) => column.get(at))).toEqual([...cells, null]);
    expect(added).toBe(column.bytes);
  }
});

it("a small integer takes 4 bytes, and a Latin-1 character 1 byte", () => {
  const bytesOf = (cell: Cell): number => new Column().set(0, cell, 512, false);
  expect(bytesOf(0.5) - bytesOf(7)).toBe(4 * 512);
  expect(["é", "€"].map((one) => bytesOf(one.repeat(100)) - bytesOf(""))).toEqual([100, 200]);
});
