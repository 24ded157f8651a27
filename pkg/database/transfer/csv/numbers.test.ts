import { expect, it } from "vitest";
import { plainInteger, withoutPadding } from "./numbers.ts";

const PARTS = ["", ..."-+019/:. ", "1234567", "99999999"];
const TEXTS = PARTS.flatMap((a) => PARTS.flatMap((b) => PARTS.map((c) => a + b + c)));

it("plainInteger reads the integers below 10^15 that are printed as they were written", () => {
  for (const text of TEXTS) {
    const value = Number(text);
    const isPlain = Number.isInteger(value) && Math.abs(value) < 1e15 && String(value) === text;
    expect(plainInteger(text), text).toBe(isPlain ? value : undefined);
  }
});

it("withoutPadding changes only integers", () => {
  const texts = ["7", "007", "+7", "-07", "00", "0x", "a0", ""];
  expect(texts.map(withoutPadding)).toEqual(["7", "7", "7", "-7", "0", "0x", "a0", ""]);
});
