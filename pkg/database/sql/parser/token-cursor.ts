import { QuotingError, SqlError, syntaxError } from "../errors.ts";
import type { Name } from "./ast.ts";
import { type Token, tokenize } from "./lexer.ts";

/** PostgreSQL's reserved keywords, which must be quoted to be identifiers. */
export const RESERVED: ReadonlySet<string> = new Set(
  `all analyse analyze and any array as asc asymmetric both case cast check collate column constraint
   create current_catalog current_date current_role current_time current_timestamp current_user default
   deferrable desc distinct do else end except false fetch for foreign from grant group having in
   initially intersect into lateral leading limit localtime localtimestamp not null offset on only or
   order placing primary references returning select session_user some symmetric table then to trailing
   true union unique user using variadic when where window with
   cross full ilike inner is isnull join left like natural notnull outer right similar tablesample`
    .trim()
    .split(/\s+/),
);

/** Keywords that need `AS` to be a column label. */
const NO_BARE_LABEL = new Set(
  `array as char character create day except fetch filter for from grant group having hour intersect
   into isnull limit minute month notnull offset on order over overlaps precision returning second to
   union varying where window with within without year`
    .trim()
    .split(/\s+/),
);

/** Maximum nesting depth of expressions and selects. SQLite's own limit is 1,000. */
export const DEPTH_MAX = 200;

/** The token stream and the matching primitives that the parsers share. */
export class TokenCursor {
  readonly #tokens: readonly Token[];
  readonly #text: string;
  #at = 0;
  #depth = 0;

  /** The text, if it is a stored expression or query. */
  protected readonly storedSource: string | undefined;

  constructor(text: string, { isStored = false, tokensMax = Infinity } = {}) {
    this.storedSource = isStored ? text : undefined;
    this.#tokens = tokenize(text, tokensMax);
    this.#text = text;
  }

  /** The source text from `position` to the end of the last consumed token. */
  textFrom(position: number): string {
    return this.#text.slice(position - 1, this.#tokens[this.#at - 1]?.end);
  }

  get token(): Token {
    return this.#tokens[this.#at] as Token;
  }

  peek(ahead = 1): Token {
    return (this.#tokens[this.#at + ahead] ?? this.#tokens.at(-1)) as Token;
  }

  next(): Token {
    const { token } = this;
    if (token.kind !== "end") this.#at += 1;
    return token;
  }

  isEnd(): boolean {
    return this.token.kind === "end";
  }

  isWord(...words: readonly string[]): boolean {
    return words.every((word, ahead) => {
      const { kind, text } = this.peek(ahead);
      return kind === "word" && text === word;
    });
  }

  isSymbol(text: string, ahead = 0): boolean {
    const token = this.peek(ahead);
    return token.kind === "symbol" && token.text === text;
  }

  takeWord(...words: readonly string[]): boolean {
    if (!this.isWord(...words)) return false;
    this.#at += words.length;
    return true;
  }

  takeSymbol(text: string): boolean {
    if (!this.isSymbol(text)) return false;
    this.#at += 1;
    return true;
  }

  /** Consumes and returns the first of the keywords that matches. */
  takeOneOf(...words: readonly string[]): string | undefined {
    return words.find((word) => this.takeWord(word));
  }

  expectWord(...words: readonly string[]): void {
    if (!this.takeWord(...words)) throw this.unexpected();
  }

  expectSymbol(text: string): void {
    if (!this.takeSymbol(text)) throw this.unexpected();
  }

  unexpected(): SqlError {
    const { kind, raw, position } = this.token;
    if (kind === "end") return syntaxError("syntax error at end of input", position);
    return new QuotingError("syntax error", raw.slice(0, 100), position);
  }

  isName(): boolean {
    const { kind, text } = this.token;
    return kind === "quoted" || (kind === "word" && !RESERVED.has(text));
  }

  name(): Name {
    if (!this.isName()) throw this.unexpected();
    return nameOf(this.next());
  }

  /** Parses an identifier after a dot or `AS`, where reserved keywords are allowed. */
  label(): Name {
    const { kind } = this.token;
    if (kind !== "quoted" && kind !== "word") throw this.unexpected();
    return nameOf(this.next());
  }

  /** Parses an optional column label that has no `AS`. */
  bareLabel(): string | null {
    const { kind, text } = this.token;
    const isLabel = kind === "quoted" || (kind === "word" && !NO_BARE_LABEL.has(text));
    return isLabel && (kind === "quoted" || !RESERVED.has(text)) ? this.next().text : null;
  }

  path(): readonly Name[] {
    const path = [this.name()];
    while (this.isSymbol(".") && !this.isSymbol("*", 1)) {
      this.next();
      path.push(this.label());
    }
    return path;
  }

  /** Parses a non-empty, comma-separated list. */
  list<T>(item: () => T): readonly T[] {
    const items = [item()];
    while (this.takeSymbol(",")) items.push(item());
    return items;
  }

  inParentheses<T>(content: () => T): T {
    this.expectSymbol("(");
    const found = content();
    this.expectSymbol(")");
    return found;
  }

  /** @throws SqlError `54001` if the nesting exceeds `DEPTH_MAX` */
  nested<T>(content: () => T): T {
    this.#depth += 1;
    if (this.#depth > DEPTH_MAX) {
      const message = `the statement is nested deeper than ${DEPTH_MAX}`;
      throw new SqlError("54001", message, { position: this.token.position });
    }
    const found = content();
    this.#depth -= 1;
    return found;
  }
}

const nameOf = ({ kind, text, raw }: Token): Name => (kind === "word" ? { text, raw } : { text });
