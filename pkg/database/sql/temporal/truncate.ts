import { civilOf, dayOfWeek, daysOf } from "../../../storage/values/index.ts";
import {
  checkTimestamp,
  DAY_MICROS,
  floorDiv,
  isInfinite,
  splitMicros,
} from "../types/datetime.ts";
import type { Interval } from "../types/interval.ts";
import { unknownField, unsupportedField } from "./fields.ts";
import { UNIT_MICROS, UNIT_YEARS } from "./interval-sum.ts";
import { findUnit, type Unit } from "./names.ts";
import { type TimeZone, toInstant, toLocal } from "./time-zone.ts";

function unitNamed(name: string, type: string): Unit {
  const unit = findUnit(name);
  if (unit === undefined) throw unknownField(name, type);
  if (unit.startsWith("timezone")) throw unsupportedField(name, type);
  return unit;
}

const monthsOf = (unit: Unit): number =>
  unit === "month" ? 1 : unit === "quarter" ? 3 : (UNIT_YEARS[unit] as number) * 12;

function truncateDay(unit: Unit, days: number): number {
  if (unit === "day") return days;
  if (unit === "week") return days - dayOfWeek(days) + 1;
  const { year, month } = civilOf(days);
  const size = monthsOf(unit);
  // Centuries and millennia begin in a year that ends in 1.
  const origin = size > 120 ? 12 : 0;
  const first = Math.floor((year * 12 + month - 1 - origin) / size) * size + origin;
  const firstYear = Math.floor(first / 12);
  return daysOf(firstYear, first - firstYear * 12 + 1, 1);
}

/** Implements `date_trunc` on the zone's calendar. A `timestamp` uses UTC. */
export function truncateTimestamp(name: string, instant: bigint, zone: TimeZone): bigint {
  if (isInfinite(instant)) return instant;
  const unit = unitNamed(name, "timestamp");
  const local = toLocal(instant, zone);
  const size = UNIT_MICROS[unit];
  // Below a day the offset is kept, so that an hour that occurs twice stays two hours.
  if (size !== undefined) return instant - (local - floorDiv(local, size) * size);
  const midnight = BigInt(truncateDay(unit, splitMicros(local).days)) * DAY_MICROS;
  return checkTimestamp(toInstant(midnight, zone));
}

export function truncateInterval(name: string, { months, days, micros }: Interval): Interval {
  const unit = unitNamed(name, "interval");
  if (unit === "week") throw unsupportedField(name, "interval");
  const size = UNIT_MICROS[unit];
  if (size !== undefined) return { months, days, micros: micros - (micros % size) };
  if (unit === "day") return { months, days, micros: 0n };
  return { months: months - (months % monthsOf(unit)), days: 0, micros: 0n };
}
