/** Infers the types of columns, and their decimal separators, from all their values. */
import { sh } from "../../../base/shell.ts";
import { inputError, shown, usageError } from "../errors.ts";
import type { ImportRun } from "../import/import-run.ts";
import { KeySet } from "../key-set.ts";
import { TRANSFER_LIMITS } from "../limits.ts";
import type { CsvOptions } from "../options.ts";
import { meaningOf } from "./column-names.ts";
import { ColumnStats } from "./column-stats.ts";
import { type Decimal, normalizeNumber } from "./numbers.ts";
import { unevenZeroIn } from "./spellings.ts";
import type { Reading, SurveyedColumn, Table } from "./table.ts";

export interface OpenColumn {
  readonly at: number;
  readonly name: string;
  /**
   * - `number`: declared as a number, so only its separator is unknown.
   * - `id`: its values must stay as they are written.
   * - `property`, `column`: any type. A fraction becomes a float or a `numeric`, respectively.
   */
  readonly use: "number" | "id" | "property" | "column";
  /** Its declared type has no fractions. */
  readonly isInteger?: boolean;
  /** It is part of a declared key, and keys compare as text. */
  readonly isKey?: boolean;
  /** Set if the store decides its type, so that at most its separator is unknown. */
  readonly stored?: "numbers" | "other" | undefined;
}

type Column = OpenColumn & { readonly stats: ColumnStats };

const OVERRIDES = { string: "string", "decimal-point": ".", "decimal-comma": "," } as const;

export function overridesOf({ column = [] }: CsvOptions): ReadonlyMap<string, Decimal | "string"> {
  return new Map(
    [column].flat().map((text) => {
      const [, name = "", kind = ""] = /^(.+)=(.*)$/s.exec(text) ?? [];
      if (Object.hasOwn(OVERRIDES, kind)) return [name, OVERRIDES[kind as keyof typeof OVERRIDES]];
      throw usageError(
        `--column cannot be ${shown(text)}`,
        "pass NAME=string, NAME=decimal-point or NAME=decimal-comma",
      );
    }),
  );
}

/** @throws TransferError `USAGE` if an override applies to none of the columns */
export function checkOverrides(options: CsvOptions, columns: readonly OpenColumn[]): void {
  for (const [name, kind] of overridesOf(options))
    if (!columns.some((one) => one.name === name && (kind !== "string" || one.use !== "number")))
      throw usageError(
        `there is no column ${shown(name)} whose type is inferred`,
        "correct --column",
      );
}

/** @returns the readings by the position of their column */
export async function surveyColumns(
  run: ImportRun,
  table: Table,
  open: readonly OpenColumn[],
): Promise<ReadonlyMap<number, SurveyedColumn>> {
  const columns = open.map((column) => ({
    ...column,
    stats: new ColumnStats(column.use === "number"),
  }));
  await visitValues(run, table, columns, ({ stats }, text, line) => stats.add(text, line));
  const overrides = overridesOf(run.options);
  const witnesses = columns.filter(
    ({ name, stats, use, stored }) =>
      use !== "id" &&
      stored !== "other" &&
      meaningOf(name) !== "numbering" &&
      provenDecimal(stats, table),
  );
  const proven = new Set(witnesses.map(({ stats }) => provenDecimal(stats, table)));
  const usesGroups = witnesses.some(({ stats }) => stats.hasBothSeparators);
  const common = run.options.decimal ?? (proven.size === 1 ? [...proven][0] : undefined);
  const noteOf = (name: string) => (text: string) =>
    run.warn(`${table.path}: column ${shown(name)} ${text}`);
  const read = columns.map((column) => {
    const { name, stats, use, stored } = column;
    const override = overrides.get(name);
    const isText =
      override === "string" ||
      stored === "other" ||
      (override === undefined && use === "id" && !stats.isCanonical);
    const given = (override === "string" ? undefined : override) ?? run.options.decimal;
    const reading: Reading = isText
      ? { type: "string", decimal: common }
      : decide(column, table, { given, common, usesGroups, note: noteOf(name) });
    return { ...column, ...reading, override, isText };
  });
  const inferred = read.filter(
    ({ type, use, override, stored }) =>
      (type === "long" || type === "double") && use !== "number" && !(override ?? stored),
  );
  const losses = await findLosses(run, table, inferred);
  // In any other column, the values may as well be measurements.
  const doubts = losses.filter(({ isKey, name }) => !isKey && meaningOf(name) !== "numbering");
  if (doubts.length > 0) throw ambiguousNumbers(table.path, doubts);
  const surveyed = new Map<number, SurveyedColumn>();
  for (const column of read) {
    const { at, name, stats, use, stored, override, isText, type, decimal } = column;
    const note = noteOf(name);
    const loss = losses.find((one) => one.at === at)?.loss;
    if (loss !== undefined)
      note(`is read as strings, because ${loss}; ${asNumbers(name, decimal)}`);
    let reading: Reading = { type: loss === undefined ? type : "string", decimal };
    // Stored as strings, these markers would decide the property's type for all later imports.
    const isAllNull = stats.hasMarkers && !stats.hasWordMarkers && !stats.hasValues;
    if (isAllNull && use === "property" && !isText && run.options.null === undefined)
      reading = { ...reading, type: "long" };
    if (stats.hasMarkers && run.options.null === undefined && reading.type !== "string")
      note("has markers such as NULL and \\N, which are read as null");
    if (reading.type === "string" && override !== "string" && !stored && stats.doubt !== undefined)
      note(`is read as strings, ${stats.doubt}`);
    else if (use === "id" && (override ?? stored) === undefined) noteFloatIds(column, note);
    surveyed.set(at, { ...reading, stats });
  }
  return surveyed;
}

/** Warns of ids such as `1.0`, which pandas writes for an integer column that once had a null. */
function noteFloatIds({ name, stats }: Column, note: (text: string) => void): void {
  const decimal = stats.candidates.find((one) => stats.hasFraction[one]);
  if (decimal === undefined || stats.example === undefined) return;
  const { text, line } = stats.example;
  note(
    `is read as strings, because the id ${shown(text)} on line ${line} is not written as an integer; ${asNumbers(name, decimal)}`,
  );
}

async function visitValues<C extends Column>(
  run: ImportRun,
  table: Table,
  columns: readonly C[],
  visit: (column: C, text: string, line: number) => void,
): Promise<void> {
  if (columns.length === 0) return;
  run.beginPhase("checking", table.size);
  let count = 0;
  for (const { line, fields, values } of table.rows()) {
    // The values of a row with another number of fields may be in the wrong columns.
    if (table.fits(fields))
      for (const column of columns) {
        // A JSON number does not show how the strings beside it are written.
        if (values && typeof values[column.at] !== "string") continue;
        const text = column.stats.isText ? undefined : fields[column.at]?.trim();
        if (text) visit(column, text, line);
      }
    count += 1;
    if (count % TRANSFER_LIMITS.batchEntities === 0)
      await run.advance(TRANSFER_LIMITS.batchEntities);
  }
}

export const asNumbers = (name: string, decimal: Decimal | undefined): string =>
  `${numberFlag(name, decimal)} reads numbers`;

const numberFlag = (name: string, decimal: Decimal | undefined): string =>
  sh`--column ${name}=decimal-${decimal === "," ? "comma" : "point"}`;

interface Loss {
  readonly name: string;
  readonly decimal: Decimal | undefined;
  /** What would happen to a value if it were read as a number. */
  readonly loss: string;
}

export const lostZero = (text: string): string => `${shown(text)} would lose its last zero`;

export function ambiguousNumbers(path: string, losses: readonly Loss[]): Error {
  const problems = losses.map(
    ({ name, loss }) => `column ${shown(name)} is ambiguous: as a number, ${loss}`,
  );
  const numbers = losses.map(({ name, decimal }) => numberFlag(name, decimal));
  const strings = losses.map(({ name }) => sh`--column ${name}=string`);
  return inputError(
    path,
    problems.join("; "),
    `pass ${numbers.join(" ")} for numbers, or ${strings.join(" ")} to keep the text`,
  );
}

/** Finds the columns in which a number would merge two values, or drop a zero that may matter. */
async function findLosses<C extends Column & Reading>(
  run: ImportRun,
  table: Table,
  columns: readonly C[],
): Promise<(C & Loss)[]> {
  const losses = new Map<C, string>();
  const spellingsOf = ({ stats, decimal }: C) => stats.spellings[decimal ?? "."];
  // A `numeric` keeps its zeros.
  for (const column of columns.filter(({ use }) => use === "property")) {
    const spellings = spellingsOf(column);
    const zero = meaningOf(column.name) ? spellings.padded : unevenZeroIn([spellings]);
    if (zero !== undefined) losses.set(column, lostZero(zero));
  }
  const open = columns.filter((one) => !losses.has(one) && spellingsOf(one).mayCollide);
  const seen = new KeySet();
  try {
    await visitValues(run, table, open, (column, text, line) => {
      const { at, type, decimal = "." } = column;
      const number = losses.has(column) ? undefined : normalizeNumber(text, decimal);
      if (number === undefined || !seen.add(2 * at, text)) return;
      if (seen.add(2 * at + 1, type === "long" ? String(BigInt(number)) : floatText(number)))
        return;
      losses.set(
        column,
        `${shown(text)} on line ${line} would equal an earlier value that is written differently`,
      );
    });
  } finally {
    seen.close();
  }
  return [...losses].map(([column, loss]) => ({ ...column, loss }));
}

/** Unlike `String`, a float keeps the sign of zero. */
const floatText = (number: string): string =>
  Object.is(Number(number), -0) ? "-0" : String(Number(number));

/** Between comma delimiters, "1,2" may also be a list, unless the column is declared as a number. */
function provenDecimal(stats: ColumnStats, { delimiter }: Table): Decimal | undefined {
  const [only, other] = stats.candidates;
  if (only === undefined || other !== undefined || !stats.hasFraction[only]) return undefined;
  return only === delimiter && !stats.isNumeric ? undefined : only;
}

interface DecisionContext {
  readonly given: Decimal | undefined;
  /** The separator that the other columns prove. */
  readonly common: Decimal | undefined;
  /** Whether they prove that the file groups digits. */
  readonly usesGroups: boolean;
  readonly note: (text: string) => void;
}

function decide(
  { name, stats, isInteger }: Column,
  table: Table,
  { given, common, usesGroups, note }: DecisionContext,
): Reading {
  const { candidates, example, hasFraction } = stats;
  const text = { type: "string", decimal: given ?? common } as const;
  const number = (decimal: Decimal): Reading =>
    candidates.includes(decimal)
      ? { type: hasFraction[decimal] ? "double" : "long", decimal }
      : text;
  if (!stats.hasValues) return text;
  if (stats.isBoolean && !stats.isNumeric) return { ...text, type: "boolean" };
  if (given !== undefined) return number(given);
  if (candidates.length === 0) return text;
  if (example === undefined) return { ...number("."), decimal: common };
  const proven = provenDecimal(stats, table);
  if (proven !== undefined) return number(proven);
  if (common !== undefined && candidates.includes(common)) {
    if (hasFraction[common] || isInteger) return number(common);
    // A decimal separator in another column does not show that this one's are to be dropped.
    if ((usesGroups || candidates.length === 1) && (stats.hasUnevenGroups || stats.isNumeric)) {
      note(
        `has digit groups: ${shown(example.text)} is read as an integer; --column overrides this`,
      );
      return number(common);
    }
  } else if (!candidates.some((one) => hasFraction[one])) return text;
  else if (candidates.includes(".") && hasFraction["."] && table.delimiter !== ";") {
    // Locales in which a point separates thousands write semicolons or tabs, but not commas.
    if (table.delimiter === "," || stats.isNumeric) return number(".");
    if (!stats.hasPlainIntegers && !stats.isRound) {
      note(
        `is read with a decimal point; pass --decimal , if ${shown(example.text)} is an integer`,
      );
      return number(".");
    }
  }
  throw inputError(
    table.path,
    `line ${example.line}: ${shown(example.text)} in column ${shown(name)} is ambiguous`,
    `pass --decimal , or --decimal . for all columns, or ${sh`--column ${name}=decimal-point`}, =decimal-comma or =string`,
  );
}
