import { QUERY_LIMITS } from "../session/limits.js";

/** One record of a CSV file; an empty field is null unless it has quotes. */
export interface CsvRecord {
  /** Where it begins in the file, from 1. */
  readonly line: number;
  readonly fields: readonly (string | null)[];
}

/** What is wrong with a file; the message completes "FILE: ". */
export class CsvError extends Error {
  override readonly name = "CsvError";

  constructor(line: number, reason: string) {
    super(`line ${line} ${reason}`);
  }
}

/** Text that cannot be read, `lines` line ends behind what was read before it. */
export class UnreadableText extends Error {
  constructor(
    readonly lines: number,
    reason: string,
  ) {
    super(reason);
  }
}

/**
 * Records as RFC 4180 has them, with any line ends; lines without a value are passed over.
 * @param chunks - the text in parts, cut anywhere
 * @param given - one character; absent: the comma, unless the first line shows another one
 * @throws CsvError for what would be read wrongly
 */
export function* csvRecords(chunks: Iterable<string>, given?: string): Generator<CsvRecord> {
  const source = new Source(chunks);
  const hint = source.separatorHint();
  const separator = given ?? hint ?? ",";
  let isFirst = given === undefined && hint === undefined;
  for (;;) {
    const record = source.next(separator);
    if (record === undefined) return;
    if (isBlank(record.fields)) continue;
    if (isFirst) refuseOtherSeparator(record);
    isFirst = false;
    yield record;
  }
}

/** Spreadsheets leave lines of separators behind the last row. */
const isBlank = (fields: CsvRecord["fields"]) => fields.every((field) => field === null);

const OTHERS = [
  [";", "';'"],
  ["\t", "'\\t'"],
  ["|", "'|'"],
] as const;

/** Spreadsheets separate by semicolons where the comma stands in numbers. */
function refuseOtherSeparator({ line, fields }: CsvRecord): void {
  const text = fields.map((field) => field ?? "").join(",");
  const isNumeric = !text.replace(/\d,(?=\d)/g, "").includes(",");
  for (const [other, written] of OTHERS) {
    const isLikely = fields.length === 1 || (isNumeric && other !== "|");
    if (!isLikely || !text.includes(other)) continue;
    const reason = `seems to be separated by ${written}, not by commas: add FIELDTERMINATOR ${written}, or ',' if it is right`;
    throw new CsvError(line, reason);
  }
}

interface Taken {
  readonly fields: (string | null)[];
  readonly end: number;
}

/** The text that is not read yet, and where in the file it begins. */
class Source {
  readonly #chunks: Iterator<string>;
  #text = "";
  #at = 0;
  #line = 1;
  #isWhole = false;

  constructor(chunks: Iterable<string>) {
    this.#chunks = chunks[Symbol.iterator]();
  }

  /** `sep=;` in the first line, which Excel reads and writes. */
  separatorHint(): string | undefined {
    while (!this.#isWhole && this.#text.length < 16) this.#more();
    const found = /^"?sep=([^"\r\n])"?(?:\r\n|\r|\n)/i.exec(this.#text);
    if (found === null) return undefined;
    this.#at = found[0].length;
    this.#line = 2;
    return found[1];
  }

  next(separator: string): CsvRecord | undefined {
    for (;;) {
      if (this.#isWhole && this.#at >= this.#text.length) return undefined;
      const taken = this.#take(separator);
      if (taken !== undefined) {
        const line = this.#line;
        this.#line += lineEnds(this.#text, this.#at, taken.end);
        this.#at = taken.end;
        return { line, fields: taken.fields };
      }
      const length = this.#text.length - this.#at;
      if (length > QUERY_LIMITS.csvRecordCharsMax) {
        const reason = `begins a record of more than ${QUERY_LIMITS.csvRecordCharsMax} characters: is a quote not closed?`;
        throw new CsvError(this.#line, reason);
      }
      // Twice as much each time: a long record is looked through a few times, not once for each part.
      this.#text = this.#text.slice(this.#at);
      this.#at = 0;
      do this.#more();
      while (!this.#isWhole && this.#text.length < 2 * length);
    }
  }

  #more(): void {
    try {
      const { value, done } = this.#chunks.next();
      if (done) this.#isWhole = true;
      else this.#text += value;
    } catch (error) {
      if (!(error instanceof UnreadableText)) throw error;
      const before = lineEnds(this.#text, this.#at, this.#text.length);
      throw new CsvError(this.#line + before + error.lines, error.message);
    }
  }

  /** The record that begins here; undefined if the text ends before it does. */
  #take(separator: string): Taken | undefined {
    const text = this.#text;
    const fields: (string | null)[] = [];
    let endsInBackslash = false;
    let at = this.#at;
    for (;;) {
      const open = afterBlanks(text, at, separator);
      let end: number;
      if (text[open] === '"') {
        const close = this.#closingQuote(open);
        if (close === undefined) return undefined;
        fields.push(text.slice(open + 1, close).replaceAll('""', '"'));
        endsInBackslash ||= text[close - 1] === "\\";
        end = afterBlanks(text, close + 1, separator);
      } else {
        end = at;
        while (end < text.length && !isEnd(text[end] as string, separator)) end += 1;
        const field = text.slice(at, end);
        // What looks like the end of a quoted field was meant as a quote in it.
        if (endsInBackslash && field.includes('"')) throw this.#strayQuote(end);
        const isAlone = fields.length === 0 && text[end] !== separator;
        fields.push((isAlone ? field.trim() && field : field) || null);
      }
      const next = text[end];
      // The second half of a line end may be in the next part.
      if (!this.#isWhole && end + 1 >= text.length) return undefined;
      if (next === undefined) return { fields, end };
      if (next === "\r" && text[end + 1] === "\n") return { fields, end: end + 2 };
      if (next === "\r" || next === "\n") return { fields, end: end + 1 };
      if (next !== separator) throw this.#strayQuote(end);
      at = end + 1;
    }
  }

  #closingQuote(open: number): number | undefined {
    const text = this.#text;
    for (let from = open + 1; ; ) {
      const quote = text.indexOf('"', from);
      if (quote < 0 && this.#isWhole) {
        throw new CsvError(this.#lineAt(open), "has a quote that is not closed");
      }
      if (quote < 0 || (quote + 1 >= text.length && !this.#isWhole)) return undefined;
      if (text[quote + 1] !== '"') return quote;
      from = quote + 2;
    }
  }

  #strayQuote(at: number): CsvError {
    const reason =
      'has text behind a closing quote: write a quote within quotes twice (""), not as \\"';
    return new CsvError(this.#lineAt(at), reason);
  }

  #lineAt(at: number): number {
    return this.#line + lineEnds(this.#text, this.#at, at);
  }
}

const isEnd = (char: string, separator: string) =>
  char === separator || char === "\n" || char === "\r";

/** Where something begins that is no blank, if a quote does. */
function afterBlanks(text: string, from: number, separator: string): number {
  let at = from;
  while ((text[at] === " " || text[at] === "\t") && text[at] !== separator) at += 1;
  return at;
}

export function lineEnds(text: string, from: number, to: number): number {
  let count = 0;
  for (let at = from; at < to; at += 1) {
    const code = text.charCodeAt(at);
    if (code === 10 || (code === 13 && text.charCodeAt(at + 1) !== 10)) count += 1;
  }
  return count;
}
