import { checkDays, NANOS_PER_SECOND, plusMonths, SECONDS_PER_DAY } from "./calendar.ts";
import type { DurationValue } from "./duration.ts";
import {
  type DateTimeValue,
  DateValue,
  type Instant,
  LocalDateTimeValue,
  LocalTimeValue,
  TimeValue,
} from "./instants.ts";
import { atZone, inZone, normalised, utcOf, zoneText } from "./zoned.ts";

/**
 * Adds or subtracts a duration: first months (clamped to the end of the month), then days, then
 * seconds. A date ignores fractions of a day, and a time ignores days.
 * @throws ValueError `ARGUMENT` if the year is out of range
 */
export function shift(instant: Instant, by: DurationValue, sign: 1 | -1): Instant {
  const clock = clockOf(by, sign);
  if (instant.kind === "localtime")
    return new LocalTimeValue(normalised(0, instant.nanoOfDay + clock.nanos).nanos);
  if (instant.kind === "time")
    return new TimeValue(
      normalised(0, instant.nanoOfDay + clock.nanos).nanos,
      instant.offsetSeconds,
    );
  const date = checkDays(plusMonths(instant.epochDays, sign * by.months) + sign * by.days);
  if (instant.kind === "date") return new DateValue(date + clock.days);
  if (instant.kind === "datetime") return shiftDateTime(instant, date, clock);
  const moved = normalised(date + clock.days, instant.nanoOfDay + clock.nanos);
  return new LocalDateTimeValue(moved.days, moved.nanos);
}

interface ClockPart {
  readonly days: number;
  /**
   * The nanoseconds left after whole days are taken out of the duration's seconds. The magnitude is
   * less than one day plus one second.
   */
  readonly nanos: number;
}

/**
 * Splits the seconds of a duration into 24-hour days and nanoseconds, independent of daylight
 * saving time.
 */
function clockOf({ seconds, nanoseconds }: DurationValue, sign: 1 | -1): ClockPart {
  const perDay = BigInt(SECONDS_PER_DAY);
  const rest = Number(BigInt(seconds) % perDay) * NANOS_PER_SECOND + nanoseconds;
  return { days: sign * Number(BigInt(seconds) / perDay), nanos: sign * rest };
}

/**
 * Adds a duration to a datetime. Months and days change the local date, while seconds are elapsed
 * time; the two differ across a daylight saving transition.
 */
function shiftDateTime(from: DateTimeValue, date: number, clock: ClockPart): DateTimeValue {
  const moved = atZone(date, from.nanoOfDay, zoneText(from), from.offsetSeconds);
  if (clock.days === 0 && clock.nanos === 0) return moved;
  const utc = utcOf(moved);
  const { days, nanos } = normalised(utc.days + clock.days, utc.nanos + clock.nanos);
  return inZone(checkDays(days), nanos, zoneText(from));
}
