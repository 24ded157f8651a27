/** Finds the delimiter and the header of a CSV file from its first lines. */

import { type CsvRecord, decodeRecords } from "../../csv/decoder.ts";
import { CsvError } from "../../csv/errors.ts";
import { inputError } from "../errors.ts";
import { delimiterOf, quoteOf } from "../file-format.ts";
import type { InputFile } from "../input-file.ts";
import { TRANSFER_LIMITS } from "../limits.ts";
import type { CsvOptions } from "../options.ts";

export interface CsvLayout {
  readonly delimiter: string;
  /** Empty if quotes are ordinary characters. */
  readonly quote: string;
  /** The lines above the header, or above the first row of a file without a header. */
  readonly skipLines: number;
  /** Whether those lines hold text that no option has asked to skip. */
  readonly hasTitle: boolean;
  /** Whether every field is quoted, so that the file can write null only as `""`. */
  readonly quotesAll?: boolean;
  /** Lines that begin with `#` or `%` are comments, and a run of spaces is one delimiter. */
  readonly isEdgeList?: boolean;
  /** The column names of an edge list without a header. */
  readonly names?: readonly string[] | undefined;
}

const SAMPLE_CHARS = 64 * 1024;
const SAMPLE_RECORDS = 200;
const TITLE_RECORDS_MAX = 20;
const DELIMITERS = [",", ";", "\t", "|"];
const LINE = /[^\r\n]*(?:\r\n|\r|\n|$)/y;

/** The options of a column, whose commas `neo4j-admin` accepts without quotes. */
const COLUMN_OPTIONS = /(:\w+(?:\[\])?(?:\([^()\r\n]*\))?)\{[^{}"\r\n]*\}/g;
const SINGLE_QUOTED_HEADER = /^(?:[^,;\t|"']*[\r\n])?'[^'\r\n]+'([,;\t|]'[^'\r\n]+')+[\r\n]/;

export function readRecords(
  chunks: Iterable<string>,
  { delimiter, quote }: Pick<CsvLayout, "delimiter" | "quote">,
): Iterable<CsvRecord> {
  const { recordCharsMax } = TRANSFER_LIMITS;
  return decodeRecords(chunks, {
    kind: "file-csv",
    delimiter,
    quote,
    recordCharsMax,
    keepsEmptyRecords: true,
  });
}

/** Empties the first lines, so that they are skipped whatever they hold and still counted. */
export function* withoutLines(chunks: Iterable<string>, count: number): Generator<string> {
  let pending = "";
  let left = count;
  for (const chunk of chunks) {
    pending += chunk;
    for (; left > 0; left -= 1) {
      LINE.lastIndex = 0;
      const [line = ""] = LINE.exec(pending) ?? [];
      if (line.length === pending.length) break;
      pending = pending.slice(line.length);
      yield "\n";
    }
    if (left > 0) continue;
    yield pending;
    pending = "";
  }
}

const isBlank = (field: string | null | undefined) => !field?.trim();
const filled = ({ fields }: CsvRecord) => fields.filter((field) => !isBlank(field)).length;
const widthOf = ({ fields }: CsvRecord) => fields.findLastIndex((field) => !isBlank(field)) + 1;

/** @param width - the number of columns, if the file has no header */
export function detectLayout(file: InputFile, options: CsvOptions, width?: number): CsvLayout {
  const text = sampleOf(file, options.skipLines ?? 0).replace(COLUMN_OPTIONS, "$1");
  const quote = quoteOf(options.quote ?? (SINGLE_QUOTED_HEADER.test(text) ? "'" : '"'));
  const declared = options.delimiter ?? /^"?sep=([^"\r\n])"?[\r\n]/i.exec(text)?.[1];
  const allowsTitle = options.skipLines === undefined;
  const candidates = (declared === undefined ? DELIMITERS : [delimiterOf(declared)])
    .map((delimiter) => evaluate(text, { delimiter, quote }, allowsTitle, width))
    .sort((one, other) => other.score - one.score);
  const [best, second] = candidates as [Candidate, Candidate?];
  const hasColumns = best.score > best.records && 2 * best.records > best.skipped;
  if (!hasColumns)
    return {
      delimiter: delimiterOf(declared ?? ","),
      quote,
      skipLines: options.skipLines ?? 0,
      hasTitle: false,
    };
  if (second?.score === best.score) {
    const [one, other] = [best, second].map(({ delimiter }) => JSON.stringify(delimiter));
    const message = `both ${one} and ${other} could be its delimiter`;
    throw inputError(file.path, message, "choose one with --delimiter");
  }
  const skipLines = options.skipLines ?? best.line - 1;
  const lines = text
    .replace(quote === "'" ? /'[^']*'/g : /"[^"]*"/g, "\0")
    .split(/\r\n?|\n/)
    .slice(skipLines, -1)
    .filter(Boolean);
  const isQuoted = (line: string) =>
    line.split(best.delimiter).every((field) => /^\0+$/.test(field));
  const quotesAll = quote !== "" && lines.length > 0 && lines.every(isQuoted);
  return { delimiter: best.delimiter, quote, skipLines, hasTitle: best.skipped > 0, quotesAll };
}

export function sampleOf(file: InputFile, skipLines: number): string {
  let text = "";
  for (const chunk of withoutLines(file.checkedText(), skipLines)) {
    text += chunk;
    if (text.length > SAMPLE_CHARS) break;
  }
  return text;
}

interface Candidate {
  readonly delimiter: string;
  /** The line of the header. */
  readonly line: number;
  /** The records above the header, and those from the header on. */
  readonly skipped: number;
  readonly records: number;
  readonly score: number;
}

/** Scores a delimiter by the number of records that it splits like the header. */
function evaluate(
  text: string,
  { delimiter, quote }: Pick<CsvLayout, "delimiter" | "quote">,
  allowsTitle: boolean,
  width?: number,
): Candidate {
  const all: CsvRecord[] = [];
  try {
    for (const record of readRecords([text], { delimiter, quote }))
      if (filled(record) > 0 && all.push(record) === SAMPLE_RECORDS) break;
  } catch (error) {
    // The sample may end inside a record, and a wrong delimiter misplaces quotes.
    if (!(error instanceof CsvError)) throw error;
  }
  const skipped = allowsTitle ? titleRecords(all, width) : 0;
  const records = all.slice(skipped);
  const expected = width ?? records[0]?.fields.length ?? 0;
  const points = ({ fields }: CsvRecord) =>
    fields.length === expected ? 2 : Number(fields.length > 1);
  const score = expected < 2 ? 0 : records.reduce((sum, record) => sum + points(record), 0);
  return { delimiter, line: records[0]?.line ?? 1, skipped, records: records.length, score };
}

/** A title has one cell, or is a line such as `Exported,2026-01-31` above a much wider table. */
function titleRecords(records: readonly CsvRecord[], width: number | undefined): number {
  const start = records.slice(0, TITLE_RECORDS_MAX);
  if (width !== undefined)
    return Math.max(
      0,
      start.findIndex(({ fields }) => fields.length > 1),
    );
  const widths = records.map(widthOf).sort((a, b) => a - b);
  const typical = widths[widths.length >> 1] ?? 0;
  const hasWideRecords = records.some((one) => filled(one) > 1);
  const isTitle = (record: CsvRecord, at: number) => {
    const next = records[at + 1];
    const standsApart = next !== undefined && next.line > record.line + 1;
    if (widthOf(record) === 1) return hasWideRecords;
    if (filled(record) === 1) return widthOf(record) < typical;
    return widthOf(record) < typical && (standsApart || 2 * widthOf(record) <= typical);
  };
  return Math.max(
    0,
    start.findIndex((record, at) => !isTitle(record, at)),
  );
}
