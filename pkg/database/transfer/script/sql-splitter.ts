import { StringBuilder } from "../../../base/string-builder.ts";

/** The opening and closing delimiters of strings, quoted identifiers and comments. */
const ENDS: readonly (readonly [begin: RegExp, end: RegExp])[] = [
  [/^'/, /'/g],
  // In an escape string a backslash escapes the quote.
  [/^[eE]'/, /\\.|'/g],
  [/^"/, /"/g],
  [/^\/\*/, /\*\//g],
];

const BEGINS = /(?<![\w$])[eE]'|['"`;]|\/\*|--[^\r]*|(?<![\w$])\$(?:[\p{L}_][\p{L}\p{N}_]*)?\$/gu;

/**
 * Splits lines into SQL statements at semicolons outside strings, quoted identifiers and comments.
 */
export class SqlStatementSplitter {
  #text = new StringBuilder();
  /** Whether the text has more than blanks and line comments. Testing the text would be quadratic. */
  #hasCode = false;
  #begin = 1;
  #line = 0;
  /** The closing delimiter of the open string, identifier or comment. */
  #end: RegExp | undefined;

  /** True while a statement is incomplete. */
  get isOpen(): boolean {
    return this.#hasCode;
  }

  /** @returns the statements that this line completes, without semicolons */
  push(line: string): readonly SqlStatement[] {
    this.#line += 1;
    if (!this.isOpen) this.clear();
    const statements: SqlStatement[] = [];
    let from = 0;
    for (let at = 0; at < line.length;) {
      const tokens = this.#end ?? BEGINS;
      tokens.lastIndex = at;
      const found = tokens.exec(line);
      if (found === null) break;
      const [token] = found;
      at = tokens.lastIndex;
      if (this.#end !== undefined) {
        if (!token.startsWith("\\")) this.#end = undefined;
      } else if (token === ";") {
        this.#append(line.slice(from, at - 1));
        from = at;
        statements.push(...this.end());
      } else this.#end = endOf(token);
    }
    this.#append(`${line.slice(from)}\n`);
    return statements;
  }

  /** Counts a line that the caller has consumed. @returns its number */
  skipLine(): number {
    this.#line += 1;
    return this.#line;
  }

  /** Flushes the pending statement, which needs no semicolon at the end of the input. */
  end(): readonly SqlStatement[] {
    const statements = this.#hasCode
      ? [{ text: this.#text.build().trimEnd(), line: this.#begin }]
      : [];
    this.clear();
    return statements;
  }

  /** Discards the incomplete statement. */
  clear(): void {
    this.#text = new StringBuilder();
    this.#hasCode = false;
    this.#end = undefined;
    this.#begin = Math.max(1, this.#line);
  }

  #append(part: string): void {
    this.#text.add(part);
    this.#hasCode ||= /\S/.test(part.replace(/--[^\r\n]*/g, ""));
  }
}

export interface SqlStatement {
  readonly text: string;
  /** The 1-based input line on which the statement begins. */
  readonly line: number;
}

function endOf(token: string): RegExp | undefined {
  if (token.startsWith("$")) return new RegExp(token.replaceAll("$", "\\$"), "gu");
  const end = ENDS.find(([begin]) => begin.test(token))?.[1];
  return end && new RegExp(end);
}
