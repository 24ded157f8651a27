import { civilOf, dayOfWeek, dayOfYear, weekOf } from "../../../storage/values/index.ts";
import {
  DAY_MICROS,
  HOUR,
  isInfinite,
  isInfiniteDate,
  JULIAN_1970,
  MINUTE,
  SECOND,
  splitMicros,
} from "../types/datetime.ts";
import { unpackInterval } from "../types/interval.ts";
import { type Field, fieldNamed, unsupportedField } from "./fields.ts";
import { secondsOf, type TimeZone } from "./time-zone.ts";

/** The result of `extract` as decimal text, with PostgreSQL's scale; null for SQL's NULL. */
type Extracted = string | null;

function decimal(units: bigint, scale: number): string {
  const digits = String(units < 0n ? -units : units).padStart(scale + 1, "0");
  return `${units < 0n ? "-" : ""}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

function ofClock(field: Field, micros: bigint): string | undefined {
  if (field === "hour") return String(micros / HOUR);
  if (field === "minute") return String((micros / MINUTE) % 60n);
  if (field === "second") return decimal(micros % MINUTE, 6);
  if (field === "millisecond") return decimal(micros % MINUTE, 3);
  return field === "microsecond" ? String(micros % MINUTE) : undefined;
}

/** There is no year 0: the astronomical year 0 is 1 BC, shown as -1. */
const withoutZero = (count: number): number => (count > 0 ? count : count - 1);

const OF_DAY: Readonly<Partial<Record<Field, (days: number) => number>>> = {
  day: (days) => civilOf(days).day,
  month: (days) => civilOf(days).month,
  quarter: (days) => Math.ceil(civilOf(days).month / 3),
  year: (days) => withoutZero(civilOf(days).year),
  decade: (days) => Math.floor(civilOf(days).year / 10),
  century: (days) => withoutZero(Math.ceil(civilOf(days).year / 100)),
  millennium: (days) => withoutZero(Math.ceil(civilOf(days).year / 1000)),
  week: (days) => weekOf(days).week,
  isoyear: (days) => withoutZero(weekOf(days).weekYear),
  dow: (days) => dayOfWeek(days) % 7,
  isodow: dayOfWeek,
  doy: dayOfYear,
  julian: (days) => days + JULIAN_1970,
  epoch: (days) => days * 86_400,
};

const MONOTONIC = new Set<Field>([
  "year",
  "decade",
  "century",
  "millennium",
  "isoyear",
  "julian",
  "epoch",
]);

const ofInfinity = (field: Field, value: bigint): Extracted =>
  MONOTONIC.has(field) ? (value > 0n ? "Infinity" : "-Infinity") : null;

export function extractFromDate(name: string, days: bigint): Extracted {
  const field = fieldNamed(name, "date");
  const ofDay = OF_DAY[field];
  if (ofDay === undefined) throw unsupportedField(name, "date");
  return isInfiniteDate(days) ? ofInfinity(field, days) : String(ofDay(Number(days)));
}

/** The Julian day with its fraction, at the scale that PostgreSQL's division gives it. */
function julianDay(days: number, ofDay: bigint): string {
  const weight = Math.floor((String(ofDay).length - 1) / 4);
  const leading = ofDay / 10_000n ** BigInt(weight);
  const scale = 24 - 4 * weight + (leading <= 864n ? 4 : 0);
  const unit = 10n ** BigInt(scale);
  const fraction = (ofDay * unit + DAY_MICROS / 2n) / DAY_MICROS;
  return decimal(BigInt(days + JULIAN_1970) * unit + fraction, scale);
}

/** @param zone - undefined for a `timestamp` without time zone */
export function extractFromTimestamp(name: string, micros: bigint, zone?: TimeZone): Extracted {
  const type = `timestamp ${zone === undefined ? "without" : "with"} time zone`;
  const field = fieldNamed(name, type);
  if (isInfinite(micros)) return ofInfinity(field, micros);
  if (field === "epoch") return decimal(micros, 6);
  const offset = zone?.offsetAt(secondsOf(micros)) ?? 0;
  if (field.startsWith("timezone")) {
    if (zone === undefined) throw unsupportedField(name, type);
    return field === "timezone"
      ? String(offset)
      : (ofClock(field === "timezone_hour" ? "hour" : "minute", BigInt(offset) * SECOND) as string);
  }
  const { days, ofDay } = splitMicros(micros + BigInt(offset) * SECOND);
  if (field === "julian") return julianDay(days, ofDay);
  return ofClock(field, ofDay) ?? String(OF_DAY[field]?.(days));
}

export function extractFromTime(name: string, micros: bigint): string {
  const type = "time without time zone";
  const field = fieldNamed(name, type);
  const value = field === "epoch" ? decimal(micros, 6) : ofClock(field, micros);
  if (value === undefined) throw unsupportedField(name, type);
  return value;
}

export function extractFromInterval(name: string, packed: string): string {
  const { months, days, micros } = unpackInterval(packed);
  const field = fieldNamed(name, "interval");
  const years = Math.trunc(months / 12);
  if (field === "epoch") {
    // A year counts as 365.25 days and a month as 30 days.
    const seconds = BigInt(years * 1461 + (months % 12) * 120 + days * 4) * 21_600n;
    return decimal(seconds * SECOND + micros, 6);
  }
  const counts: Partial<Record<Field, number>> = {
    day: days,
    month: months % 12,
    quarter: Math.trunc((months % 12) / 3) + 1,
    year: years,
    decade: Math.trunc(years / 10),
    century: Math.trunc(years / 100),
    millennium: Math.trunc(years / 1000),
  };
  const value = ofClock(field, micros) ?? counts[field];
  if (value === undefined) throw unsupportedField(name, "interval");
  return String(value);
}
