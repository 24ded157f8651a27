import { CsvError, type Dialect, decodeRecords } from "../../csv/index.js";
import type { Relation, Relations } from "../compile/relations.js";
import { SqlError } from "../errors.js";
import type { CopyIn, CopyOptions, Expression, WriteCommand } from "../parser/ast.js";
import { decodeByteEscapes, type Encoding } from "../types/encodings.js";
import { elementOf, isArray } from "../types/types.js";
import { resolveWritable } from "./compile.js";

type CopyRow = readonly (string | null)[];

const COPIED = "\0copied";

/**
 * Rewrites `COPY … FROM STDIN` as an INSERT that reads the parameter `@copied`, a JSON array of
 * rows of strings.
 */
export function copyAsInsert(
  { path, columns: names, position }: CopyIn,
  relations: Relations,
): { readonly command: WriteCommand; readonly relations: Relations; readonly width: number } {
  const { table } = resolveWritable(relations, { path, position });
  const known = table.columns.filter(({ name }) => !name.startsWith("\0"));
  const columns =
    names === null ? known : names.map(({ text }) => known.find(({ name }) => name === text));
  const targets = columns.map((column, at) => {
    const of: Expression = { kind: "column", path: [{ text: `${at}` }], position };
    const type = column?.type ?? "text";
    const name = elementOf(type);
    const wanted = { name, isArray: isArray(type), modifiers: [], position };
    return { value: { kind: "cast", of, type: wanted, position } as const, alias: null };
  });
  const reads = columns.map((_, at) => `json_extract(r.value, '$[${at}]') AS c${at + 1}`);
  const copied: Relation = {
    name: COPIED,
    columns: columns.map((_, at) => ({ name: `${at}`, type: "text" })),
    sql: `SELECT ${reads.join(", ")} FROM json_each(@copied) r`,
    keys: [],
    isWatched: false,
  };
  const from = { kind: "relation", path: [{ text: COPIED }], alias: null, position } as const;
  const core = { kind: "core", distinct: "all", group: [], having: null, windows: [] } as const;
  const rows = {
    body: { ...core, targets, from: [from], where: null, position },
    with: [],
    isRecursive: false,
    order: [],
    limit: null,
    offset: null,
  };
  const into = { path, alias: null, with: [], isRecursive: false, position };
  const more = { isOverriding: true, conflict: null, returning: null };
  return {
    command: { kind: "insert", into, columns: names, rows, ...more },
    relations: {
      find: (other, at) => (other[0]?.text === COPIED ? copied : relations.find(other, at)),
    },
    width: columns.length,
  };
}

const inputLine = (line: number) => `COPY input, line ${line}. No rows were written.`;

/** Adds the line number to an encoding error. */
function onLine<T>(line: number, convert: () => T): T {
  try {
    return convert();
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    throw new SqlError(error.code, error.message, { ...error.details, detail: inputLine(line) });
  }
}

function decodeInput(bytes: Buffer, encoding: Encoding): string {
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
    for (const [index, line] of bytes
      .toString("latin1")
      .split(/\r\n?|\n/)
      .entries())
      onLine(index + 1, () => decode(Buffer.from(`${line}\n`, "latin1")));
    throw error;
  }
}

function dialectOf({ format, delimiter, quote, null: nullString }: CopyOptions): Dialect {
  if (format === "csv") return { kind: "postgres-csv", delimiter, quote, nullString };
  return {
    kind: "postgres-text",
    delimiter,
    nullString,
    decodeByteEscapes: (escapes, line) => onLine(line, () => decodeByteEscapes(escapes)),
  };
}

/**
 * Decodes the data of `COPY … FROM STDIN` into rows of `width` fields.
 * @throws SqlError `22P04` for malformed input, `22021` or `22P05` for bytes that are invalid in the encoding
 */
export function decodeCopyInput(
  bytes: Buffer,
  encoding: Encoding,
  options: CopyOptions,
  width: number,
): readonly CopyRow[] {
  const rows: CopyRow[] = [];
  const records = decodeRecords([decodeInput(bytes, encoding)], dialectOf(options));
  try {
    if (options.hasHeader) records.next();
    for (const { line, fields } of records) {
      if (fields.length !== width) throw wrongFieldCount(line, fields.length, width);
      rows.push(fields);
    }
  } catch (error) {
    throw error instanceof CsvError ? toSqlError(error, options) : error;
  }
  return rows;
}

function wrongFieldCount(line: number, count: number, width: number): SqlError {
  const message =
    count < width ? "missing data for a column" : "extra data after last expected column";
  const hint = `Expected ${width} fields and found ${count}. Check the column list, FORMAT and DELIMITER.`;
  return new SqlError("22P04", message, { detail: inputLine(line), hint });
}

function toSqlError({ code, line }: CsvError, { format }: CopyOptions): SqlError {
  const detail = inputLine(line);
  if (code === "unterminated_quote")
    return new SqlError("22P04", "unterminated CSV quoted field", { detail });
  const [kind, hint] =
    format === "csv"
      ? ["unquoted", "Use a quoted CSV field to represent it."]
      : ["literal", 'Use "\\r" or "\\n" to represent it.'];
  return new SqlError("22P04", `${kind} carriage return or newline found in data`, {
    detail,
    hint,
  });
}
