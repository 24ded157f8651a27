/**
 * Parses the SQLite expression of a function signature. `$1`, `$2`, … stand for the arguments, and
 * `#` after an opening parenthesis marks the call that takes DISTINCT, FILTER and OVER.
 */
import { type AggregateClauses, aggregateCall } from "./clauses.ts";
import { call, list, type Sql, sql, verbatim } from "./tree.ts";

export type Template = (args: readonly Sql[], clauses: AggregateClauses) => Sql;

const TOKEN = /\$\d|\w*\(#?|[),]|'[^']*'|\w+|[^\w$(),']+/g;

export function parseTemplate(text: string): Template {
  return parseItems((text.match(TOKEN) ?? []).values())[0] as Template;
}

/** Parses comma-separated items, up to the closing parenthesis or the end. */
function parseItems(tokens: Iterator<string>): readonly Template[] {
  const items: Template[][] = [[]];
  for (let next = tokens.next(); !next.done && next.value !== ")"; next = tokens.next()) {
    const parts = items.at(-1) as Template[];
    if (next.value === ",") items.push([]);
    else if (parts.length > 0 || next.value.trim() !== "")
      parts.push(parsePart(next.value, tokens));
  }
  return items.filter((parts) => parts.length > 0).map(concatenated);
}

function concatenated(parts: readonly Template[]): Template {
  if (parts.length === 1) return parts[0] as Template;
  return (args, clauses) =>
    list(
      parts.map((part) => part(args, clauses)),
      "",
    );
}

function parsePart(token: string, tokens: Iterator<string>): Template {
  if (token.startsWith("$")) return (args) => args[Number(token.slice(1)) - 1] as Sql;
  const open = token.startsWith("'") ? -1 : token.indexOf("(");
  if (open < 0) {
    const text = verbatim(token);
    return () => text;
  }
  const name = token.slice(0, open);
  const items = parseItems(tokens);
  return (args, clauses) => {
    const inner = items.map((item) => item(args, clauses));
    if (token.endsWith("#")) return aggregateCall(name, inner, clauses);
    return name === "" ? sql`(${list(inner)})` : call(name, ...inner);
  };
}
