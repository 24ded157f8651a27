import { SqlError, syntaxError, unsupported } from "../errors.ts";
import { ENCODINGS_HINT, encodingNamed } from "../types/encodings.ts";
import type { CopyOptions } from "./ast.ts";
import type { TokenCursor } from "./token-cursor.ts";

/** An option's argument: a string or word, a list of columns, `*`, or nothing. */
type Argument = string | readonly string[] | typeof ALL | undefined;
const ALL = Symbol("*");

const STRING_OPTIONS = ["format", "delimiter", "null", "quote", "escape", "encoding"];
const COLUMN_OPTIONS = ["force_quote", "force_not_null", "force_null"];
const NEWER_OPTIONS = ["default", "on_error", "reject_limit", "log_verbosity"];

/** Parses the options of COPY, in parentheses or in the older syntax without them. */
export function parseCopyOptions(cursor: TokenCursor, direction: "from" | "to"): CopyOptions {
  const options = new Map<string, Argument>();
  const add = (name: string, argument: Argument): void => {
    const { position } = cursor.token;
    if (options.has(name)) throw syntaxError("conflicting or redundant options", position);
    if (NEWER_OPTIONS.includes(name)) throw unsupported(`COPY … ${name.toUpperCase()}`, position);
    if (![...STRING_OPTIONS, ...COLUMN_OPTIONS, "header", "freeze"].includes(name))
      throw syntaxError(`option "${name}" not recognized`, position);
    if (STRING_OPTIONS.includes(name) && typeof argument !== "string")
      throw syntaxError(`${name} requires a parameter`, position);
    options.set(name, argument);
  };
  if (cursor.takeWord("using", "delimiters") || cursor.takeWord("delimiters"))
    add("delimiter", stringOf(cursor));
  cursor.takeWord("with");
  if (cursor.isSymbol("("))
    cursor.inParentheses(() => cursor.list(() => add(cursor.label().text, argumentOf(cursor))));
  else for (let one = olderOption(cursor); one; one = olderOption(cursor)) add(...one);
  return checked(options, direction);
}

function stringOf(cursor: TokenCursor): string {
  if (cursor.token.kind !== "text") throw cursor.unexpected();
  return cursor.next().text;
}

function argumentOf(cursor: TokenCursor): Argument {
  if (cursor.takeSymbol("*")) return ALL;
  const word = () => {
    if (cursor.token.kind === "symbol" || cursor.isEnd()) throw cursor.unexpected();
    return cursor.next().text;
  };
  if (cursor.isSymbol("(")) return cursor.inParentheses(() => cursor.list(word));
  cursor.takeWord("as");
  return cursor.token.kind === "symbol" ? undefined : word();
}

function olderOption(cursor: TokenCursor): readonly [string, Argument] | undefined {
  const format = cursor.takeOneOf("csv", "binary");
  if (format !== undefined) return ["format", format];
  const flag = cursor.takeOneOf("header", "freeze");
  if (flag !== undefined) return [flag, undefined];
  const forced = COLUMN_OPTIONS.find((name) => cursor.takeWord(...name.split("_")));
  if (forced !== undefined)
    return [forced, cursor.takeSymbol("*") ? ALL : cursor.list(() => cursor.name().text)];
  const name = cursor.takeOneOf("delimiter", "null", "quote", "escape", "encoding");
  if (name === undefined) return undefined;
  cursor.takeWord("as");
  return [name, stringOf(cursor)];
}

function flagOf(options: ReadonlyMap<string, Argument>, name: string): boolean {
  const value = options.get(name) ?? options.has(name);
  if (/^(true|on|1)$/i.test(String(value))) return true;
  if (/^(false|off|0)$/i.test(String(value))) return false;
  throw new SqlError("42601", `${name} requires a Boolean value`);
}

function columnsOf(options: ReadonlyMap<string, Argument>, name: string): readonly string[] {
  const value = options.get(name);
  if (!options.has(name) || typeof value === "object") return (value as readonly string[]) ?? [];
  throw new SqlError("22023", `argument to option "${name}" must be a list of column names`);
}

const notAvailable = (message: string): SqlError => new SqlError("0A000", `COPY ${message}`);
const invalid = (message: string): SqlError => new SqlError("22023", `COPY ${message}`);

function checked(options: ReadonlyMap<string, Argument>, direction: "from" | "to"): CopyOptions {
  const text = (name: string) => options.get(name) as string | undefined;
  const format = text("format") ?? "text";
  if (format === "binary")
    throw unsupported("COPY in the format binary", undefined, "use text or csv");
  if (format !== "text" && format !== "csv") throw invalid(`format "${format}" not recognized`);
  const encoding = text("encoding") ?? null;
  if (encoding !== null && encodingNamed(encoding) === undefined)
    throw unsupported(`The encoding ${encoding}`, undefined, ENCODINGS_HINT);
  // FREEZE is only validated: there is no tuple freezing.
  flagOf(options, "freeze");
  const isMatch = /^match$/i.test(String(options.get("header")));
  const quote = text("quote") ?? '"';
  const result: CopyOptions = {
    format,
    encoding,
    delimiter: text("delimiter") ?? (format === "csv" ? "," : "\t"),
    null: text("null") ?? (format === "csv" ? "" : "\\N"),
    quote,
    escape: text("escape") ?? quote,
    header: isMatch ? "match" : flagOf(options, "header"),
    forceQuote: options.get("force_quote") === ALL ? "all" : columnsOf(options, "force_quote"),
    forceNotNull: columnsOf(options, "force_not_null"),
    forceNull: columnsOf(options, "force_null"),
  };
  checkCharacters(result);
  for (const name of ["quote", "escape", ...COLUMN_OPTIONS].filter((one) => options.has(one))) {
    if (format !== "csv") throw notAvailable(`${name} available only in CSV mode`);
    const needed = name === "force_quote" ? "to" : "from";
    if (name.startsWith("force") && direction !== needed)
      throw notAvailable(`${name} only available using COPY ${needed.toUpperCase()}`);
  }
  if (isMatch && direction === "to")
    throw notAvailable("HEADER MATCH only available using COPY FROM");
  return result;
}

function checkCharacters(options: CopyOptions): void {
  const { format, delimiter, quote, null: nullString } = options;
  for (const name of ["delimiter", "quote", "escape"] as const)
    if (options[name].length !== 1)
      throw new SqlError("0A000", `COPY ${name} must be a single one-byte character`, {
        hint: options[name] === "\\t" ? "write a tab as E'\\t'" : undefined,
      });
  if (/[\r\n]/.test(delimiter)) throw invalid("delimiter cannot be newline or carriage return");
  if (/[\r\n]/.test(nullString))
    throw invalid("null representation cannot use newline or carriage return");
  if (format === "text" && /[\\.a-z\d]/.test(delimiter))
    throw invalid(`delimiter cannot be "${delimiter}"`);
  if (format === "csv" && delimiter === quote)
    throw invalid("delimiter and quote must be different");
  if (nullString.includes(delimiter))
    throw notAvailable("delimiter must not appear in the NULL specification");
  if (format === "csv" && nullString.includes(quote))
    throw notAvailable("quote character must not appear in the NULL specification");
}
