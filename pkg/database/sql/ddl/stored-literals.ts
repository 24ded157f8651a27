/**
 * Defaults, checks and views are stored as text, and their literals are read with the default
 * settings. A literal that means something else in the defining session, such as `'2024-01-01'` for
 * a `timestamptz` in Berlin, is therefore rewritten before it is stored.
 */
import { withDefaultStyle } from "../compile/literals.ts";
import { quoteText } from "../compile/typed.ts";
import { SqlError, unsupported } from "../errors.ts";
import type { DdlCommand } from "../parser/ast.ts";
import { tokenize } from "../parser/lexer.ts";
import { isRelative } from "../temporal/keywords.ts";
import { fromText, type TextContext, toText } from "../types/text.ts";
import type { SqlType } from "../types/types.ts";

/** By expression and position: the text that has each literal's value under the default settings. */
type Spellings = Map<string, Map<number, string>>;

/** Executes DDL, and executes it again with rewritten literals if any depends on the settings. */
export function withPortableLiterals<T>(
  command: DdlCommand,
  context: TextContext,
  execute: (command: DdlCommand, context: TextContext) => T,
): T {
  const own = new Set<string>();
  mapStrings(command, (text) => {
    own.add(text);
    return text;
  });
  const spellings: Spellings = new Map();
  let isPortable = true;
  const observe: TextContext["observeStoredLiteral"] = ({ source, position }, text, type) => {
    if (!own.has(source)) return false;
    const spelling = portableSpelling(text, type, context);
    const known = spellings.get(source) ?? new Map<number, string>();
    if ((known.get(position) ?? spelling) !== spelling)
      throw unsupported(
        `Storing '${text}' as several types in one statement, under this TimeZone or DateStyle`,
        undefined,
        "cast each literal to its type",
      );
    spellings.set(source, known.set(position, spelling));
    isPortable &&= spelling === text;
    return true;
  };
  const result = execute(
    command,
    Object.create(context, { observeStoredLiteral: { value: observe } }),
  );
  if (isPortable) return result;
  return execute(
    mapStrings(command, (text) => respelled(text, spellings.get(text))),
    context,
  );
}

function portableSpelling(text: string, type: SqlType, context: TextContext): string {
  if (!/^(date|time|interval)/.test(type)) return text;
  // PostgreSQL would keep the time of the definition, which is rarely what its author means.
  if (isRelative(text))
    throw unsupported(`Storing the literal '${text}'`, undefined, "use now() or current_date");
  const value = fromText(text, type, context);
  const standard = withDefaultStyle(context);
  try {
    if (fromText(text, type, standard) === value) return text;
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
  }
  return toText(value, type, standard);
}

function respelled(source: string, spellings: ReadonlyMap<number, string> | undefined): string {
  if (spellings === undefined) return source;
  const tokens = tokenize(source);
  return tokens.reduceRight((text, token, at) => {
    const spelling = token.kind === "text" ? spellings.get(token.position) : undefined;
    if (spelling === undefined || spelling === token.text) return text;
    const end = source.slice(0, (tokens[at + 1]?.position as number) - 1).trimEnd().length;
    return text.slice(0, token.position - 1) + quoteText(spelling) + text.slice(end);
  }, source);
}

function mapStrings<T>(value: T, map: (text: string) => string): T {
  if (typeof value === "string") return map(value) as T;
  if (Array.isArray(value)) return value.map((item) => mapStrings(item, map)) as T;
  if (typeof value !== "object" || value === null) return value;
  const entries = Object.entries(value).map(([key, item]) => [key, mapStrings(item, map)]);
  return Object.fromEntries(entries);
}
