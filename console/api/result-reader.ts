import type { Json, Problem, Summary } from "./types.ts";

export const ROWS_MAX = 10_000;
const CHARS_MAX = 16 * 1024 * 1024;
/** The limits of a download. */
const KEPT_ROWS_MAX = 1_000_000;
export const KEPT_CHARS_MAX = 64 * 1024 * 1024;

export interface QueryResult {
  readonly columns: readonly string[];
  /** The first rows of the result. */
  readonly rows: readonly (readonly Json[])[];
  /** The next rows as JSON, which are not shown but can be downloaded. */
  readonly unparsedRows: readonly string[];
  readonly keptChars: number;
  /** All rows received, including those that were not kept. */
  readonly rowCount: number;
  readonly summary: Summary | undefined;
  readonly problem: Problem | undefined;
  readonly bookmark: string | undefined;
}

export const keptRowCount = ({ rows, unparsedRows }: QueryResult): number =>
  rows.length + unparsedRows.length;

/**
 * Parses the JSON lines of `/query`. Rows past the limits are counted without being parsed, so
 * memory stays bounded and the summary or error at the end still arrives.
 */
export class ResultReader implements QueryResult {
  columns: readonly string[] = [];
  readonly rows: (readonly Json[])[] = [];
  readonly unparsedRows: string[] = [];
  keptChars = 0;
  rowCount = 0;
  summary: Summary | undefined;
  problem: Problem | undefined;
  bookmark: string | undefined;
  #partial = "";

  push(chunk: string): void {
    const lines = chunk.split("\n");
    const rest = lines.pop() ?? "";
    for (const line of lines) {
      this.#read(this.#partial + line);
      this.#partial = "";
    }
    this.#partial += rest;
  }

  #read(line: string): void {
    if (line.startsWith("[")) {
      this.rowCount += 1;
      if (this.rowCount > KEPT_ROWS_MAX || this.keptChars >= KEPT_CHARS_MAX) return;
      if (this.rowCount <= ROWS_MAX && this.keptChars < CHARS_MAX) this.rows.push(JSON.parse(line));
      else this.unparsedRows.push(line);
      this.keptChars += line.length;
    } else if (line !== "") {
      const { columns = this.columns, summary, error } = JSON.parse(line);
      this.columns = columns;
      this.summary = summary;
      this.problem = error;
    }
  }
}
