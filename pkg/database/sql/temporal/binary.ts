/** PostgreSQL's binary dates and timestamps count from 2000, and the extreme integers are infinite. */
import {
  checkDate,
  checkTimestamp,
  DATE_INFINITY,
  DAY_MICROS,
  isInfinite,
  isInfiniteDate,
  outOfRange,
  POSTGRES_EPOCH,
  POSTGRES_EPOCH_DAYS,
  TIMESTAMP_INFINITY,
} from "../types/datetime.ts";

const extreme = (infinity: bigint): bigint => (infinity > 0n ? infinity : infinity - 1n);

export const dateToBinary = (days: bigint): number =>
  Number(isInfiniteDate(days) ? extreme(days) : days - POSTGRES_EPOCH_DAYS);

export const timestampToBinary = (micros: bigint): bigint =>
  isInfinite(micros) ? extreme(micros) : micros - POSTGRES_EPOCH;

export function dateFromBinary(given: number): bigint {
  const days = BigInt(given);
  const infinity = days < 0n ? -DATE_INFINITY : DATE_INFINITY;
  return days === extreme(infinity) ? infinity : checkDate(days + POSTGRES_EPOCH_DAYS);
}

export function timestampFromBinary(micros: bigint): bigint {
  const infinity = micros < 0n ? -TIMESTAMP_INFINITY : TIMESTAMP_INFINITY;
  return micros === extreme(infinity) ? infinity : checkTimestamp(micros + POSTGRES_EPOCH);
}

export function timeFromBinary(micros: bigint): bigint {
  if (micros < 0n || micros > DAY_MICROS) throw outOfRange("time");
  return micros;
}
