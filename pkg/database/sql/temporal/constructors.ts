import { daysInMonth, daysOf } from "../../../storage/values/index.ts";
import { SqlError } from "../errors.ts";
import {
  checkDate,
  checkTimestamp,
  DAY_MICROS,
  HOUR,
  MINUTE,
  outOfRange,
  POSTGRES_EPOCH,
  roundToEven,
  TIMESTAMP_INFINITY,
} from "../types/datetime.ts";
import { checkInterval, type Interval } from "../types/interval.ts";
import { zoneArgument } from "./abbreviations.ts";
import { fixedZone, type TimeZone } from "./time-zone.ts";
import { InputFault, parseOffset } from "./tokens.ts";

/** @param givenYear - negative for BC */
export function makeDate(givenYear: bigint, givenMonth: bigint, givenDay: bigint): bigint {
  const year = Number(givenYear < 0n ? givenYear + 1n : givenYear);
  const [month, day] = [Number(givenMonth), Number(givenDay)];
  if (givenYear === 0n || month < 1 || month > 12 || day < 1 || day > daysInMonth(year, month))
    throw new SqlError("22008", `date field value out of range: ${givenYear}-${month}-${day}`);
  return checkDate(BigInt(daysOf(year, month, day)));
}

export function makeTime(hour: bigint, minute: bigint, seconds: number): bigint {
  const micros = roundToEven(Number(seconds) * 1e6);
  if (hour >= 0n && minute >= 0n && minute < 60n && micros >= 0 && micros <= 60e6) {
    const time = hour * HOUR + minute * MINUTE + BigInt(micros);
    if (time <= DAY_MICROS) return time;
  }
  throw new SqlError("22008", `time field value out of range: ${hour}:${minute}:${seconds}`);
}

export type TimestampFields = readonly [bigint, bigint, bigint, bigint, bigint, number];

export const makeTimestamp = ([year, month, day, ...time]: TimestampFields): bigint =>
  checkTimestamp(makeDate(year, month, day) * DAY_MICROS + makeTime(...time));

/** The zone of `make_timestamptz`, where a number counts eastward, unlike in `AT TIME ZONE`. */
export function zoneOfConstructor(name: string): TimeZone {
  if (/^\d/.test(name))
    throw new SqlError("22023", `invalid input syntax for type numeric time zone: "${name}"`, {
      hint: 'Numeric time zones must have "-" or "+" as first character.',
    });
  try {
    return fixedZone(name, parseOffset(name));
  } catch (error) {
    if (!(error instanceof InputFault)) throw error;
    if (error.kind === "syntax") return zoneArgument(name);
    throw new SqlError("22023", `numeric time zone "${name}" out of range`);
  }
}

export function makeInterval(
  years = 0n,
  months = 0n,
  weeks = 0n,
  days = 0n,
  hours = 0n,
  minutes = 0n,
  seconds = 0,
): Interval {
  const micros = roundToEven(Number(seconds) * 1e6);
  if (!Number.isFinite(micros)) throw outOfRange("interval");
  return checkInterval({
    months: Number(years * 12n + months),
    days: Number(weeks * 7n + days),
    micros: hours * HOUR + minutes * MINUTE + BigInt(micros),
  });
}

const POSTGRES_EPOCH_SECONDS = Number(POSTGRES_EPOCH) / 1e6;

/** Implements `to_timestamp(double precision)`, which rounds relative to 2000. */
export function fromEpochSeconds(seconds: number): bigint {
  if (Number.isNaN(seconds)) throw new SqlError("22008", "timestamp cannot be NaN");
  if (!Number.isFinite(seconds)) return seconds > 0 ? TIMESTAMP_INFINITY : -TIMESTAMP_INFINITY;
  const micros = roundToEven((seconds - POSTGRES_EPOCH_SECONDS) * 1e6);
  if (!Number.isFinite(micros)) throw outOfRange("timestamp");
  return checkTimestamp(BigInt(micros) + POSTGRES_EPOCH);
}
