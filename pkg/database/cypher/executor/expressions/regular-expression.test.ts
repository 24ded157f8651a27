import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { toMatches } from "./regular-expression.ts";

const refusal = (pattern: string, text: string): string => {
  try {
    return String(toMatches(pattern, 0)(text));
  } catch (error) {
    return (error as Error).message;
  }
};

describe("regular expressions", () => {
  it.each([
    ["(a+)+", "a"],
    ["(a|a)*", "a"],
    ["((a|b){2,})+", "ab"],
    ["a*a*a*a*a*a*a*a*a*b", "aaaaaa"],
  ])(
    "CY-39 %s ends with an error where it would never end, and the next one works",
    (pattern, part) => {
      expect(refusal(pattern, `${part.repeat(60)}!`)).toContain("takes too long for a text of");
      expect(refusal(pattern, "?")).toBe("false");
    },
  );

  it("CY-39 watched or not, the answer is the same", async () => {
    const part = fc.constantFrom(
      "a",
      "b",
      ".",
      "[ab]",
      "\\w",
      "(a|b)",
      "(?:ab)",
      "\\.",
      "(?:a{2})",
      "|",
    );
    const repeat = fc.constantFrom("", "", "*", "+", "?", "{1,2}", "+?");
    const patterns = fc.array(fc.tuple(part, repeat), { maxLength: 5 });
    const texts = fc.string({ unit: fc.constantFrom("a", "b", "."), maxLength: 8 });
    await fc.assert(
      fc.property(patterns, texts, (parts, text) => {
        const pattern = parts.map(([one, times]) => (one === "|" ? one : one + times)).join("");
        const whole = new RegExp(`^(?:${pattern})$`).test(text);
        expect(toMatches(pattern, 0)(text)).toBe(whole);
        // What can never repeat has it watched.
        expect(toMatches(`(?:(?:a+)+!)?(?:${pattern})`, 0)(text)).toBe(whole);
      }),
      { numRuns: 50 },
    );
  });
});
