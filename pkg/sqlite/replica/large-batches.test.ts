import { expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import { LargeBatches } from "./large-batches.ts";

it.each([
  [60e6, 0],
  [1e9, 186_000],
])("with a WAL file of %i bytes, a batch reports progress for %i ms", async (bytes, expected) => {
  const timers = new VirtualTime();
  let reportedMs = 0;
  const elapsedMs = () => timers.monotonicMs();
  const reportProgress = () => {
    reportedMs = elapsedMs();
  };
  new LargeBatches({ timers, elapsedMs, walBytes: () => bytes, reportProgress }).watch();
  await timers.advance(600_000);
  expect(reportedMs).toBe(expected);
});
