import { integer } from "../numbers.ts";
import type { Temporal, Value } from "../value.ts";
import { civilOf, dayOfWeek, dayOfYear, NANOS_PER_SECOND, weekOf } from "./calendar.ts";
import type { DurationValue } from "./duration.ts";
import { quarterOf, quarterStart } from "./fields.ts";
import type { DateTimeValue, TimeValue } from "./instants.ts";
import { offsetText } from "./zone.ts";
import { zoneText } from "./zoned.ts";

const DATE: Readonly<Record<string, (days: number) => number>> = {
  year: (days) => civilOf(days).year,
  quarter: quarterOf,
  month: (days) => civilOf(days).month,
  week: (days) => weekOf(days).week,
  weekYear: (days) => weekOf(days).weekYear,
  day: (days) => civilOf(days).day,
  ordinalDay: dayOfYear,
  weekDay: dayOfWeek,
  dayOfWeek,
  dayOfQuarter: (days) => days - quarterStart(days) + 1,
};

const CLOCK: Readonly<Record<string, (nanos: number) => number>> = {
  hour: (nanos) => Math.floor(nanos / (3600 * NANOS_PER_SECOND)),
  minute: (nanos) => Math.floor(nanos / (60 * NANOS_PER_SECOND)) % 60,
  second: (nanos) => Math.floor(nanos / NANOS_PER_SECOND) % 60,
  millisecond: (nanos) => Math.floor(nanos / 1_000_000) % 1000,
  microsecond: (nanos) => Math.floor(nanos / 1000) % 1_000_000,
  nanosecond: (nanos) => nanos % NANOS_PER_SECOND,
};

const ZONED: Readonly<Record<string, (value: TimeValue | DateTimeValue) => Value>> = {
  timezone: (value) =>
    value.kind === "datetime" ? zoneText(value) : offsetText(value.offsetSeconds),
  offset: ({ offsetSeconds }) => offsetText(offsetSeconds),
  offsetMinutes: ({ offsetSeconds }) => Math.trunc(offsetSeconds / 60) || 0,
  offsetSeconds: ({ offsetSeconds }) => offsetSeconds,
};

/** Both round toward negative infinity, even before 1970. */
const EPOCH: Readonly<Record<string, (value: DateTimeValue) => Value>> = {
  epochSeconds: (value) => integer(epochMillis(value, 0) / 1000n),
  epochMillis: (value) => integer(epochMillis(value, Math.floor(value.nanoOfSecond / 1_000_000))),
};

function epochMillis(value: DateTimeValue, millisOfSecond: number): bigint {
  const ofDay = BigInt(Math.floor(value.nanoOfDay / NANOS_PER_SECOND) - value.offsetSeconds);
  return (BigInt(value.epochDays) * 86_400n + ofDay) * 1000n + BigInt(millisOfSecond);
}

/**
 * Duration components: totals in one unit (`hours`), and remainders of a larger unit
 * (`minutesOfHour`).
 */
const DURATION: Readonly<Record<string, (value: DurationValue) => bigint | number>> = {
  years: ({ months }) => Math.trunc(months / 12),
  quarters: ({ months }) => Math.trunc(months / 3),
  months: ({ months }) => months,
  weeks: ({ days }) => Math.trunc(days / 7),
  days: ({ days }) => days,
  hours: ({ seconds }) => BigInt(seconds) / 3600n,
  minutes: ({ seconds }) => BigInt(seconds) / 60n,
  seconds: ({ seconds }) => seconds,
  milliseconds: (value) => totalNanos(value) / 1_000_000n,
  microseconds: (value) => totalNanos(value) / 1000n,
  nanoseconds: totalNanos,
  quartersOfYear: ({ months }) => Math.trunc(months / 3) % 4,
  monthsOfQuarter: ({ months }) => months % 3,
  monthsOfYear: ({ months }) => months % 12,
  daysOfWeek: ({ days }) => days % 7,
  minutesOfHour: ({ seconds }) => (BigInt(seconds) / 60n) % 60n,
  secondsOfMinute: ({ seconds }) => BigInt(seconds) % 60n,
  millisecondsOfSecond: ({ nanoseconds }) => Math.trunc(nanoseconds / 1_000_000),
  microsecondsOfSecond: ({ nanoseconds }) => Math.trunc(nanoseconds / 1000),
  nanosecondsOfSecond: ({ nanoseconds }) => nanoseconds,
};

function totalNanos({ seconds, nanoseconds }: DurationValue): bigint {
  return BigInt(seconds) * BigInt(NANOS_PER_SECOND) + BigInt(nanoseconds);
}

function find<T>(table: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(table, name) ? table[name] : undefined;
}

/**
 * Evaluates `value.name`, such as `date.year`. Returns undefined if the type has no such component.
 */
export function temporalComponent(value: Temporal, name: string): Value | undefined {
  if (value.kind === "duration") {
    const size = find(DURATION, name)?.(value);
    return size === undefined ? undefined : integer(BigInt(size));
  }
  if ("epochDays" in value) {
    const read = find(DATE, name);
    if (read !== undefined) return read(value.epochDays);
  }
  if ("nanoOfDay" in value) {
    const read = find(CLOCK, name);
    if (read !== undefined) return read(value.nanoOfDay);
  }
  if ("offsetSeconds" in value) {
    const read = find(ZONED, name);
    if (read !== undefined) return read(value);
  }
  return value.kind === "datetime" ? find(EPOCH, name)?.(value) : undefined;
}

/** The component names that `temporalComponent` accepts for a type. */
export function componentNames(kind: Temporal["kind"]): readonly string[] {
  if (kind === "duration") return Object.keys(DURATION);
  return [
    ...(kind === "time" || kind === "localtime" ? [] : Object.keys(DATE)),
    ...(kind === "date" ? [] : Object.keys(CLOCK)),
    ...(kind === "time" || kind === "datetime" ? Object.keys(ZONED) : []),
    ...(kind === "datetime" ? Object.keys(EPOCH) : []),
  ];
}
