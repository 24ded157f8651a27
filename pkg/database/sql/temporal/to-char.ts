import { civilOf, dayOfWeek, dayOfYear, daysOf, weekOf } from "../../../storage/values/index.ts";
import { SqlError } from "../errors.ts";
import {
  type Clock,
  clockOf,
  isInfinite,
  JULIAN_1970,
  SECOND,
  splitMicros,
  two,
} from "../types/datetime.ts";
import type { Interval } from "../types/interval.ts";
import { DAY_NAMES, MONTH_NAMES } from "./names.ts";
import { type Pattern, parseTemplate, ROMAN_MONTHS } from "./template.ts";
import { secondsOf, type TimeZone } from "./time-zone.ts";

/** The fields of a timestamp, or of an interval, whose fields may be zero or negative. */
interface Fields extends Clock {
  readonly isInterval: boolean;
  readonly year: number;
  readonly month: number;
  readonly day: number;
  readonly days: number;
  readonly dayOfYear: number;
  readonly offset: number;
  abbreviation(): string;
}

const shownYear = ({ isInterval }: Fields, year: number): number =>
  isInterval || year > 0 ? year : 1 - year;
const yearOf = (at: Fields): number => shownYear(at, at.year);
const isoYearOf = (at: Fields): number => shownYear(at, weekOf(at.days).weekYear);

function centuryOf({ isInterval, year }: Fields): number {
  if (isInterval) return Math.trunc(year / 100);
  return year > 0 ? Math.ceil(year / 100) : Math.trunc(year / 100) - 1;
}

/** Each numeric pattern, with its value and the digits to which it is padded. */
const NUMBERS: Readonly<Record<string, readonly [(at: Fields) => number, digits: number]>> = {
  HH: [({ hour }) => hour % 12 || 12, 2],
  HH12: [({ hour }) => hour % 12 || 12, 2],
  HH24: [({ hour }) => hour, 2],
  MI: [({ minute }) => minute, 2],
  SS: [({ second }) => second, 2],
  SSSS: [({ hour, minute, second }) => hour * 3600 + minute * 60 + second, 0],
  SSSSS: [({ hour, minute, second }) => hour * 3600 + minute * 60 + second, 0],
  MM: [({ month }) => month, 2],
  DD: [({ day }) => day, 2],
  DDD: [(at) => at.dayOfYear, 3],
  IDDD: [({ days }) => (weekOf(days).week - 1) * 7 + dayOfWeek(days), 3],
  D: [({ days }) => (dayOfWeek(days) % 7) + 1, 0],
  ID: [({ days }) => dayOfWeek(days), 0],
  W: [({ day }) => Math.trunc((day - 1) / 7) + 1, 0],
  WW: [(at) => Math.trunc((at.dayOfYear - 1) / 7) + 1, 2],
  IW: [({ days }) => weekOf(days).week, 2],
  Q: [({ month }) => Math.trunc((month - 1) / 3) + 1, 0],
  CC: [centuryOf, 2],
  J: [({ days }) => days + JULIAN_1970, 0],
  YYYY: [yearOf, 4],
  YYY: [(at) => yearOf(at) % 1000, 3],
  YY: [(at) => yearOf(at) % 100, 2],
  Y: [(at) => yearOf(at) % 10, 0],
  IYYY: [isoYearOf, 4],
  IYY: [(at) => isoYearOf(at) % 1000, 3],
  IY: [(at) => isoYearOf(at) % 100, 2],
  I: [(at) => isoYearOf(at) % 10, 0],
};

/** The minus of these patterns counts as one of their digits. */
const SIGN_IS_DIGIT = /^(DD|DDD|WW)$/;

/** Pads with zeros like C's `%0*d`, whose width includes the sign. */
const padded = (value: number, width: number): string =>
  value < 0 ? `-${String(-value).padStart(width - 1, "0")}` : String(value).padStart(width, "0");

function numberText({ name, isFilled }: Pattern, at: Fields): string | undefined {
  const fractionDigits = name === "MS" ? 3 : name === "US" ? 6 : Number(/^FF(\d)/.exec(name)?.[1]);
  if (fractionDigits > 0)
    return padded(Math.trunc(at.micros / 10 ** (6 - fractionDigits)), fractionDigits);
  if (name === "Y,YYY") return `${Math.trunc(yearOf(at) / 1000)},${padded(yearOf(at) % 1000, 3)}`;
  const [numberOf, digits = 0] = NUMBERS[name] ?? [];
  if (numberOf === undefined) return undefined;
  if (name === "Q" && at.month === 0) return "";
  const value = numberOf(at);
  const whole = name.startsWith("HH") ? at.hour : /^I?Y/.test(name) ? yearOf(at) : value;
  const signWidth = whole < 0 && !SIGN_IS_DIGIT.test(name) ? 1 : 0;
  return padded(value, isFilled ? 0 : digits + signWidth);
}

function withOrdinal(digits: string, { ordinal }: Pattern): string {
  if (ordinal === undefined || digits === "") return digits;
  const suffix = (/1.$/.test(digits) ? "" : ["", "st", "nd", "rd"][Number(digits.at(-1))]) || "th";
  return digits + (ordinal === "TH" ? suffix.toUpperCase() : suffix);
}

function romanMonth({ year, month }: Fields): string {
  if (month === 0) return year === 0 ? "" : year > 0 ? "XII" : "I";
  return ROMAN_MONTHS[month > 0 ? month - 1 : 12 + month] as string;
}

function wordText({ name, isFilled, isLocalized }: Pattern, at: Fields): string {
  const fill = (word: string, width: number) => (isFilled ? word : word.padEnd(width));
  const dotted = (word: string) => (name.includes(".") ? word.replace(/./g, "$&.") : word);
  if (/^[AP]\.?M/.test(name)) return dotted(at.hour % 24 >= 12 ? "PM" : "AM");
  if (/^(A\.?D|B\.?C)/.test(name)) return dotted(at.year > 0 ? "AD" : "BC");
  if (name === "RM") return romanMonth(at) && fill(romanMonth(at), 4);
  if (name === "FX") return "";
  if (name === "TZ") return at.abbreviation();
  if (name.startsWith("TZ") || name === "OF") return offsetPart(name, at.offset, isFilled);
  const word = name.startsWith("M")
    ? (MONTH_NAMES[at.month - 1] as string)
    : (DAY_NAMES[dayOfWeek(at.days) % 7] as string);
  return name === "MON" || name === "DY" ? word.slice(0, 3) : fill(word, isLocalized ? 0 : 9);
}

function offsetPart(name: string, offset: number, isFilled: boolean): string {
  const size = Math.abs(offset);
  const minutes = two(Math.floor(size / 60) % 60);
  if (name === "TZM") return minutes;
  const width = name === "OF" && isFilled ? 0 : 2;
  const hours = (offset < 0 ? "-" : "+") + padded(Math.floor(size / 3600), width);
  return name === "OF" && size % 3600 !== 0 ? `${hours}:${minutes}` : hours;
}

const NEEDS_CALENDAR = /^(TZ|OF|A\.?D|B\.?C|MON|DAY|DY|I?D$)/;

function patternText(pattern: Pattern, at: Fields): string {
  const { name, written } = pattern;
  if (at.isInterval && NEEDS_CALENDAR.test(name))
    throw new SqlError("22007", "invalid format specification for an interval value", {
      hint: "Intervals are not tied to specific calendar dates.",
    });
  const digits = numberText(pattern, at);
  if (digits !== undefined) return withOrdinal(digits, pattern);
  const word = wordText(pattern, at);
  if (written === name) return word.toUpperCase();
  return written === name.toLowerCase() ? word.toLowerCase() : word;
}

function format(at: Fields, template: string): string | null {
  if (template === "") return null;
  let text = "";
  for (const item of parseTemplate(template))
    text += item.kind === "pattern" ? patternText(item, at) : item.text;
  return text;
}

/** @param zone - undefined for a `timestamp` without time zone */
export function formatTimestamp(micros: bigint, template: string, zone?: TimeZone): string | null {
  if (isInfinite(micros)) return null;
  const instant = secondsOf(micros);
  const offset = zone?.offsetAt(instant) ?? 0;
  const { days, ofDay } = splitMicros(micros + BigInt(offset) * SECOND);
  const abbreviation = () => zone?.abbreviationAt(instant) ?? "";
  const others = { isInterval: false, days, dayOfYear: dayOfYear(days), offset, abbreviation };
  return format({ ...civilOf(days), ...clockOf(ofDay), ...others }, template);
}

export function formatInterval(
  { months, days, micros }: Interval,
  template: string,
): string | null {
  const [year, month] = [Math.trunc(months / 12), months % 12];
  const civil = { year, month, day: days, dayOfYear: months * 30 + days };
  // The ISO and Julian patterns treat the fields as a date, in which month 0 is the last December.
  const first = daysOf(month > 0 ? year : year - 1, month > 0 ? month : month + 12, 1);
  const others = { isInterval: true, days: first + days - 1, offset: 0, abbreviation: () => "" };
  return format({ ...civil, ...clockOf(micros), ...others }, template);
}
