import { SqlError } from "../errors.ts";
import {
  checkTimestamp,
  DATE_INFINITY,
  DAY_MICROS,
  floorDiv,
  isInfinite,
  isInfiniteDate,
  SECOND,
  splitMicros,
  TIMESTAMP_END,
  TIMESTAMP_INFINITY,
} from "../types/datetime.ts";
import type { Interval } from "../types/interval.ts";
import { fixedZone, type TimeZone, toInstant, toLocal } from "./time-zone.ts";

/** Conversions between the date and time types. Infinite values stay infinite. */

export function dateToTimestamp(days: bigint): bigint {
  if (isInfiniteDate(days)) return (days / DATE_INFINITY) * TIMESTAMP_INFINITY;
  return checkTimestamp(days * DAY_MICROS);
}

/** Later than every finite timestamp, in every time zone. */
const BEYOND_TIMESTAMPS = TIMESTAMP_END + 8n * DAY_MICROS;

/** For a comparison, which also accepts the dates that no timestamp can hold. */
export function dateToComparand(days: bigint): bigint {
  if (isInfiniteDate(days)) return dateToTimestamp(days);
  return days * DAY_MICROS < BEYOND_TIMESTAMPS ? days * DAY_MICROS : BEYOND_TIMESTAMPS;
}

export const timestampToComparand = (local: bigint, zone: TimeZone): bigint =>
  isInfinite(local) || local === BEYOND_TIMESTAMPS ? local : toInstant(local, zone);

export const timestampToDate = (local: bigint): bigint =>
  isInfinite(local) ? (local / TIMESTAMP_INFINITY) * DATE_INFINITY : floorDiv(local, DAY_MICROS);

export const timestampToTime = (local: bigint): bigint | null =>
  isInfinite(local) ? null : splitMicros(local).ofDay;

export const instantToTimestamp = (instant: bigint, zone: TimeZone): bigint =>
  isInfinite(instant) ? instant : checkTimestamp(toLocal(instant, zone));

export const timestampToInstant = (local: bigint, zone: TimeZone): bigint =>
  isInfinite(local) ? local : checkTimestamp(toInstant(local, zone));

/** The zone of `AT TIME ZONE INTERVAL '+02:00'`, whose offset counts eastward. */
export function zoneOfInterval({ months, days, micros }: Interval): TimeZone {
  if (months === 0 && days === 0) return fixedZone("", Number(micros / SECOND));
  throw new SqlError("22023", "interval time zone must not include months or days");
}
