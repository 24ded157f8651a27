import { civilOf, daysInMonth, daysOf } from "../../../storage/values/index.ts";
import type { Clock } from "../types/datetime.ts";
import { KEYWORDS } from "./keywords.ts";
import type { DateOrder } from "./style.ts";
import { fractionMicros, InputFault, int32 } from "./tokens.ts";

/** The parts of a date and time, as bits. The input may give each at most once. */
export const PART = {
  year: 1,
  month: 2,
  day: 4,
  date: 7,
  hour: 8,
  minute: 16,
  second: 32,
  time: 56,
  zone: 64,
  dst: 128,
  weekday: 256,
  meridiem: 512,
  era: 1024,
  special: 2048,
} as const;

/** Collects the numbers of a date and time, and decides from their order and form what each one is. */
export class DateFields {
  year = 0;
  month = 0;
  day = 0;
  clock: Clock = { hour: 0, minute: 0, second: 0, micros: 0 };
  isBc = false;
  /** The parts that were given so far. */
  given = 0;
  readonly #order: DateOrder;
  #dayOfYear: number | undefined;
  #hasShortYear = false;
  #hasMonthName = false;
  /** The date was computed, so its year needs no interpretation. */
  #isExact = false;

  constructor(order: DateOrder) {
    this.#order = order;
  }

  has(parts: number): boolean {
    return (this.given & parts) === parts;
  }

  claim(parts: number): void {
    if ((this.given & parts) !== 0) throw new InputFault("syntax");
    this.given |= parts;
  }

  set(part: "year" | "month" | "day", value: number): void {
    this.claim(PART[part]);
    this[part] = value;
  }

  setDays(days: number): void {
    this.claim(PART.date);
    ({ year: this.year, month: this.month, day: this.day } = civilOf(days));
    this.#isExact = true;
  }

  setClock(clock: Clock): void {
    this.claim(PART.time);
    this.clock = clock;
  }

  setMonthName(month: number): void {
    // In `8 Jan 1999`, the number that was taken for the month is the day.
    const wasDay =
      this.has(PART.month) && !this.#hasMonthName && this.month >= 1 && this.month <= 31;
    if (wasDay) this.set("day", this.month);
    else this.claim(PART.month);
    this.month = month;
    this.#hasMonthName = true;
  }

  /** Reads a date with separators, such as `2021/1/1` or `08-jan-1999`. */
  readDate(text: string): void {
    if (/[^a-z\d]{2}$/.test(text)) throw new InputFault("syntax");
    const parts = text.match(/\d+|[a-z]+/g) ?? [];
    const names = parts.filter((part) => part >= "a");
    for (const name of names) {
      const keyword = KEYWORDS.get(name);
      if (keyword?.kind !== "month") throw new InputFault("syntax");
      this.set("month", keyword.month);
    }
    for (const part of parts) if (part < "a") this.readNumber(part, names.length > 0);
    if ((this.given & ~PART.zone) !== PART.date) throw new InputFault("syntax");
  }

  /** Reads a number on its own as the next part of the date, or as a time after the date. */
  readNumber(text: string, hasMonthName = this.#hasMonthName): void {
    const [digits = "", fraction] = text.split(/(?=\.)/);
    if (!/^\d/.test(digits)) throw new InputFault("syntax");
    const value = int32(digits);
    const known = this.given & PART.date;
    if (known === PART.date || (fraction !== undefined && digits.length > 2)) {
      this.readPackedTime(text);
      return;
    }
    if (fraction !== undefined) this.clock = { ...this.clock, micros: fractionMicros(fraction) };
    const isLong = text.length >= 3;
    if (text.length === 3 && known === PART.year && value >= 1 && value <= 366) {
      this.claim(PART.month | PART.day);
      this.#dayOfYear = value;
    } else if (known === (PART.year | PART.month) && hasMonthName && isLong && this.#hasShortYear) {
      // In `08-Jan-1999` under YMD, the number that was taken for the year is the day.
      this.set("day", this.year);
      this.year = value;
      this.#hasShortYear = false;
    } else {
      const part = this.#nextPart(isLong, hasMonthName);
      this.set(part, value);
      if (part === "year") this.#hasShortYear = !isLong;
    }
  }

  #nextPart(isLong: boolean, hasMonthName: boolean): "year" | "month" | "day" {
    const isYear = isLong || this.#order === "YMD";
    switch (this.given & PART.date) {
      case 0:
        return isYear ? "year" : this.#order === "DMY" ? "day" : "month";
      case PART.year:
      case PART.day:
        return "month";
      case PART.month:
        return hasMonthName && isYear ? "year" : "day";
      case PART.year | PART.month:
        return "day";
      case PART.month | PART.day:
        return "year";
      default:
        throw new InputFault("syntax");
    }
  }

  /** Reads digits without separators: `yyyymmdd` or `yymmdd` if the date is missing, else a time. */
  readPacked(text: string): void {
    if (text.includes(".") || this.has(PART.date) || text.length < 6) {
      this.readPackedTime(text);
      return;
    }
    this.set("year", int32(text.slice(0, -4)));
    this.set("month", Number(text.slice(-4, -2)));
    this.set("day", Number(text.slice(-2)));
    this.#hasShortYear = text.length === 6;
  }

  /** Reads `hhmm` or `hhmmss`, with an optional fraction. */
  readPackedTime(text: string): void {
    const [, hour, minute, second = 0, fraction] = /^(\d\d)(\d\d)(\d\d)?(\.\d*)?$/.exec(text) ?? [];
    if (hour === undefined) throw new InputFault("syntax");
    const micros = fractionMicros(fraction);
    this.setClock({ hour: Number(hour), minute: Number(minute), second: Number(second), micros });
  }

  /** Interprets the year, and checks the parts of the date that were given. */
  validate(): void {
    if (this.has(PART.year) && !this.#isExact) {
      if (this.#hasShortYear && !this.isBc) this.year += this.year < 70 ? 2000 : 1900;
      if (this.year <= 0) throw new InputFault("field");
      if (this.isBc) this.year = 1 - this.year;
    }
    if (this.#dayOfYear !== undefined) {
      const days = daysOf(this.year, 1, 1) + this.#dayOfYear - 1;
      ({ year: this.year, month: this.month, day: this.day } = civilOf(days));
    }
    const { year, month, day } = this;
    if (this.has(PART.month) && (month < 1 || month > 12)) throw new InputFault("month-or-day");
    if (this.has(PART.day) && (day < 1 || day > 31)) throw new InputFault("month-or-day");
    if (this.has(PART.date) && day > daysInMonth(year, month)) throw new InputFault("field");
  }
}
