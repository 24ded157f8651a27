import { civilOf, dayOfWeek, dayOfYear, daysOf, plusMonths, weekOf } from "../../values/index.js";
import { SqlError, unsupported } from "../errors.js";
import {
  DAY_MICROS,
  floorDiv,
  splitMicros,
  zoneOffset,
  zoneOffsetOfLocal,
} from "../types/datetime.js";
import {
  addIntervals,
  type Interval,
  intervalMicros,
  packInterval,
  scaleInterval,
  unpackInterval,
} from "../types/interval.js";
import type { SqlFunction } from "./function.js";
import { parseByTemplate } from "./to-timestamp.js";

const SECOND = 1_000_000n;

/**
 * Adds an interval: months first, then days, then time. The day is clamped to the end of the month.
 */
export function shiftMicros(micros: bigint, by: Interval, sign: 1 | -1): bigint {
  const { days, ofDay } = splitMicros(micros);
  const shifted = plusMonths(days, sign * by.months) + sign * by.days;
  return BigInt(shifted) * DAY_MICROS + ofDay + BigInt(sign) * by.micros;
}

const UNIT_NAMES: Readonly<Record<string, string>> = {
  years: "year",
  months: "month",
  days: "day",
  hours: "hour",
  minutes: "minute",
  seconds: "second",
  weeks: "week",
  quarters: "quarter",
};

const unitOf = (text: string) => UNIT_NAMES[text.toLowerCase()] ?? text.toLowerCase();

function unknownUnit(unit: string): SqlError {
  return new SqlError("22023", `unit "${unit}" not recognized`);
}

/**
 * Divides `micros` by `size`. Returns a `bigint` if the division is exact, so that the result is
 * displayed without `.0`, and otherwise a double.
 */
const fraction = (micros: bigint, size: bigint) =>
  micros % size === 0n ? micros / size : Number(micros) / Number(size);

function part(field: string, micros: bigint): bigint | number {
  const { days, ofDay } = splitMicros(micros);
  const { year, month, day } = civilOf(days);
  const unit = unitOf(field);
  switch (unit) {
    case "epoch":
      return fraction(micros, SECOND);
    case "year":
      return BigInt(year > 0 ? year : year - 1);
    case "month":
      return BigInt(month);
    case "day":
      return BigInt(day);
    case "quarter":
      return BigInt(Math.ceil(month / 3));
    case "decade":
      return BigInt(Math.floor(year / 10));
    case "century":
      return BigInt(Math.ceil(year / 100));
    case "week":
      return BigInt(weekOf(days).week);
    case "isoyear":
      return BigInt(weekOf(days).weekYear);
    case "doy":
      return BigInt(dayOfYear(days));
    case "dow":
      return BigInt(dayOfWeek(days) % 7);
    case "isodow":
      return BigInt(dayOfWeek(days));
    case "timezone":
      return 0n;
    default:
      return clockPart(unit, ofDay);
  }
}

function clockPart(unit: string, ofDay: bigint): bigint | number {
  switch (unit) {
    case "hour":
      return ofDay / (3600n * SECOND);
    case "minute":
      return (ofDay / (60n * SECOND)) % 60n;
    case "second":
      return fraction(ofDay % (60n * SECOND), SECOND);
    case "milliseconds":
      return fraction(ofDay % (60n * SECOND), 1000n);
    case "microseconds":
      return ofDay % (60n * SECOND);
    default:
      throw unknownUnit(unit);
  }
}

function intervalPart(field: string, packed: string): bigint | number {
  const { months, days, micros } = unpackInterval(packed);
  const unit = unitOf(field);
  if (unit === "epoch") {
    // `EXTRACT(EPOCH FROM interval)` counts a year as 365.25 days and a month as 30 days.
    const years = Math.trunc(months / 12);
    const whole = BigInt(years * 31_557_600 + (months % 12) * 2_592_000 + days * 86_400);
    return fraction(whole * SECOND + micros, SECOND);
  }
  if (unit === "year") return BigInt(Math.trunc(months / 12));
  if (unit === "month") return BigInt(months % 12);
  if (unit === "day") return BigInt(days);
  return clockPart(unit, micros);
}

const MONTHS_OF: Readonly<Record<string, number>> = {
  month: 1,
  quarter: 3,
  year: 12,
  decade: 120,
};

const MICROS_OF: Readonly<Record<string, bigint>> = {
  microseconds: 1n,
  milliseconds: 1000n,
  second: SECOND,
  minute: 60n * SECOND,
  hour: 3600n * SECOND,
  day: DAY_MICROS,
};

function truncate(field: string, micros: bigint): bigint {
  const unit = unitOf(field);
  const size = MICROS_OF[unit];
  if (size !== undefined) return floorDiv(micros, size) * size;
  const { days } = splitMicros(micros);
  if (unit === "week") return BigInt(days - dayOfWeek(days) + 1) * DAY_MICROS;
  const months = MONTHS_OF[unit];
  if (months === undefined) throw unknownUnit(field);
  const { year, month } = civilOf(days);
  const first = Math.floor((year * 12 + month - 1) / months) * months;
  return BigInt(daysOf(Math.floor(first / 12), (first % 12) + 1, 1)) * DAY_MICROS;
}

function truncateIn(field: string, micros: bigint, zone: string): bigint {
  const local = truncate(field, micros + BigInt(zoneOffset(zone, micros)) * SECOND);
  return local - BigInt(zoneOffsetOfLocal(zone, local)) * SECOND;
}

function bin(packed: string, micros: bigint, origin: bigint): bigint {
  const stride = unpackInterval(packed);
  if (stride.months !== 0) throw unsupported("Months in the stride of date_bin");
  const size = intervalMicros(stride);
  if (size <= 0n) throw new SqlError("22023", "stride must be greater than zero");
  return origin + floorDiv(micros - origin, size) * size;
}

/** The symbolic difference in years, months and days, as PostgreSQL's `age` computes it. */
function age(later: bigint, earlier: bigint): string {
  if (later < earlier) return packInterval(scaleInterval(unpackInterval(age(earlier, later)), -1));
  const [from, to] = [splitMicros(earlier), splitMicros(later)];
  const [a, b] = [civilOf(from.days), civilOf(to.days)];
  let months = (b.year - a.year) * 12 + b.month - a.month;
  let days = b.day - a.day;
  let micros = to.ofDay - from.ofDay;
  if (micros < 0n) {
    micros += DAY_MICROS;
    days -= 1;
  }
  if (days < 0) {
    months -= 1;
    days += daysOf(a.month === 12 ? a.year + 1 : a.year, (a.month % 12) + 1, 1);
    days -= daysOf(a.year, a.month, 1);
  }
  return packInterval({ months, days, micros });
}

const NAMES = {
  month: "January February March April May June July August September October November December",
  day: "Monday Tuesday Wednesday Thursday Friday Saturday Sunday",
};
const nameOf = (kind: keyof typeof NAMES, number: number) =>
  NAMES[kind].split(" ")[number - 1] as string;

/** Patterns of `to_char`, longest first. */
const PATTERNS: readonly (readonly [pattern: string, show: (micros: bigint) => string])[] = [
  ["YYYY", (at) => String(part("year", at)).padStart(4, "0")],
  ["IYYY", (at) => String(part("isoyear", at)).padStart(4, "0")],
  ["HH24", (at) => two(part("hour", at))],
  ["HH12", (at) => two(((Number(part("hour", at)) + 11) % 12) + 1)],
  ["Month", (at) => nameOf("month", Number(part("month", at))).padEnd(9)],
  [
    "MONTH",
    (at) =>
      nameOf("month", Number(part("month", at)))
        .toUpperCase()
        .padEnd(9),
  ],
  [
    "month",
    (at) =>
      nameOf("month", Number(part("month", at)))
        .toLowerCase()
        .padEnd(9),
  ],
  ["Mon", (at) => nameOf("month", Number(part("month", at))).slice(0, 3)],
  [
    "MON",
    (at) =>
      nameOf("month", Number(part("month", at)))
        .slice(0, 3)
        .toUpperCase(),
  ],
  [
    "mon",
    (at) =>
      nameOf("month", Number(part("month", at)))
        .slice(0, 3)
        .toLowerCase(),
  ],
  ["Day", (at) => nameOf("day", Number(part("isodow", at))).padEnd(9)],
  [
    "DAY",
    (at) =>
      nameOf("day", Number(part("isodow", at)))
        .toUpperCase()
        .padEnd(9),
  ],
  [
    "day",
    (at) =>
      nameOf("day", Number(part("isodow", at)))
        .toLowerCase()
        .padEnd(9),
  ],
  ["DDD", (at) => String(part("doy", at)).padStart(3, "0")],
  ["Dy", (at) => nameOf("day", Number(part("isodow", at))).slice(0, 3)],
  [
    "DY",
    (at) =>
      nameOf("day", Number(part("isodow", at)))
        .slice(0, 3)
        .toUpperCase(),
  ],
  [
    "dy",
    (at) =>
      nameOf("day", Number(part("isodow", at)))
        .slice(0, 3)
        .toLowerCase(),
  ],
  ["IW", (at) => two(part("week", at))],
  ["YY", (at) => String(part("year", at)).slice(-2)],
  ["MM", (at) => two(part("month", at))],
  ["DD", (at) => two(part("day", at))],
  ["HH", (at) => two(((Number(part("hour", at)) + 11) % 12) + 1)],
  ["MI", (at) => two(part("minute", at))],
  ["SS", (at) => two(Math.floor(Number(part("second", at))))],
  ["MS", (at) => String((splitMicros(at).ofDay / 1000n) % 1000n).padStart(3, "0")],
  ["US", (at) => String(splitMicros(at).ofDay % SECOND).padStart(6, "0")],
  ["AM", (at) => (Number(part("hour", at)) < 12 ? "AM" : "PM")],
  ["PM", (at) => (Number(part("hour", at)) < 12 ? "AM" : "PM")],
  ["am", (at) => (Number(part("hour", at)) < 12 ? "am" : "pm")],
  ["pm", (at) => (Number(part("hour", at)) < 12 ? "am" : "pm")],
  ["ID", (at) => String(part("isodow", at))],
  ["TZ", () => "UTC"],
  ["Q", (at) => String(part("quarter", at))],
  ["D", (at) => String(Number(part("dow", at)) + 1)],
];
const two = (value: bigint | number) => String(value).padStart(2, "0");

function toChar(micros: bigint, pattern: string): string {
  let text = "";
  let at = 0;
  while (at < pattern.length) {
    const rest = pattern.slice(at);
    const quoted = /^"([^"]*)"/.exec(rest);
    const shape = PATTERNS.find(([start]) => rest.startsWith(start));
    if (quoted !== null) text += quoted[1];
    else if (shape !== undefined) text += shape[1](micros);
    else if (/^(FM|TM|FX|J|W|CC|A\.M|P\.M|BC|AD|OF|SSSS|RM|[a-z])/.test(rest))
      throw unsupported(`to_char with "${rest.slice(0, 4)}"`);
    else text += rest[0];
    at += quoted?.[0].length ?? shape?.[0].length ?? 1;
  }
  return text;
}

function withWholeDays({ months, days, micros }: Interval): Interval {
  return { months, days: days + Number(micros / DAY_MICROS), micros: micros % DAY_MICROS };
}

function withWholeMonths({ months, days, micros }: Interval): Interval {
  return { months: months + Math.trunc(days / 30), days: days % 30, micros };
}

export const TIME_FUNCTIONS: Readonly<Record<string, SqlFunction>> = {
  days: (micros: bigint) => BigInt(splitMicros(micros).days),
  time_of_day: (micros: bigint) => splitMicros(micros).ofDay,
  interval_clock: (packed: string) => splitMicros(unpackInterval(packed).micros).ofDay,
  interval_length: (packed: string) => intervalMicros(unpackInterval(packed)),
  interval_part: intervalPart,
  part,
  shift: (micros: bigint, packed: string, sign: bigint) =>
    shiftMicros(micros, unpackInterval(packed), sign < 0n ? -1 : 1),
  elapsed: (later: bigint, earlier: bigint) => {
    const days = (later - earlier) / DAY_MICROS;
    return packInterval({
      months: 0,
      days: Number(days),
      micros: later - earlier - days * DAY_MICROS,
    });
  },
  add_intervals: (a: string, b: string, sign: bigint) =>
    packInterval(addIntervals(unpackInterval(a), unpackInterval(b), sign < 0n ? -1 : 1)),
  scale_interval: (packed: string, by: bigint | number) =>
    packInterval(scaleInterval(unpackInterval(packed), Number(by))),
  date_trunc: truncate,
  date_trunc_zone: truncateIn,
  date_bin: bin,
  to_zone: (zone: string, micros: bigint) => micros + BigInt(zoneOffset(zone, micros)) * SECOND,
  from_zone: (zone: string, micros: bigint) =>
    micros - BigInt(zoneOffsetOfLocal(zone, micros)) * SECOND,
  age,
  make_date: (year: bigint, month: bigint, day: bigint) => {
    const days = daysOf(Number(year), Number(month), Number(day));
    const civil = civilOf(days);
    if (civil.month === Number(month) && civil.day === Number(day)) return BigInt(days);
    throw new SqlError("22008", `date field value out of range: ${year}-${month}-${day}`);
  },
  to_char: toChar,
  read_moment: parseByTemplate,
  justify_hours: (packed: string) => packInterval(withWholeDays(unpackInterval(packed))),
  justify_days: (packed: string) => packInterval(withWholeMonths(unpackInterval(packed))),
  justify_interval: (packed: string) =>
    packInterval(withWholeMonths(withWholeDays(unpackInterval(packed)))),
};
