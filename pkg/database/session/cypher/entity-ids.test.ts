import { expect, it } from "vitest";
import { systemRandom } from "../../../runtime/node/index.ts";
import { freshIds } from "./entity-ids.ts";
import { IdBlocks, RANGE_IDS } from "./id-blocks.ts";
import { seededNumbers } from "./seeded.ts";

const EMPTY = { isTaken: () => false };

it("gives consecutive statements rising, disjoint ranges, and resets after a restart", () => {
  const blocks = new IdBlocks(systemRandom);
  const [first, second] = [blocks.nextRange(), blocks.nextRange()];
  expect(second).toBe(first + RANGE_IDS);
  expect(new IdBlocks(systemRandom).nextRange()).not.toBe(first);
});

it.each([
  ["lowest", () => 0],
  ["highest", (bound: number) => bound - 1],
])("keeps all ids of the %s block at 16 digits and below 2^52", (_, below) => {
  const blocks = new IdBlocks({ ...systemRandom, below });
  const starts = Array.from({ length: 70_000 }, () => blocks.nextRange());
  expect(starts.filter((start) => start < 10 ** 15 || start + RANGE_IDS >= 2 ** 52)).toEqual([]);
});

it("skips ids that are taken", () => {
  const next = freshIds({ isTaken: (_, id) => id.endsWith("1") }, Math.random, 10 ** 15);
  expect([next("node"), next("node")]).toEqual(["1000000000000000", "1000000000000002"]);
});

it("leaves an exhausted range for the same id in every execution", () => {
  const idAfterRange = (): string => {
    const next = freshIds(EMPTY, seededNumbers("seed"), 10 ** 15);
    for (let count = 0; count < RANGE_IDS; count += 1) next("node");
    return next("node");
  };
  const id = idAfterRange();
  expect(id).not.toBe(String(10 ** 15 + RANGE_IDS));
  expect(idAfterRange()).toBe(id);
});
