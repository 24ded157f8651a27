import { SearchSyntaxError } from "./query.ts";

export type TokenKind =
  | "and"
  | "or"
  | "not"
  | "+"
  | "-"
  | "("
  | ")"
  | ":"
  | "*"
  /** An operator followed by a space, which is searched as text. */
  | "bare"
  | "boost"
  | "quoted"
  | "term"
  | "fuzzy"
  | "prefix"
  | "wildcard"
  | "regexp"
  | "range start"
  | "to"
  | "range end"
  | "quoted bound"
  | "bound"
  | "end";

export interface Token {
  readonly kind: TokenKind;
  readonly text: string;
  readonly at: number;
}

type Rules = readonly (readonly [TokenKind | "space", RegExp])[];

const SPACE = String.raw`[ \t\n\r\u3000]`;
const FIRST = String.raw`(?:[^ \t\n\r\u3000+\-!():^[\]"{}~*?\\/]|\\[^])`;
const REST = `(?:${FIRST}|[+-])`;
const sticky = (source: string): RegExp => new RegExp(source, "y");

/** The longest match wins, and among those the first. */
const RULES: Rules = [
  ["space", sticky(SPACE)],
  ["and", /AND|&&/y],
  ["or", /OR|\|\|/y],
  ["not", /NOT|!/y],
  ["+", /\+/y],
  ["-", /-/y],
  ["bare", sticky(`[-+!]${SPACE}`)],
  ["(", /\(/y],
  [")", /\)/y],
  [":", /:/y],
  ["*", /\*/y],
  ["boost", /\^\d+(?:\.\d+)?/y],
  ["quoted", /"(?:[^"\\]|\\[\s\S])*"/y],
  ["term", sticky(`${FIRST}${REST}*`)],
  ["fuzzy", sticky(`~${REST}*`)],
  ["prefix", sticky(String.raw`${FIRST}${REST}*\*`)],
  ["wildcard", sticky(`(?:${FIRST}|[*?])(?:${REST}|[*?])*`)],
  ["regexp", /\/(?:\\\/|[^/])*\//y],
  ["range start", /[[{]/y],
];

const RANGE_RULES: Rules = [
  ["space", sticky(SPACE)],
  ["to", /TO/y],
  ["range end", /[\]}]/y],
  ["quoted bound", /"(?:\\"|[^"])+"/y],
  ["bound", /[^ \]}]+/y],
];

const PROBLEMS: Readonly<Record<string, string>> = {
  '"': "the phrase has no closing quotation mark",
  "/": "the regular expression has no closing /",
  "^": "^ must be followed by a number",
  "\\": "the backslash escapes nothing",
};

export function syntaxError(problem: string, at: number): SearchSyntaxError {
  return new SearchSyntaxError(`${problem} at character ${at + 1}`);
}

/** The tokens of Lucene's classic query syntax. The last one is `end`. */
export function lex(text: string): readonly Token[] {
  const tokens: Token[] = [];
  let rules = RULES;
  for (let at = 0; at < text.length;) {
    let kind: TokenKind | "space" | undefined;
    let end = at;
    for (const [candidate, pattern] of rules) {
      pattern.lastIndex = at;
      if (!pattern.test(text) || pattern.lastIndex <= end) continue;
      kind = candidate;
      end = pattern.lastIndex;
    }
    const character = text.charAt(at);
    if (kind === undefined) throw syntaxError(PROBLEMS[character] ?? `unexpected ${character}`, at);
    if (kind !== "space") tokens.push({ kind, text: text.slice(at, end), at });
    if (kind === "range start") rules = RANGE_RULES;
    if (kind === "range end") rules = RULES;
    at = end;
  }
  tokens.push({ kind: "end", text: "", at: text.length });
  return tokens;
}

/** Removes the backslashes, and decodes `\uXXXX`. */
export function removeEscapes(text: string, at: number): string {
  return text.replace(/\\(u[0-9a-fA-F]{4}|[\s\S]?)/g, (_, escaped: string) => {
    if (escaped === "") throw syntaxError("the backslash escapes nothing in the term", at);
    if (escaped === "u") throw syntaxError("\\u needs four hexadecimal digits in the term", at);
    return escaped.length === 1 ? escaped : String.fromCharCode(parseInt(escaped.slice(1), 16));
  });
}
