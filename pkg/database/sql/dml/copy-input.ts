import { type CsvRecord, decodeRecords } from "../../csv/decoder.ts";
import { CsvError } from "../../csv/errors.ts";
import type { Dialect } from "../../csv/index.ts";
import { SqlError } from "../errors.ts";
import type { CopyOptions } from "../parser/ast.ts";
import { decodeByteEscapes, type Encoding } from "../types/encodings.ts";

/** The table of a `COPY … FROM`, and the columns that its input supplies. */
export interface CopyTarget {
  readonly table: string;
  readonly columns: readonly string[];
}

/**
 * Adds the place in the input to an error, as PostgreSQL's CONTEXT field.
 * @param place - the line number, and optionally the column
 */
export function locatedInInput(error: SqlError, table: string, place: string | number): SqlError {
  const context = `COPY ${table}, line ${place}`;
  const detail = error.details.detail ?? "No rows were written.";
  return new SqlError(error.code, error.message, { ...error.details, detail, context });
}

function onLine<T>(table: string, line: number, convert: () => T): T {
  try {
    return convert();
  } catch (error) {
    throw error instanceof SqlError ? locatedInInput(error, table, line) : error;
  }
}

function decodeText(bytes: Buffer, encoding: Encoding, table: string): string {
  const decode = (input: Buffer) => {
    if (!input.includes(0)) return encoding.decode(input);
    const message = `invalid byte sequence for encoding "${encoding.name}": 0x00`;
    throw new SqlError("22021", message, {
      hint: "remove NUL bytes, or convert the input from UTF-16",
    });
  };
  try {
    return decode(bytes);
  } catch (error) {
    const lines = bytes.toString("latin1").split(/\r\n?|\n/);
    for (const [index, line] of lines.entries())
      onLine(table, index + 1, () => decode(Buffer.from(`${line}\n`, "latin1")));
    throw error;
  }
}

function dialectOf(options: CopyOptions, table: string): Dialect {
  const { format, delimiter, quote, null: nullString } = options;
  if (format === "csv")
    return { kind: "postgres-csv", delimiter, quote, escape: options.escape, nullString };
  return {
    kind: "postgres-text",
    delimiter,
    nullString,
    decodeByteEscapes: (escapes, line) => onLine(table, line, () => decodeByteEscapes(escapes)),
  };
}

/** @throws SqlError `42P10` for a column that the COPY does not have */
export function forcedColumns(
  option: string,
  names: readonly string[],
  columns: readonly string[],
): readonly boolean[] {
  const missing = names.find((name) => !columns.includes(name));
  if (missing === undefined) return columns.map((name) => names.includes(name));
  throw new SqlError("42P10", `${option} column "${missing}" not referenced by COPY`);
}

/**
 * Decodes the data of `COPY … FROM STDIN` into records with one field per column.
 * @throws SqlError `22P04` for malformed input, `22021` or `22P05` for bytes that are invalid in the encoding
 */
export function decodeCopyInput(
  bytes: Buffer,
  encoding: Encoding,
  options: CopyOptions,
  { table, columns }: CopyTarget,
): readonly CsvRecord[] {
  const notNull = forcedColumns("FORCE_NOT_NULL", options.forceNotNull, columns);
  const forceNull = forcedColumns("FORCE_NULL", options.forceNull, columns);
  const isForced = notNull.includes(true) || forceNull.includes(true);
  const forced = (field: string | null, at: number): string | null => {
    if (field === null) return notNull[at] ? options.null : null;
    return forceNull[at] && field === options.null ? null : field;
  };
  const text = decodeText(bytes, encoding, table);
  // Before a header, a byte order mark cannot be data.
  const input = options.header === false ? text : text.replace(/^\uFEFF/, "");
  const records = decodeRecords([input], dialectOf(options, table));
  const rows: CsvRecord[] = [];
  try {
    const header: CsvRecord | undefined = options.header ? records.next().value : undefined;
    if (options.header === "match") onLine(table, 1, () => checkHeader(header, columns));
    for (const record of records) {
      const { line, fields } = record;
      if (fields.length !== columns.length)
        throw locatedInInput(wrongFieldCount(fields.length, columns), table, line);
      rows.push(isForced ? { line, fields: fields.map(forced) } : record);
    }
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    throw locatedInInput(toSqlError(error, options), table, error.line);
  }
  return rows;
}

function checkHeader(header: CsvRecord | undefined, columns: readonly string[]): void {
  const { fields } = header ?? { fields: [null] };
  if (fields.length !== columns.length) {
    const message = `wrong number of fields in header line: got ${fields.length}, expected ${columns.length}`;
    throw new SqlError("22P04", message);
  }
  const at = columns.findIndex((name, index) => name !== fields[index]);
  if (at < 0) return;
  const found = fields[at] === null ? "null value" : `"${fields[at]}"`;
  const message = `column name mismatch in header line field ${at + 1}: got ${found}, expected "${columns[at]}"`;
  throw new SqlError("22P04", message);
}

function wrongFieldCount(count: number, columns: readonly string[]): SqlError {
  const message =
    count < columns.length
      ? `missing data for column "${columns[count]}"`
      : "extra data after last expected column";
  const hint = `Expected ${columns.length} fields and found ${count}. Check the column list, FORMAT and DELIMITER.`;
  return new SqlError("22P04", message, { hint });
}

function toSqlError({ code }: CsvError, { format }: CopyOptions): SqlError {
  if (code === "unterminated_quote") return new SqlError("22P04", "unterminated CSV quoted field");
  if (code === "stray_end_marker")
    return new SqlError("22P04", "end-of-copy marker is not alone on its line", {
      hint: "Write a backslash in the data twice.",
    });
  const [kind, hint] =
    format === "csv"
      ? ["unquoted", "Use a quoted CSV field to represent it."]
      : ["literal", 'Use "\\r" or "\\n" to represent it.'];
  return new SqlError("22P04", `${kind} carriage return or newline found in data`, { hint });
}
