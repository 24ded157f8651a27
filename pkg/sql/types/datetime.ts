import { civilOf, daysOf, resolveLocal, ValueError, zoneOffsetAt } from "../../values/index.js";
import { SqlError } from "../errors.js";
import { timeText } from "./interval.js";

/**
 * A date is days since 1970 and a timestamp is microseconds since 1970, in UTC for `timestamptz`.
 */
export const DAY_MICROS = 86_400_000_000n;
const SECOND = 1_000_000n;

export const floorDiv = (a: bigint, b: bigint): bigint => {
  const quotient = a / b;
  return a % b !== 0n && a < 0n !== b < 0n ? quotient - 1n : quotient;
};

export interface DayAndTime {
  readonly days: number;
  readonly ofDay: bigint;
}

export function splitMicros(micros: bigint): DayAndTime {
  const days = floorDiv(micros, DAY_MICROS);
  return { days: Number(days), ofDay: micros - days * DAY_MICROS };
}

export function dateText(days: number): string {
  const { year, month, day } = civilOf(days);
  const two = (value: number) => String(value).padStart(2, "0");
  const shown = year > 0 ? year : 1 - year;
  const text = `${String(shown).padStart(4, "0")}-${two(month)}-${two(day)}`;
  return year > 0 ? text : `${text} BC`;
}

export function timestampText(micros: bigint, suffix = ""): string {
  const { days, ofDay } = splitMicros(micros);
  const text = dateText(days);
  const clock = `${timeText(ofDay)}${suffix}`;
  return text.endsWith(" BC") ? `${text.slice(0, -3)} ${clock} BC` : `${text} ${clock}`;
}

const DATE = /^(\d{4,6})-(\d\d?)-(\d\d?)|^(\d{4})(\d\d)(\d\d)(?=$|[ T])/;
const CLOCK = /^[ T]*(\d\d?):(\d\d)(?::(\d\d(?:\.\d+)?))?/i;
const OFFSET = /^ *([+-])(\d\d?)(?::?(\d\d))?(?::?(\d\d))?$/;

interface Parsed {
  readonly micros: bigint;
  /** The UTC offset of the time zone in the input, if it has one. */
  readonly offsetSeconds: number | undefined;
}

const SPECIAL: Readonly<Record<string, number>> = { today: 0, tomorrow: 1, yesterday: -1 };

/**
 * Parses a date with an optional time and time zone.
 * @param now - the current time in microseconds, for `now` and `today`
 * @throws SqlError `22007` for invalid syntax, `22008` for a field out of range
 */
export function parseTimestamp(text: string, type: string, now: bigint): Parsed {
  const input = text.trim();
  const word = input.toLowerCase();
  if (word === "now") return { micros: now, offsetSeconds: 0 };
  if (word === "epoch") return { micros: 0n, offsetSeconds: 0 };
  const dayShift = SPECIAL[word];
  if (dayShift !== undefined) {
    const days = splitMicros(now).days + dayShift;
    return { micros: BigInt(days) * DAY_MICROS, offsetSeconds: undefined };
  }
  if (/^[+-]?infinity$/.test(word))
    throw new SqlError("0A000", "Infinite dates and timestamps: not supported");
  const date = DATE.exec(input);
  const invalid = () => new SqlError("22007", `invalid input syntax for type ${type}: "${text}"`);
  if (date === null) throw invalid();
  const isBc = / BC$/i.test(input);
  const rest = input.slice(date[0].length).replace(/ BC$/i, "");
  const [year, month, day] = date.slice(date[1] === undefined ? 4 : 1).map(Number);
  const days = checkedDays({ year, month, day, isBefore: isBc, text });
  const clock = CLOCK.exec(rest);
  const zone = clock === null ? rest : rest.slice(clock[0].length);
  const micros = BigInt(days) * DAY_MICROS + (clock === null ? 0n : clockMicros(clock, text));
  return { micros, offsetSeconds: offsetOf(zone, micros, invalid) };
}

function checkedDays(input: {
  readonly year: number | undefined;
  readonly month: number | undefined;
  readonly day: number | undefined;
  readonly isBefore: boolean;
  readonly text: string;
}): number {
  const { year = 0, month = 0, day = 0, isBefore: isBc, text } = input;
  const days = daysOf(isBc ? 1 - year : year, month, day);
  const civil = civilOf(days);
  if (year > 0 && civil.month === month && civil.day === day && year < 290_000) return days;
  throw new SqlError("22008", `date/time field value out of range: "${text}"`);
}

function clockMicros([, hours, minutes, seconds = "0"]: RegExpExecArray, text: string): bigint {
  const [h, m, s] = [Number(hours), Number(minutes), Number(seconds)];
  if (m > 59 || s > 60 || h > 24 || (h === 24 && m + s > 0))
    throw new SqlError("22008", `date/time field value out of range: "${text}"`);
  return BigInt(h * 3600 + m * 60) * SECOND + BigInt(Math.round(s * 1e6));
}

function offsetOf(zone: string, micros: bigint, invalid: () => SqlError): number | undefined {
  const name = zone.trim();
  if (name === "") return undefined;
  const found = OFFSET.exec(name);
  if (found !== null) {
    const [, sign, hours, minutes = "0", seconds = "0"] = found;
    const size = Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds);
    return sign === "-" ? -size : size;
  }
  if (!/^[a-z][\w+/-]*$/i.test(name)) throw invalid();
  return zoneOffsetOfLocal(name, micros);
}

const isUtc = (zone: string) => /^(utc|gmt|z|zulu|uct)$/i.test(zone);

/**
 * The zone's UTC offset in seconds.
 * @param micros - local time in that zone
 */
export function zoneOffsetOfLocal(zone: string, micros: bigint): number {
  if (isUtc(zone)) return 0;
  const fixed = fixedOffset(zone);
  if (fixed !== undefined) return fixed;
  return inZone(zone, () => resolveLocal(zone, Number(floorDiv(micros, SECOND))).offsetSeconds);
}

/**
 * The zone's UTC offset in seconds.
 * @param micros - an instant in UTC
 */
export function zoneOffset(zone: string, micros: bigint): number {
  if (isUtc(zone)) return 0;
  const fixed = fixedOffset(zone);
  if (fixed !== undefined) return fixed;
  return inZone(zone, () => zoneOffsetAt(zone, Number(floorDiv(micros, SECOND))));
}

/**
 * Parses a numeric time zone into seconds east of UTC; undefined for a zone name. In `AT TIME
 * ZONE`, `+` means west of Greenwich, as in POSIX, so the sign is inverted.
 */
function fixedOffset(zone: string): number | undefined {
  const found = OFFSET.exec(zone.trim());
  if (found === null) return undefined;
  const size = Number(found[2]) * 3600 + Number(found[3] ?? 0) * 60;
  return found[1] === "-" ? size : -size;
}

function inZone<T>(zone: string, find: () => T): T {
  try {
    return find();
  } catch (error) {
    if (!(error instanceof ValueError)) throw error;
    throw new SqlError("22023", `time zone "${zone}" not recognized`);
  }
}

/**
 * Parses a time of day into microseconds since midnight.
 * @throws SqlError `22007` for invalid input
 */
export function parseTime(text: string): bigint {
  const found = CLOCK.exec(text.trim());
  if (found === null || found[0].length !== text.trim().length)
    throw new SqlError("22007", `invalid input syntax for type time: "${text}"`);
  return clockMicros(found, text);
}
