import type { Relation, Relations } from "../compile/relations.js";
import { SqlError } from "../errors.js";
import type { CopyIn, CopyOptions, Expression, WriteCommand } from "../parser/tree.js";
import { writable } from "../tables/prepare-write.js";
import { decodeByteEscapes, type Encoding } from "../types/encodings.js";
import { elementOf, isArray } from "../types/types.js";

/** Fields of a line; null is null. */
type Line = readonly (string | null)[];

const COPIED = "\0copied";

/** `COPY … FROM STDIN` as the INSERT of rows that `@copied` holds, a list of lists of texts. */
export function insertOfCopy(
  { path, columns: names, position }: CopyIn,
  relations: Relations,
): { readonly command: WriteCommand; readonly relations: Relations; readonly width: number } {
  const { table } = writable(relations, { path, position });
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

/** Adds the line of the input to an encoding error. */
function onLine<T>(index: number, convert: () => T): T {
  try {
    return convert();
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    const detail = `COPY input, line ${index + 1}. No rows were written.`;
    throw new SqlError(error.code, error.message, { ...error.details, detail });
  }
}

function decodeInput(bytes: Buffer, encoding: Encoding): string {
  try {
    return encoding.decode(bytes);
  } catch (error) {
    for (const [index, line] of bytes.toString("latin1").split("\n").entries())
      onLine(index, () => encoding.decode(Buffer.from(`${line}\n`, "latin1")));
    throw error;
  }
}

/** @throws SqlError `22P04` for a line with more or fewer fields, `22021` or `22P05` for bytes that are no text */
export function readCopied(
  bytes: Buffer,
  encoding: Encoding,
  options: CopyOptions,
  width: number,
): readonly Line[] {
  const text = decodeInput(bytes, encoding);
  const lines = options.format === "csv" ? csvLines(text, options) : textLines(text, options);
  const rows = options.hasHeader ? lines.slice(1) : lines;
  const wrong = rows.findIndex((line) => line.length !== width);
  if (wrong < 0) return rows;
  const isShort = (rows[wrong]?.length ?? 0) < width;
  const message = isShort ? "missing data for a column" : "extra data after last expected column";
  const line = wrong + (options.hasHeader ? 2 : 1);
  throw new SqlError("22P04", message, { detail: `Line ${line} has another number of fields.` });
}

const ESCAPED: Readonly<Record<string, string>> = {
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};

function textLines(text: string, { delimiter, null: nothing }: CopyOptions): readonly Line[] {
  const lines = text.split(/\r?\n/);
  const end = lines.indexOf("\\.");
  const all = end < 0 ? lines.slice(0, lines.at(-1) === "" ? -1 : undefined) : lines.slice(0, end);
  return all.map((line, index) =>
    onLine(index, () =>
      fieldsOf(line, delimiter).map((field) => (field === nothing ? null : unescaped(field))),
    ),
  );
}

const unescaped = (field: string): string =>
  field.replace(
    /(?:\\(?:x[0-9a-fA-F]{1,2}|[0-7]{1,3}))+|\\([\s\S])/g,
    (escapes, one: string | undefined) =>
      one === undefined ? decodeByteEscapes(escapes) : (ESCAPED[one] ?? one),
  );

/** A delimiter behind a backslash is none. */
function fieldsOf(line: string, delimiter: string): readonly string[] {
  const fields = [""];
  for (let at = 0; at < line.length; at += 1) {
    const one = line[at] as string;
    if (one === delimiter) fields.push("");
    else if (one === "\\") {
      fields[fields.length - 1] += line.slice(at, at + 2);
      at += 1;
    } else fields[fields.length - 1] += one;
  }
  return fields;
}

function csvLines(text: string, { delimiter, quote, null: nothing }: CopyOptions): readonly Line[] {
  const lines: (string | null)[][] = [];
  let [line, field, isQuoted, isInside]: [(string | null)[], string, boolean, boolean] = [
    [],
    "",
    false,
    false,
  ];
  const endField = () => {
    line.push(!isQuoted && field === nothing ? null : field);
    [field, isQuoted] = ["", false];
  };
  for (let at = 0; at < text.length; at += 1) {
    const one = text[at] as string;
    if (isInside) {
      if (one !== quote) field += one;
      else if (text[at + 1] === quote) {
        field += quote;
        at += 1;
      } else isInside = false;
    } else if (one === quote) [isInside, isQuoted] = [true, true];
    else if (one === delimiter) endField();
    else if (one === "\n") {
      endField();
      lines.push(line);
      line = [];
    } else if (one !== "\r") field += one;
  }
  if (isInside) throw new SqlError("22P04", "unterminated CSV quoted field");
  if (line.length > 0 || field !== "" || isQuoted) {
    endField();
    lines.push(line);
  }
  return lines;
}
