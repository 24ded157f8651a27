import type { RecordError } from "../errors.js";
import type { ColumnStats } from "./column-stats.js";
import type { Fields } from "./header-line.js";
import type { Decimal } from "./numbers.js";

export interface CsvRow {
  readonly file: string;
  readonly line: number;
  readonly fields: Fields;
  /** Why a JSON record has no fields. */
  readonly problem?: RecordError;
}

export interface Reading {
  readonly type: "long" | "double" | "boolean" | "string";
  readonly decimal: Decimal | undefined;
}

export interface SurveyedColumn extends Reading {
  readonly stats: ColumnStats;
  /** What all the strings of a JSON field look like. */
  readonly resembles?: "numbers" | "dates" | undefined;
}

/** Rows of text under one header, from CSV or from JSON records. */
export interface Table {
  readonly names: readonly string[];
  readonly path: string;
  readonly size: number;
  readonly delimiter: string;
  readonly dialect: string;
  readonly skipped: number;
  rows(): Iterable<CsvRow>;
  /** Whether `checkWidth` accepts the row. */
  fits(fields: Fields): boolean;
  /** @throws RecordError if the row does not match the header */
  checkWidth(row: CsvRow): void;
  /** The elements of a field that holds a list. */
  itemsOf(at: number, text: string, separator: string): readonly string[];
  /** The type that the format itself gives to a column, if any. */
  readingOf?(at: number, isId?: boolean): SurveyedColumn | undefined;
  /** Whether the column has lists or maps. Its fields are then JSON in the stored form. */
  isStructured?(at: number): boolean;
}

const SAMPLE_ROWS = 500;

/** The first rows that fit the header. */
export function sampleRows(table: Table): readonly CsvRow[] {
  const rows: CsvRow[] = [];
  for (const row of table.rows()) if (rows.push(row) === SAMPLE_ROWS) break;
  return rows.filter(({ fields }) => table.fits(fields));
}
