import type { Dialect, FileCsv, PostgresCsv, PostgresText } from "./dialect.ts";
import { CsvError, EncodingError } from "./errors.ts";

export interface CsvRecord {
  /** The line on which the record starts, from 1. */
  readonly line: number;
  readonly fields: readonly (string | null)[];
}

/**
 * Decodes records lazily.
 * @param chunks - the input, split at any positions
 * @throws CsvError for input that is malformed or would be misread
 */
export function decodeRecords(chunks: Iterable<string>, dialect: Dialect): Generator<CsvRecord> {
  const scanner = new Scanner(chunks);
  return dialect.kind === "file-csv"
    ? fileRecords(scanner, dialect)
    : copyRecords(scanner, dialect);
}

function* fileRecords(scanner: Scanner, dialect: FileCsv): Generator<CsvRecord> {
  try {
    // Excel files may declare their delimiter in a first line such as `sep=;`.
    const hint = scanner.skipLine(/^"?sep=([^"\r\n])"?(?:\r\n|\r|\n)/i)?.[1];
    const delimiter = dialect.delimiter ?? hint ?? ",";
    const resolved = { ...dialect, delimiter };
    let isGuessed = dialect.delimiter === undefined && hint === undefined;
    for (let record = scanner.next(resolved); record; record = scanner.next(resolved)) {
      // Skip records with only empty fields, which spreadsheets append after the last row.
      if (!dialect.keepsEmptyRecords && record.fields.every((field) => field === null)) continue;
      if (isGuessed) checkCommaDelimited(record);
      isGuessed = false;
      yield record;
    }
  } finally {
    scanner.close();
  }
}

const OTHER_DELIMITERS = [
  [";", "';'"],
  ["\t", "'\\t'"],
  ["|", "'|'"],
] as const;

/**
 * Throws `CsvError` if the record seems to use a delimiter other than the comma. For example,
 * spreadsheets use semicolons in locales where the comma is the decimal separator.
 */
function checkCommaDelimited({ line, fields }: CsvRecord): void {
  const text = fields.map((field) => field ?? "").join(",");
  const hasOnlyDecimalCommas = !text.replace(/\d,(?=\d)/g, "").includes(",");
  for (const [other, literal] of OTHER_DELIMITERS) {
    const isLikely = fields.length === 1 || (hasOnlyDecimalCommas && other !== "|");
    if (!isLikely || !text.includes(other)) continue;
    const reason = `seems to be separated by ${literal}, not by commas: add FIELDTERMINATOR ${literal}, or ',' if it is right`;
    throw new CsvError("wrong_delimiter", line, reason);
  }
}

const END_OF_DATA = /^\\\.(?:\r|\n|$)/;

/**
 * Decodes the records of a COPY. As in PostgreSQL, a bare carriage return is accepted only if it
 * ends every record; otherwise it is most likely unescaped data, and an error. Unlike in
 * PostgreSQL, LF and CRLF may be mixed.
 */
function* copyRecords(scanner: Scanner, dialect: PostgresCsv | PostgresText): Generator<CsvRecord> {
  let usesCarriageReturns: boolean | undefined;
  while (scanner.skipLine(END_OF_DATA) === undefined) {
    const record = scanner.next(dialect);
    if (record === undefined) return;
    const { lineEnding } = scanner;
    usesCarriageReturns ??= lineEnding === "\r";
    if (lineEnding !== "" && usesCarriageReturns !== (lineEnding === "\r")) {
      const character = usesCarriageReturns ? "newline" : "carriage return";
      throw new CsvError("stray_line_ending", record.line, `has an unescaped ${character}`);
    }
    yield record;
  }
}

type ScanDialect = Dialect & { readonly delimiter: string };
type Field = string | null;

const LF = 0x0a;
const CR = 0x0d;

/**
 * The number of buffered characters that `skipLine` needs to recognize a `sep=;` line or COPY's
 * end-of-data marker `\.`.
 */
const LOOKAHEAD_CHARS = 16;

/**
 * Splits buffered input into records. The field readers return undefined when the buffer ends before the
 * field does; the record is then scanned again with more input.
 */
class Scanner {
  /** The line ending of the last record of a COPY; empty if the input ended without one. */
  lineEnding = "";
  readonly #chunks: Iterator<string>;
  #text = "";
  #isComplete = false;
  /** Offset and line number of the next record. */
  #start = 0;
  #line = 1;
  /** Offset after the last field that was read. */
  #end = 0;
  #quotedEndsInBackslash = false;

  constructor(chunks: Iterable<string>) {
    this.#chunks = chunks[Symbol.iterator]();
  }

  /** Lets the source close its file, if it has not been read to the end. */
  close(): void {
    this.#chunks.return?.();
  }

  /** Consumes the next line if it matches a short, anchored pattern. */
  skipLine(pattern: RegExp): RegExpExecArray | undefined {
    while (!this.#isComplete && this.#text.length < this.#start + LOOKAHEAD_CHARS) this.#refill();
    const match = pattern.exec(this.#text.slice(this.#start, this.#start + LOOKAHEAD_CHARS));
    if (match === null) return undefined;
    this.#start += match[0].length;
    this.#line += 1;
    return match;
  }

  next(dialect: ScanDialect): CsvRecord | undefined {
    const plain = dialect.kind === "file-csv" && this.#readPlainLine(dialect);
    if (plain) return { line: this.#line++, fields: plain };
    for (;;) {
      if (this.#isComplete && this.#start >= this.#text.length) return undefined;
      const fields = this.#readFields(dialect);
      if (fields !== undefined) {
        const line = this.#line;
        const end = this.#end + this.lineEnding.length;
        this.#line = this.#lineAt(end);
        this.#start = end;
        return { line, fields };
      }
      const length = this.#text.length - this.#start;
      if (dialect.kind === "file-csv" && length > dialect.recordCharsMax) {
        const reason = `begins a record of more than ${dialect.recordCharsMax} characters: is a quote not closed?`;
        throw new CsvError("record_too_long", this.#line, reason);
      }
      // Doubling the buffer keeps the total cost of rescanning a long record linear.
      do this.#refill();
      while (!this.#isComplete && this.#text.length < 2 * length);
    }
  }

  /** The common case in one loop: a buffered line that has several fields and no quote. */
  #readPlainLine({ delimiter, quote = '"' }: ScanDialect & FileCsv): Field[] | undefined {
    const text = this.#text;
    const delimiterCode = delimiter.charCodeAt(0);
    const quoteCode = quote === "" ? -1 : quote.charCodeAt(0);
    const fields: Field[] = [];
    let start = this.#start;
    for (let at = start; at < text.length - 1; at += 1) {
      const code = text.charCodeAt(at);
      if (code === quoteCode) break;
      const isEnd = code === LF || code === CR;
      if (code !== delimiterCode && !isEnd) continue;
      fields.push(at === start ? null : text.slice(start, at));
      start = at + 1;
      if (!isEnd) continue;
      if (fields.length === 1) break;
      this.#start = code === CR && text.charCodeAt(start) === LF ? start + 1 : start;
      return fields;
    }
    return undefined;
  }

  #refill(): void {
    this.#text = this.#text.slice(this.#start);
    this.#start = 0;
    try {
      const { value, done } = this.#chunks.next();
      if (done) this.#isComplete = true;
      else this.#text += value;
    } catch (error) {
      if (!(error instanceof EncodingError)) throw error;
      const line = this.#lineAt(this.#text.length) + error.lineOffset;
      throw new CsvError("invalid_encoding", line, error.message);
    }
  }

  #readFields(dialect: ScanDialect): Field[] | undefined {
    const text = this.#text;
    const fields: Field[] = [];
    this.#quotedEndsInBackslash = false;
    for (let at = this.#start; ; at = this.#end + 1) {
      const field =
        dialect.kind === "file-csv"
          ? this.#readFileField(at, dialect.delimiter, dialect.quote ?? '"')
          : dialect.kind === "postgres-csv"
            ? this.#readPostgresCsvField(at, dialect)
            : this.#readPostgresTextField(at, dialect);
      if (field === undefined || this.#needsInput(this.#end)) return undefined;
      fields.push(field);
      const next = text[this.#end];
      if (next === undefined || next === "\n" || next === "\r") {
        this.lineEnding = next === "\r" && text[this.#end + 1] === "\n" ? "\r\n" : (next ?? "");
        return fields;
      }
      if (next !== dialect.delimiter) throw this.#strayQuote(this.#end);
    }
  }

  /**
   * Whether more input is needed to interpret the character at `at`. One character of lookahead
   * distinguishes CR from CRLF, and a closing quote from a doubled one.
   */
  #needsInput(at: number): boolean {
    return !this.#isComplete && at + 1 >= this.#text.length;
  }

  #readFileField(start: number, delimiter: string, quote: string): Field | undefined {
    const text = this.#text;
    const open = skipBlanks(text, start, delimiter);
    if (text[open] === quote) {
      const close = this.#closingQuote(open, quote);
      if (close === undefined) return undefined;
      this.#quotedEndsInBackslash ||= text[close - 1] === "\\";
      this.#end = skipBlanks(text, close + 1, delimiter);
      return text.slice(open + 1, close).replaceAll(quote + quote, quote);
    }
    this.#end = endOfPlainText(text, start, delimiter, delimiter);
    const field = text.slice(start, this.#end);
    // Backslash escapes are not supported. A stray quote after a quoted field that ended in `\"`
    // shows that the file uses them, so reject the record instead of misreading it.
    if (this.#quotedEndsInBackslash && field.includes(quote)) throw this.#strayQuote(this.#end);
    const isOnlyField = start === this.#start && text[this.#end] !== delimiter;
    return (isOnlyField ? field.trim() && field : field) || null;
  }

  #readPostgresCsvField(start: number, dialect: PostgresCsv): Field | undefined {
    const { delimiter, quote, escape: escaper = quote, nullString } = dialect;
    const text = this.#text;
    let field = "";
    for (let at = start; ;) {
      const end = endOfPlainText(text, at, delimiter, quote);
      field += text.slice(at, end);
      if (text[end] !== quote) {
        this.#end = end;
        return at === start && field === nullString ? null : field;
      }
      const close = this.#closingQuote(end, quote, escaper);
      if (close === undefined) return undefined;
      field += withoutEscapes(text.slice(end + 1, close), quote, escaper);
      at = close + 1;
    }
  }

  #readPostgresTextField(start: number, dialect: PostgresText): Field | undefined {
    const { delimiter, nullString, decodeByteEscapes } = dialect;
    const text = this.#text;
    let end = endOfPlainText(text, start, delimiter, "\\");
    const hasEscapes = text[end] === "\\";
    while (text[end] === "\\")
      end = endOfPlainText(text, Math.min(end + 2, text.length), delimiter, "\\");
    // Wait for the whole field: a multi-byte escape split across chunks would fail to decode.
    if (this.#needsInput(end)) return undefined;
    this.#end = end;
    const raw = text.slice(start, end);
    if (raw === nullString) return null;
    if (!hasEscapes) return raw;
    return raw.replace(ESCAPE, (escapes, character: string | undefined) => {
      if (character === undefined) return decodeByteEscapes(escapes, this.#line);
      if (character === ".")
        throw new CsvError(
          "stray_end_marker",
          this.#line,
          "has the end marker \\. inside a record",
        );
      return CONTROL_ESCAPES[character] ?? character;
    });
  }

  #closingQuote(open: number, quote: string, escaper = quote): number | undefined {
    const text = this.#text;
    for (let from = open + 1; ;) {
      const at = text.indexOf(quote, from);
      if (at < 0 && this.#isComplete) {
        const line = this.#lineAt(open);
        throw new CsvError("unterminated_quote", line, "has a quote that is not closed");
      }
      if (at < 0 || this.#needsInput(at)) return undefined;
      if (escaper === quote ? text[at + 1] !== quote : !isEscaped(text, at, escaper)) return at;
      from = at + (escaper === quote ? 2 : 1);
    }
  }

  #strayQuote(at: number): CsvError {
    const reason =
      'has text behind a closing quote: write a quote within quotes twice (""), not as \\"';
    return new CsvError("stray_quote", this.#lineAt(at), reason);
  }

  #lineAt(at: number): number {
    return this.#line + countLineEndings(this.#text, this.#start, at);
  }
}

/**
 * Matches consecutive octal or hexadecimal escapes, or one escaped character. A backslash at the
 * end of the input is dropped.
 */
const ESCAPE = /(?:\\(?:x[0-9a-fA-F]{1,2}|[0-7]{1,3}))+|\\([\s\S]?)/g;

const CONTROL_ESCAPES: Readonly<Record<string, string>> = {
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};

/** The offset of the next delimiter, line ending or `special` character, or the length of the text. */
function endOfPlainText(text: string, from: number, delimiter: string, special: string): number {
  const delimiterCode = delimiter.charCodeAt(0);
  const specialCode = special.charCodeAt(0);
  let at = from;
  for (; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code === delimiterCode || code === specialCode || code === LF || code === CR) break;
  }
  return at;
}

/** Whether an odd number of escape characters precedes the character at `at`. */
function isEscaped(text: string, at: number, escaper: string): boolean {
  let start = at;
  while (text[start - 1] === escaper) start -= 1;
  return (at - start) % 2 === 1;
}

/** An escape character that precedes neither a quote nor another escape character is data. */
function withoutEscapes(quoted: string, quote: string, escaper: string): string {
  let field = "";
  let from = 0;
  for (let at = quoted.indexOf(escaper); at >= 0; at = quoted.indexOf(escaper, at + 1)) {
    if (quoted[at + 1] !== quote && quoted[at + 1] !== escaper) continue;
    field += quoted.slice(from, at);
    at += 1;
    from = at;
  }
  return field + quoted.slice(from);
}

function skipBlanks(text: string, from: number, delimiter: string): number {
  let at = from;
  while ((text[at] === " " || text[at] === "\t") && text[at] !== delimiter) at += 1;
  return at;
}

/** Counts the line endings between two offsets. LF, CR and CRLF each count as one. */
export function countLineEndings(text: string, from: number, to: number): number {
  const part = text.slice(from, to);
  let count = 0;
  for (let at = part.indexOf("\n"); at >= 0; at = part.indexOf("\n", at + 1)) count += 1;
  for (let at = part.indexOf("\r"); at >= 0; at = part.indexOf("\r", at + 1))
    if (text[from + at + 1] !== "\n") count += 1;
  return count;
}
