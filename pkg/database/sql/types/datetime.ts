import { daysOf } from "../../../storage/values/index.ts";
import { SqlError, unsupported } from "../errors.ts";

/**
 * A date is days since 1970, a time is microseconds since midnight, and a timestamp is microseconds
 * since 1970, in UTC for `timestamptz`.
 */
export const DAY_MICROS = 86_400_000_000n;
export const HOUR = 3_600_000_000n;
export const MINUTE = 60_000_000n;
export const SECOND = 1_000_000n;
export const DAY_SECONDS = 86_400;

/** The Julian day of 1970-01-01. */
export const JULIAN_1970 = 2_440_588;

/** The values of `infinity`. Their negations are `-infinity`, so they sort without special cases. */
export const DATE_INFINITY = 2n ** 31n - 1n;
export const TIMESTAMP_INFINITY = 2n ** 63n - 1n;

export const isInfiniteDate = (days: bigint): boolean =>
  days === DATE_INFINITY || days === -DATE_INFINITY;
export const isInfinite = (micros: bigint): boolean =>
  micros === TIMESTAMP_INFINITY || micros === -TIMESTAMP_INFINITY;

const DATE_MIN = BigInt(-JULIAN_1970);
const DATE_END = BigInt(daysOf(5_874_898, 1, 1));
const TIMESTAMP_MIN = DATE_MIN * DAY_MICROS;
/** PostgreSQL counts from 2000, so its 64 bits reach 30 years further. */
const POSTGRES_TIMESTAMP_END = BigInt(daysOf(294_277, 1, 1)) * DAY_MICROS;
export const TIMESTAMP_END = BigInt(daysOf(294_247, 1, 1)) * DAY_MICROS;

export function outOfRange(type: string, input?: string): SqlError {
  return new SqlError("22008", `${type} out of range${input === undefined ? "" : `: "${input}"`}`);
}

/** @throws SqlError `22008` outside 4714 BC to 5874897 AD */
export function checkDate(days: bigint, input?: string): bigint {
  if (days >= DATE_MIN && days < DATE_END) return days;
  throw outOfRange("date", input);
}

/** @throws SqlError `22008` outside PostgreSQL's range, `0A000` in its last 30 years */
export function checkTimestamp(micros: bigint, input?: string): bigint {
  if (micros >= TIMESTAMP_MIN && micros < TIMESTAMP_END) return micros;
  if (micros > 0n && micros < POSTGRES_TIMESTAMP_END)
    throw unsupported("Timestamps after the year 294246");
  throw outOfRange("timestamp", input);
}

export const floorDiv = (a: bigint, b: bigint): bigint => {
  const quotient = a / b;
  return a % b !== 0n && a < 0n !== b < 0n ? quotient - 1n : quotient;
};

/** Rounds to the nearest integer, and a tie to the even one, like C's `rint`. */
export function roundToEven(value: number): number {
  const rounded = Math.round(value);
  return rounded - value === 0.5 && rounded % 2 !== 0 ? rounded - 1 : rounded;
}

/** Rounds to a number of fractional digits of a second, and a tie away from zero. */
export function roundMicros(micros: bigint, digits: number): bigint {
  const unit = 10n ** BigInt(6 - Math.min(digits, 6));
  return ((micros + (micros < 0n ? -unit : unit) / 2n) / unit) * unit;
}

/** 2000-01-01, from which PostgreSQL counts. */
export const POSTGRES_EPOCH_DAYS = 10_957n;
export const POSTGRES_EPOCH = POSTGRES_EPOCH_DAYS * DAY_MICROS;

/** Applies the precision of `timestamp(n)`. A tie is rounded away from 2000, as in PostgreSQL. */
export const roundTimestamp = (micros: bigint, digits: number): bigint =>
  isInfinite(micros) ? micros : roundMicros(micros - POSTGRES_EPOCH, digits) + POSTGRES_EPOCH;

export interface DayAndTime {
  readonly days: number;
  readonly ofDay: bigint;
}

export function splitMicros(micros: bigint): DayAndTime {
  const days = floorDiv(micros, DAY_MICROS);
  return { days: Number(days), ofDay: micros - days * DAY_MICROS };
}

/** The fields of a time of day or of an interval's time. All have the sign of the whole. */
export interface Clock {
  readonly hour: number;
  readonly minute: number;
  readonly second: number;
  readonly micros: number;
}

export const clockOf = (micros: bigint): Clock => ({
  hour: Number(micros / HOUR),
  minute: Number((micros / MINUTE) % 60n),
  second: Number((micros / SECOND) % 60n),
  micros: Number(micros % SECOND),
});

export const microsOfClock = ({ hour, minute, second, micros }: Clock): bigint =>
  BigInt(hour) * HOUR + BigInt(minute) * MINUTE + BigInt(second) * SECOND + BigInt(micros);

export const two = (value: number): string => (value < 10 ? `0${value}` : `${value}`);

/** Formats the fraction of a second as `.25`; empty for 0. */
export const fractionText = (micros: number): string =>
  micros === 0 ? "" : `.${String(micros).padStart(6, "0").replace(/0+$/, "")}`;

/** Formats microseconds as `04:05:06.7`. The hours may exceed 24. */
export function timeText(ofDay: bigint): string {
  const { hour, minute, second, micros } = clockOf(ofDay);
  return `${two(hour)}:${two(minute)}:${two(second)}${fractionText(micros)}`;
}
