import { SqlError } from "../errors.ts";
import { DAY_MICROS, DAY_SECONDS, outOfRange, roundToEven } from "./datetime.ts";

/** Months, days and microseconds are separate fields, because none converts exactly to another. */
export interface Interval {
  readonly months: number;
  readonly days: number;
  readonly micros: bigint;
}

/** Encodes an interval for SQLite as the string `months days micros`. */
export const packInterval = ({ months, days, micros }: Interval) => `${months} ${days} ${micros}`;

export function unpackInterval(text: string): Interval {
  const [months, days, micros] = text.split(" ");
  return { months: Number(months), days: Number(days), micros: BigInt(micros as string) };
}

export const isInt32 = (value: number): boolean => value >= -(2 ** 31) && value < 2 ** 31;
export const isInt64 = (value: bigint): boolean => BigInt.asIntN(64, value) === value;

/** @throws SqlError `22008` if a field exceeds its size in PostgreSQL */
export function checkInterval(interval: Interval): Interval {
  const { months, days, micros } = interval;
  if (isInt32(months) && isInt32(days) && isInt64(micros)) return interval;
  throw outOfRange("interval");
}

/** For comparisons, with 30 days per month and 24 hours per day. */
export function intervalMicros({ months, days, micros }: Interval): bigint {
  return (BigInt(months) * 30n + BigInt(days)) * DAY_MICROS + micros;
}

export function addIntervals(a: Interval, b: Interval, sign: 1 | -1 = 1): Interval {
  return checkInterval({
    months: a.months + sign * b.months,
    days: a.days + sign * b.days,
    micros: a.micros + BigInt(sign) * b.micros,
  });
}

export const negateInterval = (interval: Interval): Interval =>
  addIntervals({ months: 0, days: 0, micros: 0n }, interval, -1);

const toSixDigits = (value: number): number => roundToEven(value * 1e6) / 1e6;

/** Scales each field. Fractional months spill into days, and fractional days into microseconds. */
function scaled({ months, days, micros }: Interval, scale: (value: number) => number): Interval {
  const [allMonths, allDays] = [scale(months), scale(days)];
  const spilledDays = toSixDigits((allMonths % 1) * 30);
  const spilledSeconds = toSixDigits(
    ((allDays % 1) + spilledDays - Math.trunc(spilledDays)) * DAY_SECONDS,
  );
  const time = roundToEven(scale(Number(micros)) + (spilledSeconds % DAY_SECONDS) * 1e6);
  if (!Number.isFinite(time)) throw outOfRange("interval");
  return checkInterval({
    months: Math.trunc(allMonths),
    days: Math.trunc(allDays) + Math.trunc(spilledDays) + Math.trunc(spilledSeconds / DAY_SECONDS),
    micros: BigInt(time),
  });
}

export const multiplyInterval = (interval: Interval, factor: number): Interval =>
  scaled(interval, (value) => value * factor);

export function divideInterval(interval: Interval, divisor: number): Interval {
  if (divisor === 0) throw new SqlError("22012", "division by zero");
  return scaled(interval, (value) => value / divisor);
}

/** Turns each 24 hours into a day, and gives the days and the time the same sign. */
export function justifyHours({ months, days, micros }: Interval): Interval {
  const total = BigInt(days) * DAY_MICROS + micros;
  return checkInterval({ months, days: Number(total / DAY_MICROS), micros: total % DAY_MICROS });
}

/** Turns each 30 days into a month, and gives the months and the days the same sign. */
export function justifyDays({ months, days, micros }: Interval): Interval {
  const total = months * 30 + days;
  return checkInterval({ months: Math.trunc(total / 30), days: total % 30, micros });
}

export function justifyInterval(interval: Interval): Interval {
  const total = intervalMicros(interval);
  const days = total / DAY_MICROS;
  const micros = total % DAY_MICROS;
  return checkInterval({ months: Number(days / 30n), days: Number(days % 30n), micros });
}
