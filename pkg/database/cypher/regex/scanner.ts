import { codePointSet, type Folding, invalid } from "./syntax.ts";

const QUOTATION_OR_ESCAPE = /\\Q(.*?)(?:\\E|$)|\\./gs;
const WHITESPACE = " \t\n\v\f\r";
const LINE_TERMINATORS = "\n\r\u0085\u2028\u2029";

/** Reads a pattern by code point. Under `(?x)` it skips whitespace and comments. */
export class Scanner {
  /** The letters of the inline flags in effect. */
  flags: ReadonlySet<string> = new Set();
  readonly #characters: readonly string[];
  #at = 0;

  constructor(pattern: string) {
    this.#characters = [...pattern.replace(QUOTATION_OR_ESCAPE, expandQuotation)];
  }

  get folding(): Folding {
    if (!this.flags.has("i")) return "none";
    return this.flags.has("u") ? "unicode" : "ascii";
  }

  /** Returns the next significant character, or the empty string at the end. */
  peek(): string {
    if (this.flags.has("x")) this.#skipIgnored();
    return this.peekRaw();
  }

  peekRaw(offset = 0): string {
    return this.#characters[this.#at + offset] ?? "";
  }

  next(): string {
    this.peek();
    return this.nextRaw();
  }

  nextRaw(): string {
    const character = this.peekRaw();
    if (character !== "") this.#at += 1;
    return character;
  }

  accept(character: string): boolean {
    if (this.peek() !== character) return false;
    this.#at += 1;
    return true;
  }

  /** Consumes up to `lengthMax` characters that match `allowed`. */
  takeWhile(allowed: RegExp, lengthMax = Number.POSITIVE_INFINITY): string {
    let taken = "";
    while (taken.length < lengthMax && allowed.test(this.peek())) taken += this.nextRaw();
    return taken;
  }

  expect(character: string, construct: string): void {
    if (!this.accept(character)) throw invalid(`${construct} lacks its closing ${character}`);
  }

  #skipIgnored(): void {
    const terminators = this.flags.has("d") ? "\n" : LINE_TERMINATORS;
    for (let next = this.peekRaw(); next !== ""; next = this.peekRaw()) {
      if (WHITESPACE.includes(next)) this.#at += 1;
      else if (next !== "#") return;
      else while (this.peekRaw() !== "" && !terminators.includes(this.peekRaw())) this.#at += 1;
    }
  }
}

/** Rewrites `\Q…\E` as hexadecimal escapes, which are literal in every context. */
function expandQuotation(match: string, quoted: string | undefined): string {
  if (quoted === undefined) return match;
  return [...quoted]
    .map((character) => codePointSet(character.codePointAt(0) as number).replace("u", "x"))
    .join("");
}
