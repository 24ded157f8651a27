import type { JsonValue } from "../../../base/index.ts";
import type { RecordError } from "../errors.ts";
import type { ColumnStats } from "./column-stats.ts";
import type { Fields } from "./header-line.ts";
import type { Decimal } from "./numbers.ts";

/** By the position of the column. Undefined for an absent field. */
export type JsonValues = readonly (JsonValue | undefined)[];

export interface CsvRow {
  readonly file: string;
  readonly line: number;
  readonly fields: Fields;
  /** The values of a JSON record, of which `fields` has the text. */
  readonly values?: JsonValues;
  /** Why a JSON record has no fields. */
  readonly problem?: RecordError;
}

export interface Reading {
  readonly type: "long" | "double" | "boolean" | "string";
  readonly decimal: Decimal | undefined;
}

export interface SurveyedColumn extends Reading {
  readonly stats: ColumnStats;
}

/** Rows under one header, from CSV or from JSON records. */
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
  /** The id in a field; empty if there is none. */
  idOf(field: string | null | undefined): string;
  /** Whether the name of a column may declare a type or a role, as `born:date` does. */
  mayDeclare(at: number): boolean;
}

const SAMPLE_ROWS = 500;

/** The first rows that fit the header. */
export function sampleRows(table: Table): readonly CsvRow[] {
  const rows: CsvRow[] = [];
  for (const row of table.rows()) if (rows.push(row) === SAMPLE_ROWS) break;
  return rows.filter(({ fields }) => table.fits(fields));
}
