/** The evidence that the values of one column give of its type. */
import { shown } from "../errors.ts";
import {
  type Decimal,
  isCanonicalInteger,
  isNumber,
  NULL_MARKER,
  normalizeNumber,
  plainInteger,
} from "./numbers.ts";
import { Spellings } from "./spellings.ts";

const DECIMALS: readonly Decimal[] = [".", ","];
/** A postal code, a telephone number, and a product code that resembles an exponent. */
export const CODE = /^(-?0\d|\+\d+$|\d+[eE]\d+$)/;
const DOUBLE_DIGITS = 17;
export const DATE = /^(\d{4}[-./]\d\d?[-./]\d\d?|\d\d?[-./]\d\d?[-./]\d{4})([ T]\d.*)?$/;
/** A column with this many more words than numbers is not looked at any further. */
const WORDS_LEAD = 100;

export class ColumnStats {
  readonly isNumeric: boolean;
  /** Whether all values are numbers with this separator, and whether one then has a fraction. */
  readonly isValid = { ".": true, ",": true };
  readonly hasFraction = { ".": false, ",": false };
  /** The first value with a point or comma. */
  example: { readonly line: number; readonly text: string } | undefined;
  hasValues = false;
  hasMarkers = false;
  /** Whether a marker such as `NA` may also be a word. */
  hasWordMarkers = false;
  isBoolean = true;
  hasLongIntegers = false;
  hasPlainIntegers = false;
  /** Whether every value is an integer that is printed as it was written. */
  isCanonical = true;
  /** Whether every value with a point or comma ends in 00, like round thousands. */
  isRound = true;
  /** Whether a value such as `1,234,567` is unlike a list of three-digit numbers. */
  hasUnevenGroups = false;
  /** Whether a value such as `1,234.5` proves that the writer groups digits. */
  hasBothSeparators = false;
  readonly spellings = { ".": new Spellings("."), ",": new Spellings(",") };
  #numbers = 0;
  #dates = 0;
  /** The values that are not numbers, and the first of them. */
  #words = 0;
  #firstWord: ColumnStats["example"];

  /** @param isNumeric - the column is declared as a number, so other values are bad rows */
  constructor(isNumeric: boolean) {
    this.isNumeric = isNumeric;
  }

  get isText(): boolean {
    const hasNoType = !this.isBoolean && !this.isValid["."] && !this.isValid[","];
    return hasNoType && this.#words > this.#numbers + WORDS_LEAD;
  }

  /** Why a column that seems to have another type stays a string. */
  get doubt(): string | undefined {
    if (this.#firstWord === undefined) return undefined;
    const { line, text } = this.#firstWord;
    if (this.#numbers > this.#words) return `because line ${line} has ${shown(text)}`;
    return this.#dates === this.#words
      ? "although it holds dates, because no type is declared"
      : undefined;
  }

  add(text: string, line: number): void {
    if (plainInteger(text) !== undefined) {
      this.isBoolean = false;
      if (!this.hasPlainIntegers) for (const one of DECIMALS) this.spellings[one].addPlainInteger();
      this.hasPlainIntegers = true;
      this.#numbers += 1;
    } else if (NULL_MARKER.test(text)) {
      this.hasMarkers = true;
      this.hasWordMarkers ||= text !== "\\N" && text !== "NULL";
      this.isCanonical = false;
      return;
    } else this.#addOther(text, line);
    this.hasValues = true;
  }

  /** The separators with which no value would lose digits. */
  get candidates(): readonly Decimal[] {
    const losesDigits = (one: Decimal) => this.hasLongIntegers && this.hasFraction[one];
    return DECIMALS.filter((one) => this.isValid[one] && (this.isNumeric || !losesDigits(one)));
  }

  #addOther(text: string, line: number): void {
    this.isCanonical &&= isCanonicalInteger(text);
    this.isBoolean &&= /^(true|false)$/i.test(text);
    if (isNumber(text, ".") || isNumber(text, ",")) this.#numbers += 1;
    else if (this.isNumeric) return;
    else {
      this.#words += 1;
      this.#dates += Number(DATE.test(text));
      this.#firstWord ??= { line, text };
    }
    for (const decimal of DECIMALS) {
      const number = this.isValid[decimal] ? normalizeNumber(text, decimal) : undefined;
      this.isValid[decimal] =
        number !== undefined && (this.isNumeric || this.#isExact(text, number));
      if (number === undefined) continue;
      if (/[.eE]/.test(number)) this.hasFraction[decimal] = true;
      if (!this.isNumeric) this.spellings[decimal].add(text, number);
    }
    if (!/[.,]/.test(text)) return;
    this.example ??= { line, text };
    this.hasBothSeparators ||= text.includes(".") && text.includes(",");
    this.isRound &&= text.endsWith("00");
    this.hasUnevenGroups ||= /^\D?\d\d?[.,]|[.,]0/.test(text);
  }

  #isExact(text: string, number: string): boolean {
    if (CODE.test(text) || !Number.isFinite(Number(number))) return false;
    if (/[.eE]/.test(number)) return fitsDouble(number);
    this.hasLongIntegers ||= !Number.isSafeInteger(Number(number));
    return BigInt.asIntN(64, BigInt(number)) === BigInt(number);
  }
}

const digitsOf = (number: string): string =>
  number.replace(/[eE].*|\D/g, "").replace(/^0+|0+$/g, "");

/** Whether the nearest double, printed with as many digits, has the same digits. */
function fitsDouble(number: string): boolean {
  if (number.length <= 16 && !/[eE]/.test(number)) return true;
  const digits = digitsOf(number);
  if (digits.length > DOUBLE_DIGITS) return false;
  const value = Number(number);
  return (
    digits === digitsOf(String(value)) || digits === digitsOf(value.toPrecision(digits.length))
  );
}
