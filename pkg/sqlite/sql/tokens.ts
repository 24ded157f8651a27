/** A lexer with SQLite's rules for quotes and comments. better-sqlite3 exposes no authorizer. */

export interface Token {
  /** An unquoted word in lower case, or a punctuation character. Empty for a quoted token. */
  readonly word: string;
  /** The token as an identifier, in lower case. SQLite accepts a string for most identifiers. */
  readonly name: string;
  readonly isString: boolean;
  readonly start: number;
  readonly end: number;
}

const WORD = /[:@#]?[\w$\u0080-\uffff]+/y;
const CLOSING: Readonly<Record<string, string>> = { "'": "'", '"': '"', "`": "`", "[": "]" };

export function tokenize(sql: string): Token[] {
  const tokens: Token[] = [];
  for (let start = skipSpace(sql, 0); start < sql.length; ) {
    const token = tokenAt(sql, start);
    tokens.push(token);
    start = skipSpace(sql, token.end);
  }
  return tokens;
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
  const name = sql.slice(start + 1, end - 1).replaceAll(quote + quote, quote);
  return { word: "", name: name.toLowerCase(), isString: quote === "'", start, end };
}

/** Splits at semicolons, except in the body of a trigger. Empty statements are dropped. */
export function splitStatements(tokens: readonly Token[]): Token[][] {
  const statements: Token[][] = [[]];
  for (const token of tokens) {
    const current = statements.at(-1) as Token[];
    if (token.word !== ";" || isInTrigger(current)) current.push(token);
    else statements.push([]);
  }
  return statements.filter((statement) => statement.length > 0);
}

function isInTrigger(tokens: readonly Token[]): boolean {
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
