import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseRegionId, type RegionId } from "../../../base/index.ts";
import { CLOCK_START, COUNTER_MAX, compareHlc, formatHlc, observe, parseHlc, tick } from "./hlc.ts";

const region = (name: string) => parseRegionId(name) as RegionId;
const timestamps = fc.record({
  ms: fc.oneof(fc.nat(3), fc.maxSafeNat()),
  counter: fc.oneof(fc.nat(3), fc.nat(COUNTER_MAX)),
  origin: fc.constantFrom("1", "eu", "us", "us-2").map(region),
});

test("MR-1 the clock is strictly monotonic, regardless of the wall clock (FC-110)", async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(5)), (walls) => {
      let clock = CLOCK_START;
      for (const wallMs of walls) {
        const next = tick(clock, wallMs);
        const origin = region("eu");
        expect(compareHlc({ ...next, origin }, { ...clock, origin })).toBeGreaterThan(0);
        expect(next.ms).toBeGreaterThanOrEqual(wallMs);
        clock = next;
      }
    }),
  );
  expect(tick({ ms: 7, counter: COUNTER_MAX }, 3)).toEqual({ ms: 8, counter: 0 });
});

test("MR-2 the region breaks ties, and formatted timestamps sort the same and round-trip (FC-109)", async () => {
  await fc.assert(
    fc.property(timestamps, timestamps, (a, b) => {
      const order = Math.sign(compareHlc(a, b));
      expect(order + Math.sign(compareHlc(b, a))).toBe(0);
      expect(order === 0).toBe(formatHlc(a) === formatHlc(b));
      if (order !== 0) expect(formatHlc(a) < formatHlc(b)).toBe(order < 0);
      expect(parseHlc(formatHlc(a))).toEqual(a);
    }),
  );
  for (const text of ["", "1.2.eu", "9999999999999999.000000.eu", "0000000000000001.000000."]) {
    expect(parseHlc(text)).toBeUndefined();
  }
});

test("MR-3 a timestamp within the drift bound advances the clock; one beyond it is reported", () => {
  const clock = { ms: 1_000, counter: 4 };
  const bounds = { wallMs: 1_000, driftMsMax: 500 };
  expect(observe(clock, { ms: 1_500, counter: 2 }, bounds)).toEqual({
    clock: { ms: 1_500, counter: 2 },
    aheadMs: 0,
  });
  expect(observe(clock, { ms: 1_000, counter: 3 }, bounds)).toEqual({ clock, aheadMs: 0 });
  expect(observe(clock, { ms: 1_501, counter: 0 }, bounds)).toEqual({ clock, aheadMs: 501 });
});
