import { expect, it } from "vitest";
import { closingQuote } from "./bytes.ts";

it("finds the end of a JSON string, wherever its escapes are", () => {
  for (const escaped of ["", '"', "\\", '\\"', '"""', "\\".repeat(300), `${"\\".repeat(127)}"`])
    for (const before of [0, 1, 254, 255, 256, 257, 511, 512, 1_000])
      for (const after of [0, 1, 255, 600]) {
        const text = JSON.stringify("a".repeat(before) + escaped + "b".repeat(after));
        expect(closingQuote(Buffer.from(`[${text},"c"]`), 1)).toBe(text.length);
        const unclosed = Buffer.from(text.slice(0, -1));
        expect(closingQuote(unclosed, 0)).toBeGreaterThanOrEqual(unclosed.length);
      }
});
