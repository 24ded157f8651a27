import { ValueError } from "../error.ts";
import { typeName, type Value } from "../value.ts";
import { civilOf, NANOS_PER_SECOND, plusMonths, SECONDS_PER_DAY } from "./calendar.ts";
import { isInstant, partsOf } from "./construct.ts";
import { type DurationValue, durationOf } from "./duration.ts";
import type { DateTimeValue, Instant } from "./instants.ts";
import { atZone, inZone, utcOf, zoneText } from "./zoned.ts";

/** `between` gives months, days and seconds; each of the others only the unit that it names. */
export type BetweenUnit = "between" | "inMonths" | "inDays" | "inSeconds";

/**
 * The duration between two temporal values. A missing date or zone is taken from the other value,
 * so a date and a time differ only by the time of day.
 * @throws ValueError `TYPE` for non-temporal values
 */
export function durationBetween(unit: BetweenUnit, from: Value, to: Value): DurationValue | null {
  if (from === null || to === null) return null;
  for (const value of [from, to])
    if (!isInstant(value))
      throw new ValueError(
        "TYPE",
        `duration.${unit}() takes dates and times, not ${typeName(value)}`,
      );
  const [start, end] = align(from as Instant, to as Instant);
  if (unit === "inSeconds") return clockBetween(start, end);
  const haveDates = "epochDays" in (from as Instant) && "epochDays" in (to as Instant);
  if (!haveDates) return unit === "between" ? clockBetween(start, end) : durationOf({});
  if (unit === "inDays") return durationOf({ days: BigInt(daysBetween(start, end)) });
  const months = monthsBetween(start, end);
  if (unit === "inMonths") return durationOf({ months: BigInt(months) });
  const monthsLater = at(start, plusMonths(start.epochDays, months));
  const days = daysBetween(monthsLater, end);
  const rest = clockBetween(at(start, monthsLater.epochDays + days), end);
  return durationOf({
    months: BigInt(months),
    days: BigInt(days),
    seconds: BigInt(rest.seconds),
    nanoseconds: BigInt(rest.nanoseconds),
  });
}

/** Converts both values to datetimes in the zone of the first. */
function align(from: Instant, to: Instant): readonly [DateTimeValue, DateTimeValue] {
  const a = partsOf(from);
  const b = partsOf(to);
  const start = atZone(a.days ?? b.days ?? 0, a.nanos ?? 0, a.zone ?? b.zone ?? "Z");
  const end = atZone(b.days ?? a.days ?? 0, b.nanos ?? 0, b.zone ?? a.zone ?? "Z");
  const utc = utcOf(end);
  return [start, inZone(utc.days, utc.nanos, zoneText(start))];
}

const at = (value: DateTimeValue, days: number) =>
  atZone(days, value.nanoOfDay, zoneText(value), value.offsetSeconds);

/**
 * Returns the end date in epoch days, moved one day toward the start if the last day is incomplete.
 * For example, Monday 10:00 to Wednesday 09:00 ends on Tuesday.
 */
function wholeEnd(start: DateTimeValue, end: DateTimeValue): number {
  if (end.epochDays > start.epochDays && end.nanoOfDay < start.nanoOfDay) return end.epochDays - 1;
  if (end.epochDays < start.epochDays && end.nanoOfDay > start.nanoOfDay) return end.epochDays + 1;
  return end.epochDays;
}

function daysBetween(start: DateTimeValue, end: DateTimeValue): number {
  return wholeEnd(start, end) - start.epochDays;
}

function monthsBetween(start: DateTimeValue, end: DateTimeValue): number {
  const a = civilOf(start.epochDays);
  const b = civilOf(wholeEnd(start, end));
  const months = (b.year - a.year) * 12 + b.month - a.month;
  if (months > 0 && b.day < a.day) return months - 1;
  return months < 0 && b.day > a.day ? months + 1 : months;
}

function clockBetween(start: DateTimeValue, end: DateTimeValue): DurationValue {
  const a = utcOf(start);
  const b = utcOf(end);
  const days = BigInt(b.days - a.days) * BigInt(SECONDS_PER_DAY) * BigInt(NANOS_PER_SECOND);
  return durationOf({ nanoseconds: days + BigInt(b.nanos - a.nanos) });
}
