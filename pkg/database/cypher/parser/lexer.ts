import { StringBuilder } from "../../../base/string-builder.ts";
import { runtimeError, syntaxError } from "../errors.ts";

export type TokenKind =
  | "word" // identifier or keyword
  | "quoted" // `identifier`
  | "integer"
  | "float"
  | "bad-number" // a malformed numeric literal
  | "string"
  | "parameter"
  | "symbol"
  | "end";

export interface Token {
  readonly kind: TokenKind;
  /** The word or symbol as written, or a string's content without quotes. */
  readonly text: string;
  /** For a word token, `text` in upper case, for fast keyword comparison. */
  readonly upper: string;
  readonly start: number;
  readonly end: number;
}

const SPACE = /(?:[\s\u180e\u200b]+|\/\/[^\n\r]*|\/\*[\s\S]*?\*\/)+/y;
const WORD = /[\p{L}\p{Nl}_\p{Pc}][\p{L}\p{Nl}\p{Nd}\p{Mn}\p{Mc}\p{Pc}\p{Sc}_]*/uy;
const NUMBER =
  /0x[0-9a-f_]*|0o[0-7_]*|(?:\d[\d_]*)?\.\d[\d_]*(?:e[+-]?\d+)?|\d[\d_]*(?:e[+-]?\d+)?/iy;
const SYMBOL = /<=|>=|<>|=~|\+=|\.\.|::|\|\||[-()[\]{}<>=+*/%^.,:;|&!?$]/y;
const PARAMETER = /\$(?:`((?:[^`]|``)*)`|([\p{L}\p{Nd}_\p{Pc}]+))/uy;
const QUOTED = /`((?:[^`]|``)*)`/y;
const NUMBER_TAIL = /[\p{L}\p{Nd}_]+/uy;

function matchAt(pattern: RegExp, text: string, at: number): RegExpExecArray | null {
  pattern.lastIndex = at;
  return pattern.exec(text);
}

/**
 * Splits a query into tokens, terminated by an `end` token.
 * @throws CypherError `SyntaxError` at a character that cannot start a token, and `MemoryLimit`
 * beyond `tokensMax`
 */
export function tokenize(text: string, tokensMax = Infinity): Token[] {
  const tokens: Token[] = [];
  let at = 0;
  for (;;) {
    at += matchAt(SPACE, text, at)?.[0].length ?? 0;
    if (at >= text.length) break;
    const token = readToken(text, at);
    if (tokens.push(token) > tokensMax) throw tooManyTokens(tokensMax);
    at = token.end;
  }
  tokens.push({ kind: "end", text: "", upper: "", start: text.length, end: text.length });
  return tokens;
}

function tooManyTokens(tokensMax: number): Error {
  const message = `The query was not executed, because the node's memory allows it only ${tokensMax} tokens: pass the data as parameters, or raise NORNICDB_MEMORY_BYTES and --max-old-space-size`;
  return runtimeError("ArgumentError", "MemoryLimit", message);
}

function readToken(text: string, at: number): Token {
  const character = text.charAt(at);
  if (character === "'" || character === '"') return readString(text, at);
  const make = (kind: TokenKind, length: number, value: string): Token => ({
    kind,
    text: value,
    upper: kind === "word" ? value.toUpperCase() : value,
    start: at,
    end: at + length,
  });
  const word = matchAt(WORD, text, at);
  if (word !== null) return make("word", word[0].length, word[0]);
  const number = matchAt(NUMBER, text, at);
  if (number !== null && number[0].length > 0) return readNumber(text, number[0], make);
  const quoted = matchAt(QUOTED, text, at);
  if (quoted !== null) {
    return make("quoted", quoted[0].length, (quoted[1] ?? "").replaceAll("``", "`"));
  }
  const parameter = matchAt(PARAMETER, text, at);
  if (parameter !== null) {
    const name = parameter[2] ?? (parameter[1] ?? "").replaceAll("``", "`");
    return make("parameter", parameter[0].length, name);
  }
  const symbol = matchAt(SYMBOL, text, at);
  if (symbol !== null) return make("symbol", symbol[0].length, symbol[0]);
  throw unknownCharacter(text, at);
}

function unknownCharacter(text: string, at: number): Error {
  const character = String.fromCodePoint(text.codePointAt(at) ?? 0);
  if (character === "`") {
    return syntaxError("UnexpectedSyntax", "The name in backticks has no closing backtick", at);
  }
  if (text.startsWith("/*", at)) {
    return syntaxError("UnexpectedSyntax", "The comment is not closed with */", at);
  }
  if (character.charCodeAt(0) < 128) {
    return syntaxError("UnexpectedSyntax", `Invalid input '${character}'`, at);
  }
  const code = (character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0");
  const hint = /\p{Pd}/u.test(character) ? "; a minus is written -" : "";
  return syntaxError(
    "InvalidUnicodeCharacter",
    `Invalid input '${character}' (U+${code})${hint}`,
    at,
  );
}

type Make = (kind: TokenKind, length: number, value: string) => Token;

function readNumber(text: string, digits: string, make: Make): Token {
  const start = make("symbol", 0, "").start;
  const tail = matchAt(NUMBER_TAIL, text, start + digits.length);
  const empty = /^0[xo]_*$/i.test(digits);
  if (tail !== null || empty) {
    const whole = digits + (tail?.[0] ?? "");
    return make("bad-number", whole.length, whole);
  }
  const isInteger = /^0[xo]/i.test(digits) || !/[.e]/i.test(digits);
  return make(isInteger ? "integer" : "float", digits.length, digits.replaceAll("_", ""));
}

const ESCAPES: Readonly<Record<string, string>> = {
  "\\": "\\",
  "'": "'",
  '"': '"',
  "`": "`",
  "/": "/",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
};

function readString(text: string, start: number): Token {
  const quote = text.charAt(start);
  const parts = new StringBuilder();
  let at = start + 1;
  let plainFrom = at;
  for (;;) {
    const character = text.charAt(at);
    if (character === "") {
      throw syntaxError("UnexpectedSyntax", `The string has no closing ${quote}`, start);
    }
    if (character === quote) break;
    if (character !== "\\") {
      at += 1;
      continue;
    }
    const escaped = readEscape(text, at);
    parts.add(text.slice(plainFrom, at) + escaped.value);
    at += escaped.length;
    plainFrom = at;
  }
  const value = parts.build() + text.slice(plainFrom, at);
  return { kind: "string", text: value, upper: value, start, end: at + 1 };
}

function readEscape(text: string, at: number): { value: string; length: number } {
  const letter = text.charAt(at + 1);
  const plain = ESCAPES[letter];
  if (plain !== undefined) return { value: plain, length: 2 };
  if (letter === "u" || letter === "U") {
    const digits = letter === "u" ? 4 : 8;
    const hex = text.slice(at + 2, at + 2 + digits);
    const code = new RegExp(`^[0-9a-f]{${digits}}$`, "i").test(hex) ? Number.parseInt(hex, 16) : -1;
    if (code < 0 || code > 0x10ffff) {
      const expected = `\\${letter} takes ${digits} hexadecimal digits of a Unicode character`;
      throw syntaxError("InvalidUnicodeLiteral", expected, at);
    }
    return { value: String.fromCodePoint(code), length: 2 + digits };
  }
  // As in Neo4j, any other backslash stands for itself, so that '\d+' is a regular expression.
  return { value: "\\", length: 1 };
}
