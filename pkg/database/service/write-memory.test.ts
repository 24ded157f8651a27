import { expect, it } from "vitest";
import { planMemory } from "../../base/memory-plan.ts";
import { planWrite } from "./write-memory.ts";

const MIB = 1024 * 1024;

function verdictOn(budgetMib: number, isRegion: boolean, sizeMib: number, last: string): string {
  const data = Buffer.from("x".repeat(sizeMib * MIB - 4) + last);
  try {
    planWrite({ data }, isRegion, planMemory(budgetMib * MIB));
    return "admitted";
  } catch (error) {
    return error.code;
  }
}

// The peaks are those of nornicd, for three such writes in a row without this check.
it.each([
  { budget: 256, isRegion: false, size: 7.5, last: "x", peak: 234 },
  { budget: 256, isRegion: false, size: 7.5, last: "’", peak: 266 },
  { budget: 256, isRegion: false, size: 11.5, last: "x", peak: 312 },
  { budget: 256, isRegion: true, size: 4, last: "x", peak: 229 },
  { budget: 256, isRegion: true, size: 4, last: "’", peak: 280 },
  { budget: 256, isRegion: true, size: 7.5, last: "x", peak: 266 },
  { budget: 512, isRegion: true, size: 15.5, last: "’", peak: 449 },
])(
  "a write is admitted if its measured peak is within the budget: %o",
  ({ budget, isRegion, size, last, peak }) => {
    expect(verdictOn(budget, isRegion, size, last)).toBe(peak < budget ? "admitted" : "TOO_LARGE");
  },
);

it("charges Latin-1 like ASCII", () => {
  expect(verdictOn(256, true, 4, "é")).toBe("admitted");
});
