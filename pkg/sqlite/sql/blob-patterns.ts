/**
 * In the SQLite of better-sqlite3, which the node uses, LIKE and GLOB never match a blob. Other builds
 * match its bytes as text. For their clients, an operand that may be a blob is converted to text. That
 * changes no other value's result, but no index serves it, so the declared types limit the rewriting.
 */

import { tableNames } from "./table-names.ts";
import { closingParenthesis, type Token, tokenize } from "./tokens.ts";

export interface DeclaredColumn {
  readonly name: string;
  readonly type: string | null;
}

/** `||` binds more tightly than any other binary operator, so an operand needs no parentheses. */
const TO_TEXT = "/*as text*/||''";
const BLOB_TYPE = /blob|binary|bytea/i;
/** An operator cannot follow these. */
const BEFORE_OPERAND =
  /^(select|distinct|all|where|and|or|not|on|case|when|then|else|by|having|set|returning|is|between|as|from|join|into|update|table|view|index|trigger|exists|column|add|rename|drop|to|of|references|limit|offset|escape|in|like|glob|replace|ignore|abort|fail|rollback|[^\w)?\u0080-\uffff])$/;
/** The functions that can return a blob argument as a blob. */
const KEEPS_BLOB =
  /^(coalesce|ifnull|nullif|iif|if|min|max|substr|substring|(un)?likely|likelihood)$/;

/** The tables and views whose columns `matchBlobsAsText` needs. Undefined if it would change nothing. */
export function tablesOfPatterns(sql: string): string[] | undefined {
  const tokens = /like|glob/i.test(sql) ? tokenize(sql) : [];
  if (!hasPattern(tokens)) return undefined;
  const tables = new Set(tableNames(tokens));
  const names = tokens.filter((token, at) => {
    if (!tables.has(token) || !isName(token) || tokens[at + 1]?.word === ".") return false;
    return tokens[at - 1]?.word !== "." || /^(main|temp)$/.test(tokens[at - 2]?.name ?? "");
  });
  // `Token.name` folds the case of more letters than SQLite does.
  return [...new Set(names.map(({ start, end }) => sql.slice(start, end)))];
}

export function hasPattern(tokens: readonly Token[]): boolean {
  return tokens.some(isPattern);
}

/** @param columns - those of `tablesOfPatterns` */
export function matchBlobsAsText(sql: string, columns: readonly DeclaredColumn[]): string {
  const tokens = tokenize(sql);
  const mayBeBlob = blobTest(tokens, columns);
  const ends = new Set<number>();
  for (const [at, token] of tokens.entries()) {
    const operands = isPattern(token) ? operandsOf(tokens, at) : [];
    // A parameter has no declared type, but beside a blob it may be one too.
    if (!operands.some(mayBeBlob)) continue;
    for (const last of operands) if (!isText(tokens, last)) ends.add((tokens[last] as Token).end);
  }
  return [...ends]
    .sort((a, b) => b - a)
    .reduce((text, end) => text.slice(0, end) + TO_TEXT + text.slice(end), sql);
}

/** The text of a statement, or the name of a result column, as it was before `matchBlobsAsText`. */
export function withoutConversions(text: string): string {
  return text.replaceAll(TO_TEXT, "");
}

function isPattern({ word }: Token): boolean {
  return word === "like" || word === "glob";
}

function isName({ word }: Token): boolean {
  return word === "" || (/^[a-z_\u0080-\uffff]/.test(word) && !BEFORE_OPERAND.test(word));
}

function isText(tokens: readonly Token[], last: number): boolean {
  const { isString, start } = tokens[last] as Token;
  return isString && !(tokens[last - 1]?.word === "x" && tokens[last - 1]?.end === start);
}

/** @returns a test of the operand that ends at a position */
function blobTest(
  tokens: readonly Token[],
  columns: readonly DeclaredColumn[],
): (last: number) => boolean {
  const isDefinition = /^(create|alter)$/.test(tokens[0]?.word ?? "");
  const namesOf = (some: readonly DeclaredColumn[]) => some.map(({ name }) => name.toLowerCase());
  const known = new Set(namesOf(columns));
  const blobs = new Set(namesOf(columns.filter(({ type }) => BLOB_TYPE.test(type ?? ""))));
  for (const [at, token] of tokens.entries()) {
    const [previous, next] = [tokens[at - 1], tokens[at + 1]];
    const isColumn = isDefinition && /^(\(|,|add|column)$/.test(previous?.word ?? "");
    if (isColumn && isName(token) && BLOB_TYPE.test(next?.word ?? "")) blobs.add(token.name);
    const isAlias = token.word === "as" && blobs.has(previous?.name ?? "");
    if (isAlias && next && tokens[at + 2]?.word !== ")") blobs.add(next.name);
  }
  const isBlob = ({ name, isString }: Token): boolean => !isString && blobs.has(name);
  return (end) => {
    const last = tokens[end - 1]?.word === "collate" ? end - 2 : end;
    const token = tokens[last];
    if (blobs.size === 0 || token === undefined || token.isString) return false;
    if (token.word !== ")" && token.word !== "end")
      // An unknown name is an alias. A definition is stored, so it changes only if it must.
      return isBlob(token) || (!isDefinition && isName(token) && !known.has(token.name));
    const first = openingOf(tokens, last);
    const callee = token.word === ")" ? tokens[first - 1] : undefined;
    if (callee && isName(callee) && !KEEPS_BLOB.test(callee.name) && !isCastToBlob(tokens, last))
      return false;
    const inner = tokens.slice(first, last);
    return !isDefinition || inner.some(isBlob);
  };
}

function isCastToBlob(tokens: readonly Token[], close: number): boolean {
  return tokens[close - 2]?.word === "as" && tokens[close - 1]?.word === "blob";
}

/** The position of the `(` or `CASE` that the token at `last` closes. */
function openingOf(tokens: readonly Token[], last: number): number {
  const [open, close] = tokens[last]?.word === ")" ? ["(", ")"] : ["case", "end"];
  let depth = 0;
  for (let at = last; at >= 0; at -= 1) {
    depth += Number(tokens[at]?.word === close) - Number(tokens[at]?.word === open);
    if (depth === 0) return at;
  }
  return 0;
}

/** The position of the last token of the value and of the pattern, for the operator or function at `at`. */
function operandsOf(tokens: readonly Token[], at: number): number[] {
  const left = tokens[at - 1]?.word === "not" ? at - 2 : at - 1;
  if (left >= 0 && !BEFORE_OPERAND.test(tokens[left]?.word ?? ""))
    return [left, ...patternAfter(tokens, at)];
  if (
    tokens[at + 1]?.word !== "(" ||
    /^(into|table|exists|references|\.)$/.test(tokens[at - 1]?.word ?? "")
  )
    return [];
  const ends: number[] = [];
  const close = closingParenthesis(tokens, at + 1);
  for (let next = at + 2; next <= close; next += 1) {
    if (tokens[next]?.word === "(") next = closingParenthesis(tokens, next);
    else if (tokens[next]?.word === "," || next === close) ends.push(next - 1);
  }
  return ends.slice(0, 2);
}

/** Empty if the pattern is the result of an operator, which is never a blob. */
function patternAfter(tokens: readonly Token[], operator: number): number[] {
  let last = operator + 1;
  const first = tokens[last];
  if (first === undefined || (first.word !== "(" && BEFORE_OPERAND.test(first.word))) return [];
  while (tokens[last + 1]?.word === ".") last += 2;
  const next = tokens[last + 1];
  // `?1` and `x'00'` are two tokens each.
  if (/^[?x]$/.test(first.word) && next?.start === first.end && /^\d*$/.test(next.word)) last += 1;
  else if (first.word === "(") last = closingParenthesis(tokens, last);
  else if (next?.word === "(") last = closingParenthesis(tokens, last + 1);
  const isOperand = /^[-+*/%|&<>]$/.test(tokens[last + 1]?.word ?? "");
  return isOperand || last >= tokens.length ? [] : [last];
}
