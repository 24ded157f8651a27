import { civilOf, daysInMonth, plusMonths } from "../../../storage/values/index.ts";
import { SqlError } from "../errors.ts";
import {
  checkDate,
  checkTimestamp,
  DAY_MICROS,
  floorDiv,
  isInfinite,
  isInfiniteDate,
  outOfRange,
  splitMicros,
} from "../types/datetime.ts";
import {
  checkInterval,
  type Interval,
  isInt64,
  justifyHours,
  negateInterval,
} from "../types/interval.ts";
import { type TimeZone, toInstant, toLocal } from "./time-zone.ts";

export const addDays = (date: bigint, days: bigint): bigint =>
  isInfiniteDate(date) ? date : checkDate(date + days);

export function subtractDates(a: bigint, b: bigint): bigint {
  if (isInfiniteDate(a) || isInfiniteDate(b))
    throw new SqlError("22008", "cannot subtract infinite dates");
  return a - b;
}

/**
 * Adds months, then days, both on the zone's calendar, then the time. The day is clamped to the end
 * of the month. A `timestamp` uses UTC.
 */
export function addInterval(start: bigint, by: Interval, zone: TimeZone): bigint {
  if (isInfinite(start)) return start;
  let instant = start;
  if (by.months !== 0) {
    const { days, ofDay } = splitMicros(toLocal(instant, zone));
    const local = BigInt(plusMonths(days, by.months)) * DAY_MICROS + ofDay;
    instant = checkTimestamp(toInstant(local, zone));
  }
  if (by.days !== 0)
    instant = checkTimestamp(
      toInstant(toLocal(instant, zone) + BigInt(by.days) * DAY_MICROS, zone),
    );
  return checkTimestamp(instant + by.micros);
}

export function subtractTimestamps(a: bigint, b: bigint): Interval {
  if (isInfinite(a) || isInfinite(b))
    throw new SqlError("22008", "cannot subtract infinite timestamps");
  return justifyHours(checkInterval({ months: 0, days: 0, micros: a - b }));
}

/** The difference in years, months and days of the zone's calendar, as `age` computes it. */
export function age(later: bigint, earlier: bigint, zone: TimeZone): Interval {
  if (isInfinite(later) || isInfinite(earlier)) throw outOfRange("timestamp");
  if (later < earlier) return negateInterval(age(earlier, later, zone));
  const [from, to] = [splitMicros(toLocal(earlier, zone)), splitMicros(toLocal(later, zone))];
  const [a, b] = [civilOf(from.days), civilOf(to.days)];
  const time = splitMicros(to.ofDay - from.ofDay);
  const months = (b.year - a.year) * 12 + b.month - a.month;
  const days = b.day - a.day + time.days;
  return days < 0
    ? { months: months - 1, days: days + daysInMonth(a.year, a.month), micros: time.ofDay }
    : { months, days, micros: time.ofDay };
}

type Bound = bigint | null;

/** Orders the bounds of a period. An unknown one comes last. */
const period = (a: Bound, b: Bound): readonly [Bound, Bound] =>
  a === null || (b !== null && a > b) ? [b, a] : [a, b];

/** Implements OVERLAPS, whose periods exclude their end. A NULL bound need not make the result NULL. */
export function overlaps(a: Bound, b: Bound, c: Bound, d: Bound): boolean | null {
  const [[start, end], [otherStart, otherEnd]] = [period(a, b), period(c, d)];
  if (start === null || otherStart === null) return null;
  const isKnown = end !== null && otherEnd !== null;
  if (start === otherStart) return isKnown || null;
  const [later, earlierEnd] = start > otherStart ? [start, otherEnd] : [otherStart, end];
  if (earlierEnd !== null && later < earlierEnd) return true;
  return isKnown ? false : null;
}

/** Implements `date_bin`. */
export function bin(stride: Interval, micros: bigint, origin: bigint): bigint {
  if (isInfinite(micros)) return micros;
  if (isInfinite(origin)) throw outOfRange("origin");
  if (stride.months !== 0)
    throw new SqlError(
      "0A000",
      "timestamps cannot be binned into intervals containing months or years",
    );
  const size = BigInt(stride.days) * DAY_MICROS + stride.micros;
  if (size <= 0n) throw new SqlError("22008", "stride must be greater than zero");
  if (!isInt64(size) || !isInt64(micros - origin)) throw outOfRange("interval");
  return checkTimestamp(origin + floorDiv(micros - origin, size) * size);
}
