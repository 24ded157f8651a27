import { expect, it } from "vitest";
import { planMemory } from "../../base/memory-plan.ts";
import { sqlTokensMax, TOKENS_MAX } from "./token-limit.ts";

const MIB = 1024 * 1024;
const SMALLEST = planMemory(256 * MIB);
const unmeasured = (): number => expect.unreachable();

it("does not measure without a budget, or for a text within the share of a request", () => {
  expect(sqlTokensMax(1_000_000, undefined, unmeasured)).toBe(TOKENS_MAX);
  expect(sqlTokensMax(131_072, SMALLEST, unmeasured)).toBe(TOKENS_MAX);
});

it.each([
  [0, 131_072],
  [72 * MIB, 196_608],
  [Infinity, TOKENS_MAX],
])("with %d bytes free, limits a longer text to %d tokens", (freeBytes, tokens) => {
  expect(sqlTokensMax(250_000, SMALLEST, () => freeBytes)).toBe(tokens);
});
