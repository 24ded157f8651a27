import { ValueError } from "../error.ts";
import { integerIfWhole } from "../numbers.ts";
import type { Value, ValueMap } from "../value.ts";
import {
  civilOf,
  dayOfWeek,
  daysInMonth,
  daysOf,
  isLeapYear,
  NANOS_PER_SECOND,
  plusMonths,
  weekOf,
  weeksInYear,
  weekYearStart,
  YEAR_MAX,
} from "./calendar.ts";

/** The field names of the temporal constructors, as in `date({year: 2020, month: 2})`. */
export const DATE_FIELDS = [
  "year",
  "quarter",
  "month",
  "week",
  "ordinalDay",
  "dayOfQuarter",
  "dayOfWeek",
  "day",
] as const;
export const CLOCK_FIELDS = [
  "hour",
  "minute",
  "second",
  "millisecond",
  "microsecond",
  "nanosecond",
] as const;

/** @throws ValueError unless the field is an integer from `min` to `max` */
export function integerField(
  fields: ValueMap,
  name: string,
  min: number,
  max: number,
): number | undefined {
  const value: Value | undefined = integerIfWhole(fields.get(name));
  if (value === undefined) return undefined;
  if (typeof value !== "number" || !Number.isSafeInteger(value))
    throw new ValueError("TYPE", `${name} must be an integer`);
  if (value < min || value > max)
    throw new ValueError("ARGUMENT", `${name} must be between ${min} and ${max}, not ${value}`);
  return value;
}

/** The four mutually exclusive ways to specify a day within a year. */
const DATE_FORMS: readonly (readonly [unit: string | null, day: string])[] = [
  ["month", "day"],
  ["week", "dayOfWeek"],
  ["quarter", "dayOfQuarter"],
  [null, "ordinalDay"],
];

function checkDateForm(fields: ValueMap, hasBase: boolean): void {
  const used = DATE_FORMS.filter(
    ([unit, day]) => (unit !== null && fields.has(unit)) || fields.has(day),
  );
  if (used.length > 1) {
    const names = used.flat().filter((name) => name !== null && fields.has(name));
    throw new ValueError("ARGUMENT", `a date cannot have ${names.join(" and ")} at once`);
  }
  const [unit, day] = used[0] ?? [null, ""];
  if (!hasBase && unit !== null && fields.has(day) && !fields.has(unit))
    throw new ValueError("ARGUMENT", `${day} needs ${unit}`);
  if (!hasBase && !fields.has("year")) throw new ValueError("ARGUMENT", "a date needs a year");
}

/**
 * Computes epoch days from date fields.
 * @param base supplies the omitted fields; without it they default to 1
 */
export function dateFromFields(fields: ValueMap, base?: number): number {
  checkDateForm(fields, base !== undefined);
  const year = integerField(fields, "year", -YEAR_MAX, YEAR_MAX);
  let days = base ?? 0;
  if (year !== undefined) days = withYear(days, year, fields.has("week"), base === undefined);
  const quarter = integerField(fields, "quarter", 1, 4);
  if (quarter !== undefined) days = plusMonths(days, (quarter - quarterOf(days)) * 3);
  const month = integerField(fields, "month", 1, 12);
  if (month !== undefined) days = plusMonths(days, month - civilOf(days).month);
  const week = integerField(fields, "week", 1, 53);
  if (week !== undefined) days = withWeek(days, week);
  return withDay(fields, days);
}

export const quarterOf = (days: number) => Math.ceil(civilOf(days).month / 3);

export function quarterStart(days: number): number {
  return daysOf(civilOf(days).year, (quarterOf(days) - 1) * 3 + 1, 1);
}

/**
 * Returns the date moved to another year, in epoch days; with `fromStart`, the first day of that
 * year. With `byWeek`, `year` is the ISO week-based year.
 */
function withYear(days: number, year: number, byWeek: boolean, fromStart: boolean): number {
  if (fromStart) return byWeek ? weekYearStart(year) : daysOf(year, 1, 1);
  if (!byWeek) return plusMonths(days, (year - civilOf(days).year) * 12);
  const week = Math.min(weekOf(days).week, weeksInYear(year));
  return weekYearStart(year) + (week - 1) * 7 + dayOfWeek(days) - 1;
}

function withWeek(days: number, week: number): number {
  const { weekYear, week: from } = weekOf(days);
  if (week > weeksInYear(weekYear))
    throw new ValueError("ARGUMENT", `${weekYear} has no week ${week}`);
  return days + (week - from) * 7;
}

function withDay(fields: ValueMap, days: number): number {
  const { year, month, day: from } = civilOf(days);
  const ordinal = integerField(fields, "ordinalDay", 1, isLeapYear(year) ? 366 : 365);
  if (ordinal !== undefined) return daysOf(year, 1, 1) + ordinal - 1;
  const start = quarterStart(days);
  const ofQuarter = integerField(fields, "dayOfQuarter", 1, plusMonths(start, 3) - start);
  if (ofQuarter !== undefined) return start + ofQuarter - 1;
  const ofWeek = integerField(fields, "dayOfWeek", 1, 7);
  if (ofWeek !== undefined) return days + ofWeek - dayOfWeek(days);
  const day = integerField(fields, "day", 1, daysInMonth(year, month));
  return day === undefined ? days : days + day - from;
}

/**
 * Computes the nanosecond of day from time fields.
 * @param base a nanosecond of day that supplies the omitted fields
 */
export function clockFromFields(fields: ValueMap, base?: number): number {
  if (base === undefined) checkClock(fields);
  const from = Math.floor((base ?? 0) / NANOS_PER_SECOND);
  const hour = integerField(fields, "hour", 0, 23) ?? Math.floor(from / 3600);
  const minute = integerField(fields, "minute", 0, 59) ?? Math.floor(from / 60) % 60;
  const second = integerField(fields, "second", 0, 59) ?? from % 60;
  const nanos = nanosFromFields(fields) ?? (base ?? 0) % NANOS_PER_SECOND;
  return (hour * 3600 + minute * 60 + second) * NANOS_PER_SECOND + nanos;
}

function checkClock(fields: ValueMap): void {
  const below = (unit: string) => CLOCK_FIELDS.slice(CLOCK_FIELDS.indexOf(unit as "hour") + 1);
  for (const unit of ["hour", "minute", "second"]) {
    const smaller = below(unit).find((name) => fields.has(name));
    if (smaller !== undefined && !fields.has(unit))
      throw new ValueError("ARGUMENT", `${smaller} needs ${unit}`);
  }
}

/**
 * Sums the sub-second fields into nanoseconds; undefined if none is given. Each must be less than
 * one unit of the next larger field that is given: with `millisecond`, `microsecond` is at most
 * 999.
 */
function nanosFromFields(fields: ValueMap): number | undefined {
  const millis = integerField(fields, "millisecond", 0, 999);
  const micros = integerField(fields, "microsecond", 0, millis === undefined ? 999_999 : 999);
  const left = micros !== undefined ? 999 : millis !== undefined ? 999_999 : 999_999_999;
  const nanos = integerField(fields, "nanosecond", 0, left);
  if (millis === undefined && micros === undefined && nanos === undefined) return undefined;
  return (millis ?? 0) * 1_000_000 + (micros ?? 0) * 1000 + (nanos ?? 0);
}
