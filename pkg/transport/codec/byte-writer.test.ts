import { expect, it } from "vitest";
import { ByteWriter } from "./byte-writer.ts";

it("writes the same digits as String, up to the largest safe integer", () => {
  const powers = Array.from({ length: 16 }, (_, exponent) => 10 ** exponent);
  const largest = Array.from({ length: 30 }, (_, less) => Number.MAX_SAFE_INTEGER - less);
  for (const value of [...powers.flatMap((power) => [power - 1, power, power + 9]), ...largest]) {
    const writer = new ByteWriter(1);
    writer.count(value);
    expect(writer.done().toString()).toBe(String(value));
  }
});
