import { expect, it } from "vitest";
import { ApplyBatchSize } from "./apply-batch-size.ts";

function sizesOf(size: ApplyBatchSize, msPerEntry: number, calls: number) {
  return Array.from({ length: calls }, () => {
    size.record(size.entries, size.entries * msPerEntry);
    return size.entries;
  });
}

it("grows to the limit for a fast state machine", () => {
  expect(sizesOf(new ApplyBatchSize(512), 0.01, 4)).toEqual([128, 256, 512, 512]);
});

it("stays small for a slow state machine, and shrinks at once when a fast one slows down", () => {
  const size = new ApplyBatchSize(512);
  expect(sizesOf(size, 1, 2)).toEqual([64, 64]);
  sizesOf(size, 0.01, 3);
  expect(sizesOf(size, 10, 1)).toEqual([64]);
});

it("does not grow after a partial batch", () => {
  const size = new ApplyBatchSize(512);
  size.record(1, 0);
  expect(size.entries).toBe(64);
});

it("never exceeds a limit below the initial size", () => {
  expect(sizesOf(new ApplyBatchSize(2), 0, 2)).toEqual([2, 2]);
  expect(sizesOf(new ApplyBatchSize(2), 100, 2)).toEqual([2, 2]);
});
