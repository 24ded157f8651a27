import { SqlError } from "../errors.ts";
import { isInt32 } from "../types/interval.ts";
import { DAY_NAMES, MONTH_NAMES } from "./names.ts";
import {
  isSeparator,
  type Pattern,
  parseTemplate,
  ROMAN_MONTHS,
  type TemplateItem,
} from "./template.ts";

type Slot =
  | "year"
  | "century"
  | "isBc"
  | "month"
  | "day"
  | "dayOfYear"
  | "weekday"
  | "week"
  | "weekOfMonth"
  | "julian"
  | "hour"
  | "isPm"
  | "minute"
  | "second"
  | "secondOfDay"
  | "millis"
  | "micros"
  | "offsetHours"
  | "offsetMinutes";

/** What a string says under a template. As in PostgreSQL, 0 is the same as not given. */
export interface TemplateValues extends Partial<Record<Slot, number>> {
  /** The length of the year's pattern. */
  yearDigits?: number;
  /** The digits of an `FF` pattern, to which the seconds are rounded. */
  precision?: number;
  offsetSign?: 1 | -1;
  isTwelveHour?: boolean;
  isIsoWeek?: boolean;
}

/** The patterns that are one integer, with its width. */
const INTEGERS: Readonly<Record<string, readonly [slot: Slot, width: number]>> = {
  HH: ["hour", 2],
  HH12: ["hour", 2],
  HH24: ["hour", 2],
  MI: ["minute", 2],
  SS: ["second", 2],
  SSSS: ["secondOfDay", 4],
  SSSSS: ["secondOfDay", 5],
  TZM: ["offsetMinutes", 2],
  MM: ["month", 2],
  DD: ["day", 2],
  DDD: ["dayOfYear", 3],
  IDDD: ["dayOfYear", 3],
  D: ["weekday", 1],
  ID: ["weekday", 1],
  WW: ["week", 2],
  IW: ["week", 2],
  W: ["weekOfMonth", 1],
  CC: ["century", 2],
  J: ["julian", 1],
};

const short = (names: readonly string[]) => names.map((name) => name.slice(0, 3));

/** The patterns that are one of several words, with the value of the first word. */
const WORDS: Readonly<Record<string, readonly [Slot, words: readonly string[], first: number]>> = {
  AM: ["isPm", ["am", "pm"], 0],
  PM: ["isPm", ["am", "pm"], 0],
  "A.M.": ["isPm", ["a.m.", "p.m."], 0],
  "P.M.": ["isPm", ["a.m.", "p.m."], 0],
  AD: ["isBc", ["ad", "bc"], 0],
  BC: ["isBc", ["ad", "bc"], 0],
  "A.D.": ["isBc", ["a.d.", "b.c."], 0],
  "B.C.": ["isBc", ["a.d.", "b.c."], 0],
  MONTH: ["month", MONTH_NAMES, 1],
  MON: ["month", short(MONTH_NAMES), 1],
  RM: ["month", ROMAN_MONTHS, 1],
  DAY: ["weekday", DAY_NAMES, 0],
  DY: ["weekday", short(DAY_NAMES), 0],
};

const GREGORIAN = /^(DDD?|D|MM|MONTH|MON|RM|WW?|Y.*)$/;
const INTEGER = /[ \t-\r]*[+-]?\d+/y;
const BLANKS = /[ \t-\r]*/y;

const invalid = (message: string, detail?: string): SqlError =>
  new SqlError("22007", message, { detail });

/** Completes a year of up to three digits to the one nearest to 2020. */
function nearestYear(year: number): number {
  if (year >= 1000) return year;
  return year + (year < 70 ? 2000 : year < 100 ? 1900 : year < 520 ? 2000 : 1000);
}

/** Reads a string by a `to_timestamp` template. */
export class TemplateReader {
  readonly values: TemplateValues = {};
  readonly #text: string;
  #at = 0;
  /** The separators skipped in the input, less those in the template, since the last pattern. */
  #skipped = 0;
  /** `FX`: each separator of the template stands for exactly one character. */
  #isExact = false;
  /** The current pattern may have any number of digits, because no digit follows it. */
  #isGreedy = false;

  constructor(text: string, template: string) {
    this.#text = text;
    const items = parseTemplate(template);
    for (const [index, item] of items.entries()) {
      if (this.#at >= text.length) break;
      const isPattern = item.kind === "pattern";
      if (isPattern ? item.name !== "FX" : index === 0) this.#skipBlanks();
      if (isPattern) {
        this.#isGreedy = item.isFilled || item.ordinal !== undefined || !isDigit(items[index + 1]);
        this.#readPattern(item);
        this.#skipped = 0;
        this.#skipBlanks();
      } else this.#skipCharacter(item.kind === "separator");
    }
  }

  #take(pattern: RegExp): string {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0] ?? "";
    this.#at += found.length;
    return found;
  }

  #skipBlanks(): void {
    if (!this.#isExact) this.#skipped += this.#take(BLANKS).length;
  }

  #skipCharacter(isTemplateSeparator: boolean): void {
    if (this.#isExact || (!isTemplateSeparator && this.#skipped <= 0)) this.#take(/./suy);
    else if (isTemplateSeparator && isSeparator(this.#text[this.#at] ?? "")) this.#at += 1;
    else this.#skipped -= 1;
  }

  #set(slot: Slot, value: number, { written }: Pattern): void {
    const known = this.values[slot] ?? 0;
    if (known !== 0 && known !== value)
      throw invalid(`conflicting values for "${written}" field in formatting string`);
    this.values[slot] = value;
  }

  /** @returns the value, and the characters that it took */
  #integer({ written, ordinal }: Pattern, width: number): readonly [value: number, length: number] {
    const start = this.#at;
    this.#take(BLANKS);
    const field = this.#text.slice(this.#at, this.#at + width);
    if (!this.#isGreedy && field.length < width)
      throw invalid(`source string too short for "${written}" formatting field`);
    const digits = this.#isGreedy ? this.#take(INTEGER) : this.#take(fixedInteger(width));
    if (digits === "")
      throw invalid(`invalid value "${field}" for "${written}"`, "Value must be an integer.");
    if (!isInt32(Number(digits)))
      throw new SqlError("22008", `value for "${written}" in source string is out of range`);
    const length = this.#at - start;
    if (ordinal !== undefined) this.#take(/.{0,2}/suy);
    return [Number(digits), length];
  }

  #readPattern(pattern: Pattern): void {
    const { name } = pattern;
    const { values } = this;
    if (name.startsWith("I") || GREGORIAN.test(name)) {
      if (values.isIsoWeek === !name.startsWith("I"))
        throw invalid(
          "invalid combination of date conventions",
          "Gregorian and ISO week fields are mixed.",
        );
      values.isIsoWeek = name.startsWith("I");
    }
    if (/^(HH|HH12|[AP]\.?M\.?)$/.test(name)) values.isTwelveHour = true;
    if (name === "TZM") values.offsetSign ??= 1;
    const [integer, words] = [INTEGERS[name], WORDS[name]];
    if (integer !== undefined)
      this.#set(integer[0], this.#integer(pattern, integer[1])[0], pattern);
    else if (words !== undefined)
      this.#set(words[0], this.#word(pattern, words[1]) + words[2], pattern);
    else if (name === "FX") this.#isExact = true;
    else if (name === "Q") this.#integer(pattern, 1);
    else if (name === "TZH") this.#readOffsetHours(pattern);
    else if (/^[IY]/.test(name)) this.#readYear(pattern);
    else if (/^(MS|US|FF)/.test(name)) this.#readFraction(pattern);
    else
      throw new SqlError(
        "0A000",
        `formatting field "${pattern.written}" is only supported in to_char`,
      );
    // Weekdays are kept as `D` counts them, from 1 for Sunday.
    if (/^(ID|DAY|DY)$/.test(name)) values.weekday = ((values.weekday as number) % 7) + 1;
  }

  /** @returns the index of the longest word that matches */
  #word({ written }: Pattern, words: readonly string[]): number {
    const rest = this.#text.slice(this.#at, this.#at + 20);
    const [word] = words
      .filter((one) => rest.toLowerCase().startsWith(one.toLowerCase()))
      .sort((a, b) => b.length - a.length);
    if (word === undefined)
      throw invalid(`invalid value "${rest.split(/\s/)[0]}" for "${written}"`);
    this.#at += word.length;
    return words.indexOf(word);
  }

  #readOffsetHours(pattern: Pattern): void {
    const sign = this.#take(/[-+ ]/y);
    // A separator of the template may have taken the minus.
    const before = sign === "" && this.#skipped > 0 ? this.#text[this.#at - 1] : sign;
    this.values.offsetSign = before === "-" ? -1 : 1;
    this.#set("offsetHours", this.#integer(pattern, 2)[0], pattern);
  }

  #readYear(pattern: Pattern): void {
    const digits = Math.min(pattern.name.length, 4);
    this.values.yearDigits = digits;
    if (pattern.name !== "Y,YYY") {
      const [year, length] = this.#integer(pattern, digits);
      this.#set("year", year, pattern);
      if (digits < 4 && length < 4) this.values.year = nearestYear(year);
      return;
    }
    const [thousands, rest] = this.#take(/\s*[+-]?\d{1,9},\d{1,3}/y).split(",");
    if (rest === undefined) throw invalid('invalid input string for "Y,YYY"');
    this.#set("year", Number(thousands) * 1000 + Number(rest), pattern);
    if (pattern.ordinal !== undefined) this.#take(/.{0,2}/suy);
  }

  #readFraction(pattern: Pattern): void {
    const { name } = pattern;
    const scale = name === "MS" ? 3 : 6;
    if (name.startsWith("FF")) this.values.precision = Number(name[2]);
    const [value, length] = this.#integer(pattern, Number(name[2] ?? scale));
    this.#set(
      scale === 3 ? "millis" : "micros",
      value * 10 ** Math.max(0, scale - length),
      pattern,
    );
  }
}

const fixedInteger = (width: number): RegExp =>
  new RegExp(width === 1 ? "\\d" : `[+\\-\\d]\\d{${width - 1}}`, "y");

function isDigit(item: TemplateItem | undefined): boolean {
  if (item?.kind !== "pattern") return /^\d/.test(item?.text ?? "");
  return WORDS[item.name] === undefined && !/^(FX|OF|TZ|TZH)$/.test(item.name);
}
