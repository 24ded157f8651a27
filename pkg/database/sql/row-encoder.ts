import type { Column } from "./compile/typed.ts";
import { forcedColumns } from "./dml/copy-input.ts";
import type { CopyOptions } from "./parser/ast.ts";
import type { Cell } from "./types/arrays.ts";
import { toBinary } from "./types/binary.ts";
import { type Encoding, encodingNamed } from "./types/encodings.ts";
import { type TextContext, toText } from "./types/text.ts";

const DATA_ROW = 0x44;
const COPY_DATA = 0x64;

/** The format code of the PostgreSQL protocol: 0 is text, 1 is binary. */
export type Format = 0 | 1;

/** Encodes a row as a DataRow or CopyData message. */
export type RowEncoder = (row: readonly Cell[]) => Buffer;

/**
 * Returns an encoder of result rows as DataRow messages.
 * @param formats - the format code of each column
 */
export function dataRows(
  columns: readonly Column[],
  formats: readonly Format[],
  context: TextContext,
): RowEncoder {
  const { encoding } = context;
  return (row) => {
    const fields = columns.map(({ type }, at) => {
      const cell = row[at] as Cell;
      if (cell === null) return null;
      return formats[at] === 1
        ? toBinary(cell, type, context)
        : encoding.encode(toText(cell, type, context));
    });
    const size = fields.reduce((sum, field) => sum + 4 + (field?.length ?? 0), 6);
    const message = Buffer.allocUnsafe(size + 1);
    message[0] = DATA_ROW;
    message.writeInt32BE(size, 1);
    message.writeInt16BE(fields.length, 5);
    let at = 7;
    for (const field of fields) {
      at = message.writeInt32BE(field?.length ?? -1, at);
      if (field !== null) at += field.copy(message, at);
    }
    return message;
  };
}

export function copyRows(
  columns: readonly Column[],
  options: CopyOptions,
  context: TextContext,
): RowEncoder {
  const encoding = copyEncoding(options, context);
  const names = columns.map(({ name }) => name);
  const { forceQuote } = options;
  const isQuoted = forcedColumns("FORCE_QUOTE", forceQuote === "all" ? names : forceQuote, names);
  const write = fieldWriter(options, columns.length);
  return (row) => {
    const fields = columns.map(({ type }, at) => {
      const cell = row[at] as Cell;
      if (cell === null) return options.null;
      return write(toText(cell, type, context), isQuoted[at]);
    });
    return copyLine(fields, options, encoding);
  };
}

export function copyHeader(
  columns: readonly Column[],
  options: CopyOptions,
  context: TextContext,
): Buffer {
  const write = fieldWriter(options, columns.length);
  return copyLine(
    columns.map(({ name }) => write(name)),
    options,
    copyEncoding(options, context),
  );
}

/** Returns the encoding of a COPY: its `ENCODING` option, or else the client encoding. */
export const copyEncoding = (options: CopyOptions, context: TextContext): Encoding =>
  encodingNamed(options.encoding ?? "") ?? context.encoding;

function copyLine(
  fields: readonly string[],
  { delimiter }: CopyOptions,
  encoding: Encoding,
): Buffer {
  const content = encoding.encode(`${fields.join(delimiter)}\n`);
  const head = Buffer.allocUnsafe(5);
  head[0] = COPY_DATA;
  head.writeInt32BE(content.length + 4, 1);
  return Buffer.concat([head, content]);
}

const ESCAPES: Readonly<Record<string, string>> = {
  "\b": "\\b",
  "\f": "\\f",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\v": "\\v",
  "\\": "\\\\",
};

/** A pattern for one of the characters. */
const anyOf = (characters: string, flags = ""): RegExp =>
  new RegExp(`[${characters.replace(/[\\\]^-]/g, "\\$&")}]`, flags);

function fieldWriter(
  options: CopyOptions,
  width: number,
): (text: string, isQuoted?: boolean) => string {
  const { delimiter, quote } = options;
  if (options.format === "text") {
    const special = anyOf(Object.keys(ESCAPES).join("") + delimiter, "g");
    return (text) => text.replace(special, (one) => ESCAPES[one] ?? `\\${one}`);
  }
  const needsQuotes = anyOf(`${delimiter}${quote}\r\n`);
  const needsEscape = anyOf(quote + options.escape, "g");
  return (text, isQuoted) => {
    const isEndMarker = width === 1 && text === "\\.";
    if (!isQuoted && !isEndMarker && text !== options.null && !needsQuotes.test(text)) return text;
    return quote + text.replace(needsEscape, (one) => options.escape + one) + quote;
  };
}
