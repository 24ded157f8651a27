/** A lexer with SQLite's rules for quotes and comments. better-sqlite3 exposes no authorizer. */

import { type BulkData, bulkDataAfter } from "./literal-lists.ts";

export interface Token {
  /** An unquoted word in lower case, or a punctuation character. Empty for a quoted token. */
  readonly word: string;
  /** The token as an identifier, in lower case. SQLite accepts a string for most identifiers. */
  readonly name: string;
  readonly isString: boolean;
  readonly start: number;
  readonly end: number;
}

/** The number of a parameter ends at its last digit, so `?1FROM` has a keyword. */
const WORD = /(?<=\?)\d+|[:@#]?[\w$\u0080-\uffff]+/y;
const CLOSING: Readonly<Record<string, string>> = { "'": "'", '"': '"', "`": "`", "[": "]" };
/** A shorter text is not searched for bulk data. */
const BULK_CHARS_MIN = 4_096;

/** Returns the tokens of a text, except those of its bulk data. */
export function tokenize(sql: string): Token[] {
  return [...scanTokens(sql)];
}

/** Like `tokenize`, one token at a time. */
export function* scanTokens(
  sql: string,
  onOmitted?: (data: BulkData) => void,
): Generator<Token, void> {
  let bulk: BulkData | undefined;
  for (let at = skipSpace(sql, 0); at < sql.length; at = skipSpace(sql, at)) {
    const token = tokenAt(sql, at);
    yield token;
    at = token.end;
    if (token.word !== "," || sql.length < BULK_CHARS_MIN) continue;
    bulk ??= bulkDataAfter(sql, at);
    if (at !== bulk?.start) continue;
    onOmitted?.(bulk);
    at = bulk.end;
    bulk = undefined;
  }
}

function after(sql: string, text: string, from: number): number {
  const at = sql.indexOf(text, from);
  return at < 0 ? sql.length : at + text.length;
}

function skipSpace(sql: string, from: number): number {
  let at = from;
  while (at < sql.length) {
    if (" \t\n\v\f\r\ufeff".includes(sql[at] as string)) at += 1;
    else if (sql.startsWith("--", at)) at = after(sql, "\n", at);
    else if (sql.startsWith("/*", at)) at = after(sql, "*/", at + 2);
    else break;
  }
  return at;
}

function tokenAt(sql: string, start: number): Token {
  const quote = CLOSING[sql[start] as string];
  if (quote === undefined) {
    WORD.lastIndex = start;
    const end = WORD.test(sql) ? WORD.lastIndex : start + 1;
    const word = sql.slice(start, end).toLowerCase();
    return { word, name: word, isString: false, start, end };
  }
  let end = after(sql, quote, start + 1);
  while (quote !== "]" && sql[end] === quote) end = after(sql, quote, end + 1);
  const inner = sql.slice(start + 1, end - 1);
  // `replaceAll` would build a rope, with two nodes for each quote.
  const name = inner.includes(quote) ? inner.split(quote + quote).join(quote) : inner;
  return { word: "", name: name.toLowerCase(), isString: quote === "'", start, end };
}

/** Splits at semicolons, except in the body of a trigger. Empty statements are dropped. */
export function splitStatements(tokens: Iterable<Token>): Token[][] {
  return [...scanStatements(tokens)];
}

/** Like `splitStatements`, one statement at a time. */
export function* scanStatements(tokens: Iterable<Token>): Generator<Token[], void> {
  let current: Token[] = [];
  for (const token of tokens) {
    if (token.word !== ";" || isInTrigger(current)) current.push(token);
    else if (current.length > 0) {
      yield current;
      current = [];
    }
  }
  if (current.length > 0) yield current;
}

function isInTrigger(tokens: readonly Token[]): boolean {
  if (tokens[0]?.word !== "create") return false;
  if (!/^create (temp |temporary )?trigger /.test(leadingWords(tokens))) return false;
  return tokens.at(-1)?.word !== "end" || tokens.at(-2)?.word !== ";";
}

export function leadingWords(tokens: readonly Token[]): string {
  const words = tokens.slice(0, 4).map(({ word }) => word);
  return words.join(" ");
}

export function textOf(sql: string, tokens: readonly Token[]): string {
  return sql.slice(tokens[0]?.start ?? 0, tokens.at(-1)?.end ?? 0);
}

/** The position of the parenthesis that closes the one at `open`. */
export function closingParenthesis(tokens: readonly Token[], open: number): number {
  let depth = 0;
  for (let at = open; at < tokens.length; at += 1) {
    if (tokens[at]?.word === "(") depth += 1;
    if (tokens[at]?.word === ")") depth -= 1;
    if (depth === 0) return at;
  }
  return tokens.length;
}

export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}
