import { findRoundedInteger } from "../../../../pkg/base/index.ts";
import type { Io } from "../../io.ts";
import { type Format, type Printer, printerOf } from "../printers.ts";
import type { Column, ResultSink } from "./sql-connection.ts";

/** Output is buffered up to this size. */
const OUTPUT_BUFFER_CHARS = 65_536;

export class ResultPrinter implements ResultSink {
  readonly #format: Format;
  readonly #io: Io;
  #printer: Printer | undefined;
  #types: readonly number[] = [];
  #rows = 0;
  #buffered = "";

  constructor(format: Format, io: Io) {
    this.#format = format;
    this.#io = io;
  }

  columns(columns: readonly Column[]): void {
    this.#types = columns.map(({ dataTypeID }) => dataTypeID);
    this.#printer = printerOf(this.#format, {
      columns: columns.map(({ name }) => name),
      out: (text) => this.#out(text),
      warn: this.#io.err,
      width: this.#io.columns?.(),
      cell: (value) => (value === null ? "NULL" : String(value)),
    });
  }

  row(values: readonly (string | null)[]): void {
    this.#rows += 1;
    const isJson = this.#format === "json";
    this.#printer?.row(isJson ? values.map((one, at) => toJson(one, this.#types[at])) : values);
  }

  bytes(bytes: Uint8Array): void {
    this.#out(Buffer.from(bytes).toString());
  }

  /** @param tag - the CommandComplete tag, shown in table format */
  end(tag: string): void {
    this.#printer?.end();
    if (this.#format === "table" && !tag.startsWith("COPY")) {
      const isRead = this.#printer !== undefined && /^(SELECT|SHOW|FETCH)/.test(tag);
      this.#out(isRead ? `${this.#rows} ${this.#rows === 1 ? "row" : "rows"}\n` : `${tag}\n`);
    }
    this.flush();
  }

  flush(): void {
    this.#io.out(this.#buffered);
    this.#buffered = "";
  }

  #out(text: string): void {
    this.#buffered += text;
    if (this.#buffered.length > OUTPUT_BUFFER_CHARS) this.flush();
  }
}

const BOOL = 16;
const JSON_TYPES = [114, 3802];
const NUMBERS = [20, 21, 23, 26, 700, 701, 1700];

/** Numbers that a double cannot represent exactly stay strings. */
function toJson(text: string | null, type = 0): unknown {
  if (text === null) return null;
  if (type === BOOL) return text === "t";
  if (JSON_TYPES.includes(type))
    return findRoundedInteger(text) === undefined ? JSON.parse(text) : text;
  if (!NUMBERS.includes(type)) return text;
  const number = Number(text);
  const isExact = Number.isInteger(number) ? Number.isSafeInteger(number) : Number.isFinite(number);
  return isExact ? number : text;
}
