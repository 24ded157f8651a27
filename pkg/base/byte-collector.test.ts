import { expect, it } from "vitest";
import { ByteCollector } from "./byte-collector.ts";

it.each([1, 7, 300, 20_000])("returns parts of %i bytes in order", (size) => {
  const bytes = Buffer.from(Array.from({ length: 50_000 }, (_, at) => at % 251));
  const collector = new ByteCollector();
  for (let at = 5; at < bytes.length; at += size) collector.push(bytes.subarray(at, at + size));
  expect(collector.take(bytes.subarray(0, 5)).equals(bytes)).toBe(true);
  expect(collector.take()).toHaveLength(0);
});

it("retains few of many small parts", () => {
  const part = Buffer.from([0]);
  const collector = new ByteCollector();
  for (let count = 0; count < 50_000; count += 1) collector.push(part);
  part[0] = 1;
  expect(collector.take().filter(Boolean).length).toBeLessThan(256);
});
