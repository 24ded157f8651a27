import { ValueError } from "../error.ts";
import {
  type CivilDate,
  checkDays,
  civilOf,
  NANOS_PER_DAY,
  NANOS_PER_SECOND,
  SECONDS_PER_DAY,
} from "./calendar.ts";
import { offsetText } from "./zone.ts";

/** @throws ValueError `ARGUMENT` if the value is outside one day */
function checkNanoOfDay(nanoOfDay: number): number {
  if (nanoOfDay >= 0 && nanoOfDay < NANOS_PER_DAY) return nanoOfDay;
  throw new ValueError("ARGUMENT", `nanosecond ${nanoOfDay} is out of range for a day`);
}

const two = (number: number) => (number < 10 ? `0${number}` : String(number));

/**
 * Formats a date in ISO 8601. Years of more than four digits have a sign, as the standard requires.
 */
function dateText(epochDays: number): string {
  const { year, month, day } = civilOf(epochDays);
  const digits = String(Math.abs(year)).padStart(4, "0");
  const sign = year < 0 ? "-" : year > 9999 ? "+" : "";
  return `${sign}${digits}-${two(month)}-${two(day)}`;
}

function clockText(nanoOfDay: number): string {
  const seconds = Math.floor(nanoOfDay / NANOS_PER_SECOND);
  const nanos = nanoOfDay - seconds * NANOS_PER_SECOND;
  const minutes = `${two(Math.floor(seconds / 3600))}:${two(Math.floor(seconds / 60) % 60)}`;
  if (nanos === 0) return seconds % 60 === 0 ? minutes : `${minutes}:${two(seconds % 60)}`;
  return `${minutes}:${two(seconds % 60)}.${String(nanos).padStart(9, "0").replace(/0+$/, "")}`;
}

/**
 * Adds the zero seconds that `toString` omits. That form is stored, hashed and returned as readable
 * JSON, so it cannot change. Other text has seconds, as RFC 3339 requires, and so sorts chronologically.
 */
export const withSeconds = (text: string): string =>
  text.replace(/^((?:[-+\d]+T)?\d\d:\d\d)(?=$|[Z+-])/, "$1:00");

export class DateValue {
  readonly epochDays: number;

  /** @param epochDays days since 1970-01-01 */
  constructor(epochDays: number) {
    this.epochDays = epochDays;
    checkDays(epochDays);
  }

  get kind(): "date" {
    return "date";
  }

  get civil(): CivilDate {
    return civilOf(this.epochDays);
  }

  toString(): string {
    return dateText(this.epochDays);
  }

  toJSON(): string {
    return this.toString();
  }
}

export class LocalTimeValue {
  readonly nanoOfDay: number;

  constructor(nanoOfDay: number) {
    this.nanoOfDay = nanoOfDay;
    checkNanoOfDay(nanoOfDay);
  }

  get kind(): "localtime" {
    return "localtime";
  }

  toString(): string {
    return clockText(this.nanoOfDay);
  }

  toJSON(): string {
    return withSeconds(this.toString());
  }
}

export class TimeValue {
  readonly nanoOfDay: number;
  readonly offsetSeconds: number;

  /**
   * @param nanoOfDay the local time at the UTC offset `offsetSeconds`, in nanoseconds since
   * midnight
   */
  constructor(nanoOfDay: number, offsetSeconds: number) {
    this.nanoOfDay = nanoOfDay;
    this.offsetSeconds = offsetSeconds;
    checkNanoOfDay(nanoOfDay);
  }

  get kind(): "time" {
    return "time";
  }

  toString(): string {
    return clockText(this.nanoOfDay) + offsetText(this.offsetSeconds);
  }

  toJSON(): string {
    return withSeconds(this.toString());
  }
}

export class LocalDateTimeValue {
  readonly epochDays: number;
  readonly nanoOfDay: number;

  constructor(epochDays: number, nanoOfDay: number) {
    this.epochDays = epochDays;
    this.nanoOfDay = nanoOfDay;
    checkDays(epochDays);
    checkNanoOfDay(nanoOfDay);
  }

  get kind(): "localdatetime" {
    return "localdatetime";
  }

  toString(): string {
    return `${dateText(this.epochDays)}T${clockText(this.nanoOfDay)}`;
  }

  toJSON(): string {
    return withSeconds(this.toString());
  }
}

/**
 * A local date and time with its UTC offset. The offset is stored even with a named zone, because
 * zone rules change and differ between machines, but stored values must not.
 */
export class DateTimeValue {
  readonly epochDays: number;
  readonly nanoOfDay: number;
  readonly offsetSeconds: number;
  readonly zone: string | null;

  /**
   * @param epochDays the local date in days since 1970-01-01; like `nanoOfDay`, it is local to the
   * UTC offset `offsetSeconds`
   */
  constructor(
    epochDays: number,
    nanoOfDay: number,
    offsetSeconds: number,
    zone: string | null = null,
  ) {
    this.epochDays = epochDays;
    this.nanoOfDay = nanoOfDay;
    this.offsetSeconds = offsetSeconds;
    this.zone = zone;
    checkDays(epochDays);
    checkNanoOfDay(nanoOfDay);
  }

  get kind(): "datetime" {
    return "datetime";
  }

  /** The local date and time in epoch seconds, as if it were UTC. */
  get localSeconds(): number {
    return this.epochDays * SECONDS_PER_DAY + Math.floor(this.nanoOfDay / NANOS_PER_SECOND);
  }

  /** Seconds since the Unix epoch. Exact well beyond the range of `Date`. */
  get epochSeconds(): number {
    return this.localSeconds - this.offsetSeconds;
  }

  get nanoOfSecond(): number {
    return this.nanoOfDay % NANOS_PER_SECOND;
  }

  toString(): string {
    const zone = this.zone === null ? "" : `[${this.zone}]`;
    return `${dateText(this.epochDays)}T${clockText(this.nanoOfDay)}${offsetText(this.offsetSeconds)}${zone}`;
  }

  toJSON(): string {
    return withSeconds(this.toString());
  }
}

/** Any temporal value other than a duration. */
export type Instant = DateValue | TimeValue | LocalTimeValue | DateTimeValue | LocalDateTimeValue;
