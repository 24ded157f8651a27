import { civilOf, daysOf } from "../../values/index.js";
import { SqlError, unsupported } from "../errors.js";

const MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

interface Parts {
  year: number;
  month: number;
  day: number;
  hour: number;
  minute: number;
  second: number;
  micros: number;
  isAfternoon: boolean | undefined;
}

type Read = (text: string, parts: Parts) => number | undefined;
type Counted = Exclude<keyof Parts, "isAfternoon">;

const number =
  (digits: number, field: Counted, toValue: (text: string) => number = Number): Read =>
  (text, parts) => {
    const [found] = new RegExp(`^\\s*\\d{1,${digits}}`).exec(text) ?? [];
    if (found !== undefined) parts[field] = toValue(found.trim());
    return found?.length;
  };

const monthName = (text: string, parts: Parts): number | undefined => {
  const [found = ""] = /^\s*[a-z]+/i.exec(text) ?? [];
  const month = MONTHS.indexOf(found.trim().slice(0, 3).toLowerCase());
  if (month < 0) return undefined;
  parts.month = month + 1;
  return found.length;
};

const shortMonth = (text: string, parts: Parts) => monthName(text.slice(0, 3), parts);

const half = (text: string, parts: Parts): number | undefined => {
  const [found] = /^\s*[ap]m/i.exec(text) ?? [];
  parts.isAfternoon = found?.trim().toLowerCase() === "pm";
  return found?.length;
};

const fraction = number(6, "micros", (text) => Number(text.padEnd(6, "0")));
const ofTwelve = number(2, "hour", (text) => Number(text) % 12);
/** Two-digit years map to 1970 through 2069. */
const shortYear = (text: string) => Number(text) + (Number(text) < 70 ? 2_000 : 1_900);

/**
 * The template patterns, longest first. A reader returns the characters consumed, or undefined if
 * the input does not match.
 */
const SHAPES: readonly (readonly [pattern: string, read: Read])[] = [
  ["YYYY", number(4, "year")],
  ["YY", number(2, "year", shortYear)],
  ["MONTH", monthName],
  ["MON", shortMonth],
  ["MM", number(2, "month")],
  ["MI", number(2, "minute")],
  ["MS", fraction],
  ["DD", number(2, "day")],
  ["HH24", number(2, "hour")],
  ["HH12", ofTwelve],
  ["HH", ofTwelve],
  ["SS", number(2, "second")],
  ["US", fraction],
  ["AM", half],
  ["PM", half],
];

/**
 * Parses a string by a `to_timestamp` or `to_date` template, in UTC.
 * @throws SqlError `22007` if the input does not match the template, `22008` for a field out of
 * range
 */
export function readMoment(text: string, pattern: string): bigint {
  const parts: Parts = {
    year: 1,
    month: 1,
    day: 1,
    hour: 0,
    minute: 0,
    second: 0,
    micros: 0,
    isAfternoon: undefined,
  };
  let rest = text;
  for (let at = 0; at < pattern.length && rest !== ""; ) {
    const left = pattern.slice(at);
    const quoted = /^"([^"]*)"/.exec(left);
    if (quoted !== null) {
      rest = rest.slice(quoted[1]?.length);
      at += quoted[0].length;
      continue;
    }
    const shape = SHAPES.find(([start]) => left.toUpperCase().startsWith(start));
    if (shape === undefined) {
      if (/^[a-z]/i.test(left)) throw unsupported(`to_timestamp with "${left.slice(0, 4)}"`);
      // A separator in the template matches any non-digit character.
      if (!/^\d/.test(rest)) rest = rest.slice(1);
      at += 1;
      continue;
    }
    const [name, read] = shape;
    const length = read(rest, parts);
    if (length === undefined)
      throw new SqlError("22007", `invalid value "${rest.slice(0, name.length)}" for "${name}"`);
    rest = rest.slice(length);
    at += name.length;
  }
  return microsOf(parts, text);
}

function microsOf(parts: Parts, text: string): bigint {
  const { year, month, day, minute, second, micros, isAfternoon } = parts;
  const days = daysOf(year, month, day);
  const civil = civilOf(days);
  const hour = parts.hour + (isAfternoon === true ? 12 : 0);
  const isThere = civil.month === month && civil.day === day;
  if (!isThere || hour > 23 || minute > 59 || second > 59)
    throw new SqlError("22008", `date/time field value out of range: "${text}"`);
  const seconds = ((days * 24 + hour) * 60 + minute) * 60 + second;
  return BigInt(seconds) * 1_000_000n + BigInt(micros);
}
