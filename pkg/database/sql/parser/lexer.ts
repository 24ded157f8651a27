import { StringBuilder } from "../../../base/string-builder.ts";
import { QuotingError, SqlError, syntaxError, unsupported } from "../errors.ts";
import { decodeByteEscapes, hasUnpairedSurrogate } from "../types/encodings.ts";

/**
 * A `word` is a keyword or an unquoted identifier, folded to lower case. `quoted` is a delimited
 * identifier, and `text` a string literal.
 */
export interface Token {
  readonly kind: "word" | "quoted" | "text" | "number" | "parameter" | "symbol" | "end";
  readonly text: string;
  /** A word in its original case. */
  readonly raw: string;
  /** Character position, from 1. */
  readonly position: number;
  /** The offset after its last character. */
  readonly end: number;
}

const SPACE = /(?:\s+|--[^\n\r]*)/y;
const WORD = /[\p{L}_][\p{L}\p{N}_$]*/uy;
const NUMBER = /(?:\d+(?:\.(?!\.)\d*)?|\.\d+)(?:[eE][+-]?\d+)?/y;
const PARAMETER = /\$(\d+)/y;
const DOLLARS = /\$(?:[\p{L}_][\p{L}\p{N}_]*)?\$/uy;
/** PostgreSQL's operators have at most 63 characters. The bound keeps a run of signs linear. */
const OPERATOR = /(?:(?!--|\/\*)[+\-*/<>=~!@#%^&|`?]){1,64}/y;
const PLAIN = /[^'"\\]+/y;
const BYTE_ESCAPES = /(?:x[0-9a-fA-F]{1,2}|[0-7]{1,3})(?:\\(?:x[0-9a-fA-F]{1,2}|[0-7]{1,3}))*/y;
const PUNCTUATION = /::|:=|\.\.|[()[\],;.:]/y;

/** @throws SqlError `42601` for a lexical error, and `54000` beyond `tokensMax` */
export function tokenize(text: string, tokensMax = Infinity): readonly Token[] {
  return new Lexer(text).read(tokensMax);
}

function tooManyTokens(tokensMax: number): SqlError {
  const message = `the query was not executed, because the node's memory allows it only ${tokensMax} tokens`;
  const hint = "split it, use COPY, or raise NORNICDB_MEMORY_BYTES and --max-old-space-size";
  return new SqlError("54000", message, { hint });
}

class Lexer {
  readonly #text: string;
  readonly #tokens: Token[] = [];
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  read(tokensMax: number): readonly Token[] {
    for (;;) {
      this.#skipSpace();
      if (this.#at >= this.#text.length) break;
      this.#next();
      if (this.#tokens.length > tokensMax) throw tooManyTokens(tokensMax);
    }
    this.#push("end", "", this.#at);
    return this.#tokens;
  }

  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    return pattern.exec(this.#text)?.[0];
  }

  #take(pattern: RegExp): string | undefined {
    const match = this.#match(pattern);
    if (match !== undefined) this.#at += match.length;
    return match;
  }

  #push(kind: Token["kind"], text: string, start: number, raw = text): void {
    this.#tokens.push({ kind, text, raw, position: start + 1, end: this.#at });
  }

  #skipSpace(): void {
    for (;;) {
      if (this.#text.startsWith("/*", this.#at)) this.#skipComment();
      else if (this.#take(SPACE) === undefined) return;
    }
  }

  /** Block comments can be nested, as in PostgreSQL. */
  #skipComment(): void {
    const start = this.#at;
    let depth = 0;
    do {
      if (this.#at >= this.#text.length) throw syntaxError("unterminated /* comment", start + 1);
      if (this.#text.startsWith("/*", this.#at)) depth += 1;
      else if (this.#text.startsWith("*/", this.#at)) depth -= 1;
      else {
        this.#at += 1;
        continue;
      }
      this.#at += 2;
    } while (depth > 0);
  }

  #next(): void {
    const start = this.#at;
    const character = this.#text[start] as string;
    if (character === "'") this.#push("text", this.#quoted("'", false), start);
    else if (character === '"') this.#push("quoted", this.#quoted('"', false), start);
    else if (!this.#word() && !this.#number()) this.#other();
  }

  #number(): boolean {
    const start = this.#at;
    const number = this.#take(NUMBER);
    if (number === undefined) return false;
    if (this.#match(WORD) !== undefined)
      throw new QuotingError("trailing junk after numeric literal", number, start + 1);
    this.#push("number", number, start);
    return true;
  }

  #other(): void {
    const start = this.#at;
    const parameter = this.#take(PARAMETER);
    const dollars = parameter === undefined ? this.#take(DOLLARS) : undefined;
    if (parameter !== undefined) this.#push("parameter", parameter.slice(1), start);
    else if (dollars !== undefined) this.#dollarQuoted(dollars, start);
    else {
      const symbol = this.#take(PUNCTUATION) ?? this.#operator();
      if (symbol === undefined)
        throw new QuotingError("syntax error", this.#text.charAt(start), start + 1);
      this.#push("symbol", symbol, start);
    }
  }

  #word(): boolean {
    const start = this.#at;
    const word = this.#take(WORD);
    if (word === undefined) return false;
    const prefix = this.#text[this.#at] === "'" ? word.toLowerCase() : "";
    if (prefix === "b" || prefix === "x") throw unsupported("Bit strings", start + 1);
    if (/^u$/i.test(word) && /^&['"]/.test(this.#text.slice(this.#at, this.#at + 2)))
      throw unsupported("U& literals", start + 1, "write the characters directly");
    // `N'…'` is a literal of the type `character`, whose trailing spaces are insignificant.
    if (prefix === "n") this.#push("word", "bpchar", start, word);
    if (prefix === "e" || prefix === "n")
      this.#push("text", this.#quoted("'", prefix === "e"), start);
    else this.#push("word", word.toLowerCase(), start, word);
    return true;
  }

  /**
   * Reads a quoted token. A doubled quote is a literal quote; string literals separated by a
   * newline are concatenated.
   */
  #quoted(quote: string, hasEscapes: boolean): string {
    const start = this.#at;
    const content = new StringBuilder();
    this.#at += 1;
    for (;;) {
      const character = this.#text[this.#at];
      if (character === undefined) {
        const what = quote === "'" ? "quoted string" : "quoted identifier";
        throw syntaxError(`unterminated ${what}`, start + 1);
      }
      this.#at += 1;
      if (character === quote && this.#text[this.#at] === quote) {
        content.add(quote);
        this.#at += 1;
      } else if (character === quote) {
        const more = quote === "'" ? this.#match(/\s*\n\s*(?=')/y) : undefined;
        if (more === undefined) return this.#checked(content.build(), quote, start);
        this.#at += more.length + 1;
      } else if (character === "\\" && hasEscapes) content.add(this.#escape());
      else content.add(character + (this.#take(PLAIN) ?? ""));
    }
  }

  #checked(content: string, quote: string, start: number): string {
    if (content.includes("\0"))
      throw syntaxError("a string cannot contain the NUL character", start + 1);
    if (hasUnpairedSurrogate(content))
      throw syntaxError("invalid Unicode surrogate pair", start + 1);
    if (quote === '"' && content === "")
      throw syntaxError("zero-length delimited identifier", start + 1);
    return content;
  }

  #escape(): string {
    const bytes = this.#take(BYTE_ESCAPES);
    if (bytes !== undefined) return decodeByteEscapes(`\\${bytes}`);
    const code = this.#take(/u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}/y);
    if (code === undefined) {
      const character = this.#text[this.#at] ?? "";
      if (character === "u" || character === "U")
        throw new SqlError("22025", "invalid Unicode escape", { position: this.#at });
      this.#at += 1;
      return ESCAPES[character] ?? character;
    }
    const point = Number.parseInt(code.slice(1), 16);
    if (point > 0x10ffff) throw syntaxError("invalid Unicode escape value", this.#at);
    return String.fromCodePoint(point);
  }

  #dollarQuoted(quote: string, start: number): void {
    const end = this.#text.indexOf(quote, this.#at);
    if (end < 0) throw syntaxError("unterminated dollar-quoted string", start + 1);
    const text = this.#text.slice(this.#at, end);
    this.#at = end + quote.length;
    this.#push("text", text, start);
  }

  /**
   * Follows PostgreSQL's lexer: an operator ends before a comment, and may end in `+` or `-` only
   * if it contains a non-standard operator character.
   */
  #operator(): string | undefined {
    const match = this.#match(OPERATOR);
    if (match === undefined) return undefined;
    const mayEndInSign = /[~!@#%^&|`?]/.test(match);
    const operator = mayEndInSign ? match : match.replace(/(?<=.)[+-]+$/, "");
    this.#at += operator.length;
    return operator;
  }
}

const ESCAPES: Readonly<Record<string, string>> = {
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
};

/** Removes the parentheses that enclose a whole expression, and the comments around it. */
export function withoutParentheses(text: string): string {
  const tokens = tokenize(text).slice(0, -1);
  let depth = 0;
  const depths = tokens.map(({ kind, text: sign }) => {
    if (kind === "symbol") depth += sign === "(" ? 1 : sign === ")" ? -1 : 0;
    return depth;
  });
  const encloses = (level: number) =>
    tokens.length > 2 * level + 2 &&
    depths.slice(level, -level - 1).every((one) => one > level) &&
    !/^(select|with|values)$/i.test(tokens[level + 1]?.raw ?? "");
  let pairs = 0;
  while (encloses(pairs)) pairs += 1;
  return text.slice((tokens[pairs]?.position ?? 1) - 1, tokens.at(-pairs - 1)?.end);
}
