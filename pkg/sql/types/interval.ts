import { SqlError } from "../errors.js";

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

const DAY = 86_400_000_000n;

/**
 * An interval's length in microseconds for comparisons, with 30 days per month and 24 hours per
 * day.
 */
export function intervalMicros({ months, days, micros }: Interval): bigint {
  return (BigInt(months) * 30n + BigInt(days)) * DAY + micros;
}

export function addIntervals(a: Interval, b: Interval, sign: 1 | -1 = 1): Interval {
  return {
    months: a.months + sign * b.months,
    days: a.days + sign * b.days,
    micros: a.micros + BigInt(sign) * b.micros,
  };
}

/**
 * Multiplies an interval. Fractional months spill into days, and fractional days into microseconds.
 */
export function scaleInterval({ months, days, micros }: Interval, by: number): Interval {
  const allMonths = months * by;
  const wholeMonths = Math.trunc(allMonths);
  const allDays = days * by + (allMonths - wholeMonths) * 30;
  const wholeDays = Math.trunc(allDays + Math.sign(allDays) * 1e-9);
  const rest = (allDays - wholeDays) * Number(DAY) + Number(micros) * by;
  return { months: wholeMonths, days: wholeDays, micros: BigInt(Math.round(rest)) };
}

/** Each unit's spellings, with its size in months, days or microseconds. */
const UNITS: readonly (readonly [
  pattern: RegExp,
  unit: "months" | "days" | "micros",
  size: number,
])[] = [
  [/^(millenniums?|millennia|mils?)$/, "months", 12_000],
  [/^(century|centuries|cent|c)$/, "months", 1_200],
  [/^(decades?|decs?)$/, "months", 120],
  [/^(years?|yrs?|y)$/, "months", 12],
  [/^(months?|mons?)$/, "months", 1],
  [/^(weeks?|w)$/, "days", 7],
  [/^(days?|d)$/, "days", 1],
  [/^(hours?|hrs?|h)$/, "micros", 3_600_000_000],
  [/^(minutes?|mins?|m)$/, "micros", 60_000_000],
  [/^(seconds?|secs?|s)$/, "micros", 1_000_000],
  [/^(milliseconds?|msecs?|ms)$/, "micros", 1_000],
  [/^(microseconds?|usecs?|us)$/, "micros", 1],
];

const NONE: Interval = { months: 0, days: 0, micros: 0n };
const CLOCK = /^([+-]?)(\d+):(\d\d?)(?::(\d\d?(?:\.\d+)?))?$/;

/** @throws SqlError `22007` if the string is not a valid interval */
export function parseInterval(text: string): Interval {
  const input = text.trim().toLowerCase();
  const invalid = () => new SqlError("22007", `invalid input syntax for type interval: "${text}"`);
  if (/^[+-]?p/.test(input)) return parseIso(input, invalid);
  const isAgo = / ago$/.test(input);
  const spaced = input
    .replace(/ ago$/, "")
    .replace(/^@ ?/, "")
    .replace(/(\d)([a-z])/g, "$1 $2");
  const words = spaced.split(/\s+/);
  let sum = NONE;
  for (let at = 0; at < words.length; at += 1) {
    const clock = CLOCK.exec(words[at] as string);
    if (clock !== null) {
      sum = addIntervals(sum, { ...NONE, micros: clockMicros(clock) });
      continue;
    }
    const count = Number(words[at]);
    at += 1;
    const unit = words[at] ?? "second";
    if (words[at - 1] === "" || Number.isNaN(count)) throw invalid();
    sum = addIntervals(sum, amountOf(count, unit, invalid));
  }
  return isAgo ? scaleInterval(sum, -1) : sum;
}

function clockMicros([, sign, hours, minutes, seconds = "0"]: RegExpExecArray): bigint {
  const integer =
    BigInt(hours as string) * 3_600_000_000n + BigInt(minutes as string) * 60_000_000n;
  const micros = integer + BigInt(Math.round(Number(seconds) * 1e6));
  return sign === "-" ? -micros : micros;
}

function amountOf(count: number, unit: string, invalid: () => SqlError): Interval {
  const [, kind, size] = UNITS.find(([pattern]) => pattern.test(unit)) ?? [];
  if (kind === undefined || size === undefined) throw invalid();
  if (kind === "micros") return { ...NONE, micros: BigInt(Math.round(count * size)) };
  const one: Interval = { ...NONE, [kind]: size };
  return scaleInterval(one, count);
}

const ISO_DATE = { y: "year", m: "month", w: "week", d: "day" } as const;
const ISO_TIME = { h: "hour", m: "minute", s: "second" } as const;

function parseIso(text: string, invalid: () => SqlError): Interval {
  const [date = "", time = ""] = text.replace(/^[+-]?p/, "").split("t");
  let sum = NONE;
  for (const [part, units] of [
    [date, ISO_DATE],
    [time, ISO_TIME],
  ] as const) {
    if (!/^(-?\d+(\.\d+)?[a-z])*$/.test(part)) throw invalid();
    for (const [, count, unit] of part.matchAll(/(-?\d+(?:\.\d+)?)([a-z])/g))
      sum = addIntervals(
        sum,
        amountOf(Number(count), (units as Record<string, string>)[unit as string] ?? "", invalid),
      );
  }
  return text.startsWith("-") ? scaleInterval(sum, -1) : sum;
}

/** Formats an interval as `1 year 2 mons 3 days 04:05:06.7`. */
export function intervalText({ months, days, micros }: Interval): string {
  const years = Math.trunc(months / 12);
  const parts: string[] = [];
  let isAfterNegative = false;
  for (const [count, unit] of [
    [years, "year"],
    [months % 12, "mon"],
    [days, "day"],
  ] as const) {
    if (count === 0) continue;
    const sign = isAfterNegative && count > 0 ? "+" : "";
    parts.push(`${sign}${count} ${unit}${count === 1 ? "" : "s"}`);
    isAfterNegative = count < 0;
  }
  if (micros !== 0n || parts.length === 0) {
    const sign = micros < 0n ? "-" : isAfterNegative ? "+" : "";
    parts.push(sign + timeText(micros < 0n ? -micros : micros));
  }
  return parts.join(" ");
}

/** Formats microseconds as `04:05:06.7`. The hours may exceed 24. */
export function timeText(micros: bigint): string {
  const two = (value: bigint) => String(value).padStart(2, "0");
  const seconds = micros / 1_000_000n;
  const clock = `${two(seconds / 3600n)}:${two((seconds / 60n) % 60n)}:${two(seconds % 60n)}`;
  const fraction = String(micros % 1_000_000n)
    .padStart(6, "0")
    .replace(/0+$/, "");
  return fraction === "" ? clock : `${clock}.${fraction}`;
}
