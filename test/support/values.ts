import * as fc from "fast-check";
import { Float, float, integer } from "../../pkg/storage/values/numbers.ts";
import { PointValue } from "../../pkg/storage/values/point.ts";
import { DAYS_MAX, DAYS_MIN, NANOS_PER_DAY } from "../../pkg/storage/values/temporal/calendar.ts";
import { durationOf } from "../../pkg/storage/values/temporal/duration.ts";
import {
  DateTimeValue,
  DateValue,
  LocalDateTimeValue,
  LocalTimeValue,
  TimeValue,
} from "../../pkg/storage/values/temporal/instants.ts";
import { atZone } from "../../pkg/storage/values/temporal/zoned.ts";
import type { Value } from "../../pkg/storage/values/value.ts";

/** Generates 64-bit integers, including those at the boundary between `number` and `bigint`. */
export const anyInteger = fc.oneof(
  fc.maxSafeInteger().map((value) => value + 0),
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map(integer),
  fc.constantFrom(...[0n, 2n ** 53n, 2n ** 53n + 1n, -(2n ** 53n), 2n ** 62n].map(integer)),
);

export const anyFloat = fc.oneof(
  fc.double().map(float),
  fc.constantFrom<number | Float>(new Float(-0), new Float(1), 2 ** 53, 2 ** 62, -(2 ** 63), 1e300),
);

const days = fc.oneof(
  fc.integer({ min: -40_000, max: 40_000 }),
  fc.integer({ min: DAYS_MIN + 1, max: DAYS_MAX - 1 }),
);
const nanos = fc.oneof(
  fc.maxSafeNat().map((value) => value % NANOS_PER_DAY),
  fc.nat(86_399).map((seconds) => seconds * 1_000_000_000),
);
const offset = fc.integer({ min: -18 * 3600, max: 18 * 3600 });
const zones = ["Europe/Stockholm", "America/New_York", "Australia/Lord_Howe", "UTC"];

export const anyLocalDateTime = fc
  .tuple(days, nanos)
  .map(([day, nano]) => new LocalDateTimeValue(day, nano));

export const anyInstant = fc.oneof(
  days.map((day) => new DateValue(day)),
  nanos.map((nano) => new LocalTimeValue(nano)),
  fc.tuple(nanos, offset).map(([nano, seconds]) => new TimeValue(nano, seconds)),
  anyLocalDateTime,
  fc.tuple(days, nanos, offset).map((parts) => new DateTimeValue(...parts)),
  fc.tuple(days, nanos, fc.constantFrom(...zones)).map((parts) => atZone(...parts)),
);

export const anyDuration = fc
  .tuple(fc.integer(), fc.integer(), fc.maxSafeInteger(), fc.integer())
  .map(([months, day, seconds, nanoseconds]) =>
    durationOf({
      months: BigInt(months),
      days: BigInt(day),
      seconds: BigInt(seconds),
      nanoseconds: BigInt(nanoseconds),
    }),
  );

const degrees = fc.double({ min: -90, max: 90, noNaN: true });
const coordinate = fc.double({ noNaN: true, noDefaultInfinity: true });

export const anyPoint = fc.oneof(
  fc.tuple(fc.constant(4326), degrees, degrees).map((parts) => new PointValue(...parts)),
  fc.tuple(fc.constant(9157), coordinate, coordinate, coordinate).map((p) => new PointValue(...p)),
);

const text = fc.oneof(
  fc.string(),
  fc.string({ unit: "binary" }),
  fc.constantFrom("$date", "$$", "__proto__", "\u0000", "a\u0000b", "\u0001s", "\ue000", "😀"),
);

/** Generates any value that can be stored in a property. */
export const anyStorable: fc.Arbitrary<Value> = fc.letrec<{ value: Value }>((tie) => ({
  value: fc.oneof(
    { depthSize: "small", withCrossShrink: true },
    fc.constantFrom(null, true, false),
    anyInteger,
    anyFloat,
    text,
    anyInstant,
    anyDuration,
    anyPoint,
    fc.uint8Array({ maxLength: 40 }),
    fc.array(tie("value"), { maxLength: 4 }),
    fc.array(fc.tuple(text, tie("value")), { maxLength: 4 }).map((entries) => new Map(entries)),
  ),
})).value;
