import { expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import { LatencyHistory } from "./latency-history.ts";

const MINUTE_MS = 60_000;

it("keeps per-minute totals and maxima of write and sync latency for an hour", async () => {
  const time = new VirtualTime();
  const history = new LatencyHistory(time);
  history.writes([time.monotonicMs() - 2, time.monotonicMs() - 5]);
  history.sync(1);
  const first = { writes: 2, writeMs: 7, writeMsMax: 5, syncs: 1, syncMs: 1, syncMsMax: 1 };
  expect(history.minutes()).toMatchObject([first]);
  await time.advance(30 * MINUTE_MS);
  history.sync(4);
  expect(history.minutes()).toMatchObject([first, { writes: 0, syncMsMax: 4 }]);
  await time.advance(31 * MINUTE_MS);
  expect(history.minutes()).toMatchObject([{ syncMsMax: 4 }]);
});
