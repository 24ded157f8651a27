/** Infers the types of columns, and their decimal separators, from all their values. */
import { inputError, shown } from "../errors.js";
import type { ImportRun } from "../import/import-run.js";
import { TRANSFER_LIMITS } from "../limits.js";
import type { CsvTable } from "./csv-table.js";
import { type Decimal, isNumber, NULL_MARKER, normalizeNumber } from "./numbers.js";

export interface SurveyedColumn {
  readonly type: "long" | "double" | "boolean" | "string";
  readonly decimal: Decimal | undefined;
}

const DECIMALS: readonly Decimal[] = [".", ","];
const PLAIN_INTEGER = /^(0|-?[1-9]\d{0,14})$/;
/** A postal code, a telephone number, and a product code that resembles an exponent. */
const CODE = /^(-?0\d|\+\d+$|\d+[eE]\d+$)/;
const DOUBLE_DIGITS = 17;
const DATE = /^(\d{4}[-./]\d\d?[-./]\d\d?|\d\d?[-./]\d\d?[-./]\d{4})([ T]\d.*)?$/;
/** A column with this many more words than numbers is not looked at any further. */
const WORDS_LEAD = 100;

class ColumnStats {
  /** Whether all values are numbers with this separator, and whether one then has a fraction. */
  readonly isValid = { ".": true, ",": true };
  readonly hasFraction = { ".": false, ",": false };
  /** The first value with a point or comma. */
  example: { readonly line: number; readonly text: string } | undefined;
  hasValues = false;
  hasMarkers = false;
  isBoolean = true;
  #hasLongIntegers = false;
  #numbers = 0;
  #dates = 0;
  /** The values that are not numbers, and the first of them. */
  #words = 0;
  #firstWord: ColumnStats["example"];

  /** @param isNumeric - the column is declared as a number, so other values are bad rows */
  constructor(readonly isNumeric: boolean) {}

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
    if (PLAIN_INTEGER.test(text)) {
      this.isBoolean = false;
      this.#numbers += 1;
    } else if (NULL_MARKER.test(text)) {
      this.hasMarkers = true;
      return;
    } else this.#addOther(text, line);
    this.hasValues = true;
  }

  /** The separators with which no value would lose digits. */
  get candidates(): readonly Decimal[] {
    const losesDigits = (one: Decimal) => this.#hasLongIntegers && this.hasFraction[one];
    return DECIMALS.filter((one) => this.isValid[one] && (this.isNumeric || !losesDigits(one)));
  }

  #addOther(text: string, line: number): void {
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
      if (number !== undefined && /[.eE]/.test(number)) this.hasFraction[decimal] = true;
    }
    if (/[.,]/.test(text)) this.example ??= { line, text };
  }

  #isExact(text: string, number: string): boolean {
    if (CODE.test(text) || !Number.isFinite(Number(number))) return false;
    if (/[.eE]/.test(number))
      return number.replace(/[eE].*|\D/g, "").replace(/^0+|0+$/g, "").length <= DOUBLE_DIGITS;
    this.#hasLongIntegers ||= !Number.isSafeInteger(Number(number));
    return BigInt.asIntN(64, BigInt(number)) === BigInt(number);
  }
}

/** @param columns - for each position to survey, whether its column is declared as a number */
export async function surveyColumns(
  run: ImportRun,
  table: CsvTable,
  columns: ReadonlyMap<number, boolean>,
): Promise<ReadonlyMap<number, SurveyedColumn>> {
  const all = [...columns].map(([at, isNumeric]) => ({ at, stats: new ColumnStats(isNumeric) }));
  if (all.length === 0) return new Map();
  run.beginPhase("checking", table.size);
  let count = 0;
  for (const { line, fields } of table.rows()) {
    // The values of a row with too many fields are in the wrong columns.
    if (table.fits(fields))
      for (const { at, stats } of all) {
        const text = stats.isText ? undefined : fields[at]?.trim();
        if (text) stats.add(text, line);
      }
    count += 1;
    if (count % TRANSFER_LIMITS.batchEntities === 0)
      await run.advance(TRANSFER_LIMITS.batchEntities);
  }
  const proven = new Set(all.flatMap(({ stats }) => provenDecimal(stats, table) ?? []));
  const common = run.options.decimal ?? (proven.size === 1 ? [...proven][0] : undefined);
  return new Map(
    all.map(({ at, stats }) => {
      const column = decide(stats, table, at, { given: run.options.decimal, common });
      if (stats.hasMarkers && run.options.null === undefined && column.type !== "string")
        run.warn(
          `${table.path}: in column ${shown(table.names[at] ?? "")}, markers such as NULL and \\N are read as null`,
        );
      if (column.type === "string" && stats.doubt !== undefined)
        run.warn(
          `${table.path}: column ${shown(table.names[at] ?? "")} is read as strings, ${stats.doubt}`,
        );
      return [at, column];
    }),
  );
}

/** Between comma delimiters, "1,2" may also be a list, unless the column is declared as a number. */
function provenDecimal(stats: ColumnStats, { delimiter }: CsvTable): Decimal | undefined {
  const [only, other] = stats.candidates;
  if (only === undefined || other !== undefined || !stats.hasFraction[only]) return undefined;
  return only === delimiter && !stats.isNumeric ? undefined : only;
}

function decide(
  stats: ColumnStats,
  table: CsvTable,
  at: number,
  { given, common }: { readonly given: Decimal | undefined; readonly common: Decimal | undefined },
): SurveyedColumn {
  const { candidates, example, hasFraction } = stats;
  const text = { type: "string", decimal: common } as const;
  const number = (decimal: Decimal): SurveyedColumn =>
    candidates.includes(decimal)
      ? { type: hasFraction[decimal] ? "double" : "long", decimal }
      : text;
  if (!stats.hasValues) return text;
  if (stats.isBoolean && !stats.isNumeric) return { ...text, type: "boolean" };
  if (given !== undefined) return number(given);
  if (candidates.length === 0) return text;
  if (example === undefined) return { ...number("."), decimal: common };
  const decimal =
    provenDecimal(stats, table) ?? (common && candidates.includes(common) ? common : undefined);
  if (decimal !== undefined) return number(decimal);
  if (!candidates.some((one) => hasFraction[one])) return text;
  // Only the locales with a decimal comma write semicolons, and there a point separates thousands.
  if (candidates.includes(".") && hasFraction["."] && table.delimiter !== ";") return number(".");
  throw inputError(
    table.path,
    `line ${example.line}: ${shown(example.text)} in column ${shown(table.names[at] ?? "")} is ambiguous`,
    "name the decimal separator with --decimal , or --decimal .",
  );
}
