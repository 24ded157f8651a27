import { CypherError, syntaxError, UnexpectedInput } from "../errors.ts";
import { type Token, tokenize } from "./lexer.ts";

/** The token stream of a query and the parser's position in it. */
export class Cursor {
  readonly source: string;
  readonly #tokens: readonly Token[];
  #position = 0;
  readonly #failed = new Set<string>();

  constructor(source: string, tokensMax?: number) {
    this.source = source;
    this.#tokens = tokenize(source, tokensMax);
  }

  protected get token(): Token {
    return this.#tokens[this.#position] as Token;
  }

  protected get position(): number {
    return this.#position;
  }

  protected ahead(count: number): Token {
    return (this.#tokens[this.#position + count] ?? this.#tokens.at(-1)) as Token;
  }

  protected next(): Token {
    const token = this.token;
    if (token.kind !== "end") this.#position += 1;
    return token;
  }

  /** The end offset of the last consumed token. */
  protected get lastEnd(): number {
    return this.#tokens[this.#position - 1]?.end ?? 0;
  }

  protected isWord(word: string, ahead = 0): boolean {
    const token = ahead === 0 ? this.token : this.ahead(ahead);
    return token.kind === "word" && token.upper === word;
  }

  protected isSymbol(symbol: string, ahead = 0): boolean {
    const token = ahead === 0 ? this.token : this.ahead(ahead);
    return token.kind === "symbol" && token.text === symbol;
  }

  /**
   * Consumes a sequence of keywords and returns true. If any keyword differs, consumes nothing and
   * returns false.
   */
  protected acceptWords(...words: readonly string[]): boolean {
    for (let at = 0; at < words.length; at += 1) {
      if (!this.isWord(words[at] as string, at)) return false;
    }
    this.#position += words.length;
    return true;
  }

  protected acceptSymbol(symbol: string): boolean {
    if (!this.isSymbol(symbol)) return false;
    this.#position += 1;
    return true;
  }

  protected expectWord(word: string): void {
    if (!this.acceptWords(word)) throw this.unexpected(word);
  }

  protected expectSymbol(symbol: string): void {
    if (!this.acceptSymbol(symbol)) throw this.unexpected(`'${symbol}'`);
  }

  /** Consumes an identifier. Keywords are not reserved. */
  protected name(what: string): string {
    const { kind, text } = this.token;
    if (kind !== "word" && kind !== "quoted") throw this.unexpected(what);
    this.#position += 1;
    return text;
  }

  protected isName(ahead = 0): boolean {
    const { kind } = this.ahead(ahead);
    return kind === "word" || kind === "quoted";
  }

  protected unexpected(expected: string): CypherError {
    const { kind, text, start, end } = this.token;
    if (kind === "bad-number" && expected === "an expression") {
      return syntaxError("InvalidNumberLiteral", `${text} is not a valid number`, start);
    }
    const found =
      kind === "end"
        ? "Invalid input at the end of the query"
        : `Invalid input '${this.source.slice(start, end)}'`;
    return new UnexpectedInput(found, expected, start);
  }

  /**
   * Tries a grammar production and returns its result; on failure, backtracks and returns
   * undefined. Failures are memoized by position; otherwise nested brackets would take exponential
   * time.
   */
  protected attempt<T>(what: string, read: () => T | undefined): T | undefined {
    const start = this.#position;
    const memoKey = `${what} ${start}`;
    if (this.#failed.has(memoKey)) return undefined;
    try {
      const result = read();
      if (result !== undefined) return result;
    } catch (error) {
      if (!(error instanceof CypherError) || error.detail === "UnsupportedSyntax") throw error;
    }
    this.#position = start;
    this.#failed.add(memoKey);
    return undefined;
  }

  /** The lookahead distance to the matching closing bracket, or undefined if there is none. */
  protected closingBracket(): number | undefined {
    let depth = 0;
    for (let at = 0; ; at += 1) {
      const { kind, text } = this.ahead(at);
      if (kind === "end") return undefined;
      if (kind !== "symbol") continue;
      if (text === "(" || text === "[" || text === "{") depth += 1;
      else if (text === ")" || text === "]" || text === "}") {
        depth -= 1;
        if (depth === 0) return at;
      }
    }
  }
}
