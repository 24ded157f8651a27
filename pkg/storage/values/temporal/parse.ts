import { ValueError } from "../error.ts";
import {
  daysInMonth,
  daysOf,
  isLeapYear,
  NANOS_PER_SECOND,
  weeksInYear,
  weekYearStart,
} from "./calendar.ts";
import { type DurationValue, durationOf } from "./duration.ts";
import {
  DateTimeValue,
  DateValue,
  LocalDateTimeValue,
  LocalTimeValue,
  TimeValue,
} from "./instants.ts";
import { parseOffset } from "./zone.ts";
import { atZone } from "./zoned.ts";

function parseError(type: string, text: string, example: string): ValueError {
  return new ValueError(
    "DATA",
    `'${text.slice(0, 100)}' is not a valid ${type}; an example is '${example}'`,
  );
}

/**
 * ISO 8601 calendar, week and ordinal dates, with or without hyphens. Years of more than four
 * digits need a sign.
 */
const DATE =
  /^([+-]\d{4,9}|\d{4})(?:-?W(\d{2})(?:-?([1-7]))?|-(\d{2})(?:-(\d{2}))?|(\d{2})(\d{2})?|-?(\d{3}))?$/;

/** @returns days since 1970-01-01, or undefined for an invalid date */
function readDate(text: string): number | undefined {
  const parts = DATE.exec(text);
  if (parts === null) return undefined;
  const [, yearText, week, weekday = "1", month, day, compactMonth, compactDay, ordinal] = parts;
  const year = Number(yearText);
  if (week !== undefined) {
    if (Number(week) < 1 || Number(week) > weeksInYear(year)) return undefined;
    return weekYearStart(year) + (Number(week) - 1) * 7 + Number(weekday) - 1;
  }
  if (ordinal !== undefined) {
    if (Number(ordinal) < 1 || Number(ordinal) > (isLeapYear(year) ? 366 : 365)) return undefined;
    return daysOf(year, 1, 1) + Number(ordinal) - 1;
  }
  const m = Number(month ?? compactMonth ?? 1);
  const d = Number(day ?? compactDay ?? 1);
  if (m < 1 || m > 12 || d < 1 || d > daysInMonth(year, m)) return undefined;
  return daysOf(year, m, d);
}

const CLOCK = /^(\d{2})(?::?(\d{2})(?::?(\d{2})(?:[.,](\d{1,9}))?)?)?$/;

/** @returns the nanosecond of day, or undefined for an invalid time */
function readClock(text: string): number | undefined {
  const parts = CLOCK.exec(text);
  if (parts === null) return undefined;
  const [, hour, minute = "0", second = "0", fraction = ""] = parts;
  if (Number(hour) > 23 || Number(minute) > 59 || Number(second) > 59) return undefined;
  const seconds = Number(hour) * 3600 + Number(minute) * 60 + Number(second);
  return seconds * NANOS_PER_SECOND + Number(fraction.padEnd(9, "0"));
}

export function parseDate(text: string): DateValue {
  const days = readDate(text);
  if (days === undefined) throw parseError("date", text, "2015-07-21");
  return new DateValue(days);
}

export function parseLocalTime(text: string): LocalTimeValue {
  const nanos = readClock(text);
  if (nanos === undefined) throw parseError("local time", text, "21:40:32.142");
  return new LocalTimeValue(nanos);
}

/** Splits the time of day, which has no letters or signs, from the offset. */
const CLOCK_AND_OFFSET = /^([\d:.,]+)(.*)$/s;

/**
 * Parses an ISO 8601 time of day.
 * @param offsetSeconds the UTC offset to use if the string has none
 */
export function parseTime(text: string, offsetSeconds = 0): TimeValue {
  const [, clock = "", offset = ""] = CLOCK_AND_OFFSET.exec(text) ?? [];
  const nanos = readClock(clock);
  const seconds = offset === "" ? offsetSeconds : parseOffset(offset);
  if (nanos === undefined || seconds === undefined)
    throw parseError("time", text, "21:40:32.142+01:00");
  return new TimeValue(nanos, seconds);
}

export function parseLocalDateTime(text: string): LocalDateTimeValue {
  const at = text.indexOf("T");
  const days = readDate(at === -1 ? text : text.slice(0, at));
  const nanos = at === -1 ? 0 : readClock(text.slice(at + 1));
  if (days === undefined || nanos === undefined)
    throw parseError("local datetime", text, "2015-07-21T21:40:32.142");
  return new LocalDateTimeValue(days, nanos);
}

interface DateTimeParts {
  readonly days: number;
  readonly nanos: number;
  readonly offsetSeconds: number | undefined;
  readonly zone: string | undefined;
}

const DATE_TIME = /^([^T]+)(?:T([\d:.,]+)([^[]*))?(?:\[([^\]]+)\])?$/;

function readDateTime(text: string): DateTimeParts {
  const [, date = "", clock = "00", offset = "", zone] = DATE_TIME.exec(text) ?? [];
  const days = readDate(date);
  const nanos = readClock(clock);
  const offsetSeconds = offset === "" ? undefined : parseOffset(offset);
  if (days === undefined || nanos === undefined || (offset !== "" && offsetSeconds === undefined))
    throw parseError("datetime", text, "2015-07-21T21:40:32.142+02:00[Europe/Stockholm]");
  return { days, nanos, offsetSeconds, zone };
}

/**
 * Parses an ISO 8601 datetime.
 * @param defaultZone the UTC offset or zone name to use if the string has neither
 */
export function parseDateTime(text: string, defaultZone = "Z"): DateTimeValue {
  const { days, nanos, offsetSeconds, zone } = readDateTime(text);
  if (zone === undefined && offsetSeconds !== undefined)
    return new DateTimeValue(days, nanos, offsetSeconds);
  const value = atZone(days, nanos, zone ?? defaultZone, offsetSeconds);
  if (offsetSeconds !== undefined && value.offsetSeconds !== offsetSeconds)
    throw new ValueError(
      "ARGUMENT",
      `the offset in '${text}' does not match the zone at that time`,
    );
  return value;
}

/** Uses the stored offset, regardless of this machine's time zone database. */
export function parseStoredDateTime(text: string): DateTimeValue {
  const { days, nanos, offsetSeconds, zone } = readDateTime(text);
  if (offsetSeconds === undefined) throw parseError("stored datetime", text, "2015-07-21T21:40Z");
  return new DateTimeValue(days, nanos, offsetSeconds, zone ?? null);
}

const NUMBER = "([-+]?\\d{1,19}(?:[.,]\\d{1,9})?)";
const DURATION = new RegExp(
  `^([-+]?)P(?:${NUMBER}Y)?(?:${NUMBER}M)?(?:${NUMBER}W)?(?:${NUMBER}D)?` +
    `(T(?:${NUMBER}H)?(?:${NUMBER}M)?(?:${NUMBER}S)?)?$`,
);
const DURATION_AS_DATE =
  /^([-+]?)P(\d{4})-?(\d{2})-?(\d{2})T(\d{2}):?(\d{2}):?(\d{2})(?:[.,](\d{1,9}))?$/;

const SCALE = 1_000_000_000n;

/** Parses a decimal with at most nine fractional digits, scaled by 10^9. */
function scaled(text: string | undefined): bigint {
  if (text === undefined) return 0n;
  const [whole = "", fraction = ""] = text.replace(",", ".").split(".");
  const size = BigInt(whole.replace(/^[-+]/, "")) * SCALE + BigInt(fraction.padEnd(9, "0"));
  return text.startsWith("-") ? -size : size;
}

export function parseDuration(text: string): DurationValue {
  const asDate = DURATION_AS_DATE.exec(text);
  if (asDate !== null) {
    const [, sign, years, months, days, hours, minutes, seconds, fraction = "0"] = asDate;
    return parseDuration(
      `${sign}P${years}Y${months}M${days}DT${hours}H${minutes}M${seconds}.${fraction}S`,
    );
  }
  const parts = DURATION.exec(text);
  const [, sign, years, months, weeks, days, clock, hours, minutes, seconds] = parts ?? [];
  const empty = [years, months, weeks, days, hours, minutes, seconds].every((p) => p === undefined);
  if (parts === null || empty || clock === "T")
    throw parseError("duration", text, "P1Y2M10DT2H30M");
  const by = sign === "-" ? -1n : 1n;
  return durationOf(
    {
      months: by * (scaled(years) * 12n + scaled(months)),
      days: by * (scaled(weeks) * 7n + scaled(days)),
      seconds: by * (scaled(hours) * 3600n + scaled(minutes) * 60n + scaled(seconds)),
    },
    SCALE,
  );
}
