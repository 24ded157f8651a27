/** SQLite leaves the function behind the REGEXP operator to the application. */

import { SqliteError } from "../errors.ts";
import { StatementCache } from "../sql/statement-cache.ts";

/** The first format level at which a write can use it. */
export const REGEXP_LEVEL = 10;

const LEADING_FLAGS = /^\(\?([ims]+)\)/;
/** An escape, a bracket, or the start of a named group or of one with flags. */
const SPECIAL = /\\.|[[\]]|\(\?(?![:=!]|<[=!])/gs;

const compiled = new StatementCache<RegExp>();

export function regexp(pattern: unknown, value: unknown): bigint | null {
  if (pattern === null || value === null) return null;
  const source = toText(pattern);
  const expression = compiled.get(source) ?? compiled.add(source, compile(source));
  return expression.test(toText(value)) ? 1n : 0n;
}

function toText(value: unknown): string {
  return typeof value === "number" && Number.isInteger(value) ? value.toFixed(1) : String(value);
}

/** Unicode mode rejects the syntax of other dialects, such as `\A`, instead of misreading it. */
function compile(pattern: string): RegExp {
  const [prefix, flags = ""] = LEADING_FLAGS.exec(pattern) ?? [""];
  const refusal = (problem: string): SqliteError =>
    new SqliteError("SQLITE_ERROR", `the REGEXP pattern ${pattern} ${problem}`);
  let isInClass = false;
  const source = pattern.slice(prefix.length).replace(SPECIAL, (token) => {
    if (token === "[" || token === "]") isInClass = token === "[";
    if (/^\\p/i.test(token) || (token === "(?" && !isInClass))
      throw refusal("depends on the Node.js version: remove \\p, group names and inner flags");
    const isPunctuation = /^\\[ -/:-@[-`{-~]/.test(token);
    return isPunctuation ? `\\x${token.charCodeAt(1).toString(16)}` : token;
  });
  try {
    // As in SQLite's own extension, a dot matches a newline too.
    return new RegExp(source, `${flags.replace("s", "")}su`);
  } catch {
    throw refusal("is not a valid JavaScript regular expression");
  }
}
