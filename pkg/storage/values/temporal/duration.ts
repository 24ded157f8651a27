import { ValueError } from "../error.ts";
import { type Integer, integer } from "../numbers.ts";
import { NANOS_PER_SECOND, SECONDS_PER_DAY } from "./calendar.ts";

/** The average length of a month, used for fractional months and to order durations. */
export const SECONDS_PER_MONTH = 2_629_746;

/**
 * A duration. Months, days and seconds are separate, because none is a fixed multiple of another.
 * `nanoseconds` is 0 to 999,999,999, so `seconds` is rounded down: -0.4 s is -1 s plus 600,000,000
 * ns.
 */
export class DurationValue {
  readonly months: number;
  readonly days: number;
  readonly seconds: Integer;
  readonly nanoseconds: number;

  constructor(months: number, days: number, seconds: Integer, nanoseconds: number) {
    this.months = months;
    this.days = days;
    this.seconds = seconds;
    this.nanoseconds = nanoseconds;
    if (!Number.isSafeInteger(months) || !Number.isSafeInteger(days))
      throw new ValueError("ARITHMETIC", "the months or days of the duration are out of range");
  }

  get kind(): "duration" {
    return "duration";
  }

  toString(): string {
    const { months, days } = this;
    const years = Math.trunc(months / 12);
    const date = part(years, "Y") + part(months % 12, "M") + part(days, "D");
    const time = this.#timeText();
    if (time === "") return date === "" ? "PT0S" : `P${date}`;
    return `P${date}T${time}`;
  }

  toJSON(): string {
    return this.toString();
  }

  #timeText(): string {
    let seconds = BigInt(this.seconds);
    let nanos = this.nanoseconds;
    if (seconds < 0n && nanos > 0) {
      seconds += 1n;
      nanos -= NANOS_PER_SECOND;
    }
    const rest = Number(seconds % 60n);
    const clock = part(seconds / 3600n, "H") + part((seconds / 60n) % 60n, "M");
    if (nanos === 0) return clock + part(rest, "S");
    const sign = rest < 0 || nanos < 0 ? "-" : "";
    const fraction = String(Math.abs(nanos)).padStart(9, "0").replace(/0+$/, "");
    return `${clock}${sign}${Math.abs(rest)}.${fraction}S`;
  }
}

function part(size: number | bigint, unit: string): string {
  return Number(size) === 0 ? "" : `${size}${unit}`;
}

/**
 * Duration components as numerators over a common denominator, the `scale` argument of
 * `durationOf`. Any may be negative.
 */
export interface DurationParts {
  readonly months?: bigint;
  readonly days?: bigint;
  readonly seconds?: bigint;
  readonly nanoseconds?: bigint;
}

/**
 * Builds a duration from exact fractions. A fractional month carries into days and seconds at the
 * average month length, and a fractional day into seconds. Days never carry into months, nor hours
 * into days.
 * @throws ValueError `ARITHMETIC` on overflow
 */
export function durationOf(parts: DurationParts, scale = 1n): DurationValue {
  const { months = 0n, days = 0n, seconds = 0n, nanoseconds = 0n } = parts;
  const day = BigInt(SECONDS_PER_DAY);
  const nano = BigInt(NANOS_PER_SECOND);
  const daySeconds = days * day + (months % scale) * BigInt(SECONDS_PER_MONTH);
  const allSeconds = seconds + (daySeconds % (day * scale));
  const nanos = ((allSeconds % scale) * nano + nanoseconds) / scale;
  const wholeSeconds = allSeconds / scale;
  const carried = nanos >= 0n ? nanos / nano : -((-nanos + nano - 1n) / nano);
  return new DurationValue(
    Number(months / scale),
    Number(daySeconds / (day * scale)),
    integer(wholeSeconds + carried),
    Number(nanos - carried * nano),
  );
}

export function addDurations(a: DurationValue, b: DurationValue, sign: 1 | -1): DurationValue {
  const by = BigInt(sign);
  return durationOf({
    months: BigInt(a.months) + by * BigInt(b.months),
    days: BigInt(a.days) + by * BigInt(b.days),
    seconds: BigInt(a.seconds) + by * BigInt(b.seconds),
    nanoseconds: BigInt(a.nanoseconds) + by * BigInt(b.nanoseconds),
  });
}

export function scaleDuration(
  { months, days, seconds, nanoseconds }: DurationValue,
  factor: { readonly numerator: bigint; readonly denominator: bigint },
): DurationValue {
  const { numerator, denominator } = factor;
  return durationOf(
    {
      months: BigInt(months) * numerator,
      days: BigInt(days) * numerator,
      seconds: BigInt(seconds) * numerator,
      nanoseconds: BigInt(nanoseconds) * numerator,
    },
    denominator,
  );
}
