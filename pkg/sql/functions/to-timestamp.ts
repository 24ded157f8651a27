import { civilOf, daysOf } from "../../values/index.js";
import { SqlError, unsupported } from "../errors.js";

const MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

interface DateTimeFields {
  year: number;
  month: number;
  day: number;
  hour: number;
  minute: number;
  second: number;
  micros: number;
  isAfternoon: boolean | undefined;
}

type Read = (text: string, fields: DateTimeFields) => number | undefined;
type Counted = Exclude<keyof DateTimeFields, "isAfternoon">;

const number =
  (digits: number, field: Counted, toValue: (text: string) => number = Number): Read =>
  (text, fields) => {
    const [found] = new RegExp(`^\\s*\\d{1,${digits}}`).exec(text) ?? [];
    if (found !== undefined) fields[field] = toValue(found.trim());
    return found?.length;
  };

const monthName = (text: string, fields: DateTimeFields): number | undefined => {
  const [found = ""] = /^\s*[a-z]+/i.exec(text) ?? [];
  const month = MONTHS.indexOf(found.trim().slice(0, 3).toLowerCase());
  if (month < 0) return undefined;
  fields.month = month + 1;
  return found.length;
};

const shortMonth = (text: string, fields: DateTimeFields) => monthName(text.slice(0, 3), fields);

const meridiem = (text: string, fields: DateTimeFields): number | undefined => {
  const [found] = /^\s*[ap]m/i.exec(text) ?? [];
  fields.isAfternoon = found?.trim().toLowerCase() === "pm";
  return found?.length;
};

const fraction = number(6, "micros", (text) => Number(text.padEnd(6, "0")));
const hour12 = number(2, "hour", (text) => Number(text) % 12);
/** Expands a two-digit year to a year from 1970 through 2069. */
const shortYear = (text: string) => Number(text) + (Number(text) < 70 ? 2_000 : 1_900);

/**
 * The `to_timestamp` template patterns, longest first, each with a parser that returns the
 * characters consumed, or undefined if the input does not match.
 */
const PATTERNS: readonly (readonly [pattern: string, read: Read])[] = [
  ["YYYY", number(4, "year")],
  ["YY", number(2, "year", shortYear)],
  ["MONTH", monthName],
  ["MON", shortMonth],
  ["MM", number(2, "month")],
  ["MI", number(2, "minute")],
  ["MS", fraction],
  ["DD", number(2, "day")],
  ["HH24", number(2, "hour")],
  ["HH12", hour12],
  ["HH", hour12],
  ["SS", number(2, "second")],
  ["US", fraction],
  ["AM", meridiem],
  ["PM", meridiem],
];

/**
 * Parses a string by a `to_timestamp` or `to_date` template, in UTC.
 * @throws SqlError `22007` if the input does not match the template, `22008` for a field out of
 * range
 */
export function parseByTemplate(text: string, pattern: string): bigint {
  const fields: DateTimeFields = {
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
    const shape = PATTERNS.find(([start]) => left.toUpperCase().startsWith(start));
    if (shape === undefined) {
      if (/^[a-z]/i.test(left)) throw unsupported(`to_timestamp with "${left.slice(0, 4)}"`);
      // A separator in the template matches any non-digit character.
      if (!/^\d/.test(rest)) rest = rest.slice(1);
      at += 1;
      continue;
    }
    const [name, read] = shape;
    const length = read(rest, fields);
    if (length === undefined)
      throw new SqlError("22007", `invalid value "${rest.slice(0, name.length)}" for "${name}"`);
    rest = rest.slice(length);
    at += name.length;
  }
  return microsOf(fields, text);
}

function microsOf(fields: DateTimeFields, text: string): bigint {
  const { year, month, day, minute, second, micros, isAfternoon } = fields;
  const days = daysOf(year, month, day);
  const civil = civilOf(days);
  const hour = fields.hour + (isAfternoon === true ? 12 : 0);
  const isValidDate = civil.month === month && civil.day === day;
  if (!isValidDate || hour > 23 || minute > 59 || second > 59)
    throw new SqlError("22008", `date/time field value out of range: "${text}"`);
  const seconds = ((days * 24 + hour) * 60 + minute) * 60 + second;
  return BigInt(seconds) * 1_000_000n + BigInt(micros);
}
