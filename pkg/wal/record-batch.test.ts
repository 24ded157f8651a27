import { expect, it } from "vitest";
import { RecordBatch } from "./record-batch.ts";

it("does not keep the buffer of a large record", () => {
  const batch = new RecordBatch();
  const initialBytes = batch.bytes().buffer.byteLength;
  batch.add(1, 1, 1, 0, new Uint8Array(9 * 2 ** 20));
  batch.clear();
  expect(batch.bytes().buffer.byteLength).toBe(initialBytes);
});
