import type { SqlParam, SqlParams } from "../values.ts";
import { scanTokens } from "./tokens.ts";

const PARAMETER = /\?\d*|[:@#$][\w$\u0080-\uffff]+/y;
/** A character that would form one token with an adjacent literal. */
const JOINING = /[\w$'\u0080-\uffff]/;
/** Shells and editors change control characters other than tabs and line feeds. */
const CONTROL = /[^\P{Cc}\t\n]/gu;
/** SQLite limits the depth of an expression to 1,000. */
const CONCATENATIONS_MAX = 200;

/** Returns one statement with literals in place of its parameters, and a final semicolon. */
export function inlineParameters(sql: string, params: SqlParams): string {
  let text = "";
  let copied: number | undefined;
  let end = 0;
  let position = 0;
  for (const token of scanTokens(sql)) {
    if (token.word === ";") continue;
    copied ??= token.start;
    end = token.end;
    PARAMETER.lastIndex = token.start;
    const [parameter] = PARAMETER.exec(sql) ?? [];
    if (parameter === undefined) continue;
    const value: SqlParam = Object(params)[parameter === "?" ? position++ : parameter.slice(1)];
    const space = (at: number): string => (JOINING.test(sql[at] ?? "") ? " " : "");
    text += sql.slice(copied, token.start) + space(token.start - 1) + literalOf(value);
    copied = token.start + parameter.length;
    text += space(copied);
  }
  return `${text}${sql.slice(copied, end)};`;
}

/** An expression with the value and the storage class that better-sqlite3 binds. */
function literalOf(value: SqlParam): string {
  if (value === null || value === undefined || Number.isNaN(value)) return "NULL";
  if (typeof value === "string") return stringLiteral(value);
  if (typeof value === "object") return `X'${Buffer.from(value).toString("hex")}'`;
  // A sign directly after a minus would begin a comment.
  if (value < 0 || Object.is(value, -0)) return `(-${literalOf(-value)})`;
  if (value === Number.POSITIVE_INFINITY) return "9e999";
  return typeof value === "number" && /^\d+$/.test(String(value)) ? `${value}.0` : String(value);
}

function stringLiteral(value: string): string {
  const quoted = `'${value.replaceAll("'", "''")}'`;
  const controls = value.match(CONTROL)?.length ?? 0;
  if (controls === 0) return quoted;
  if (controls > CONCATENATIONS_MAX) return `('' || ${literalOf(Buffer.from(value))})`;
  return `(${quoted.replace(CONTROL, (one) => `' || char(${one.charCodeAt(0)}) || '`)})`;
}
