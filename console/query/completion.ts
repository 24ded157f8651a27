import { printableText } from "../../pkg/base/printable.ts";
import { COMMAND_NAMES } from "../script/commands.ts";
import { quoteName } from "../values/literal.ts";
import { KEYWORDS, openBracket, QUOTED } from "./cypher-syntax.ts";
import type { Schema } from "./schema.ts";

export interface Suggestions {
  /** The length of the text before the cursor that a suggestion replaces. */
  readonly typed: number;
  readonly options: readonly { label: string; apply: string; detail: string }[];
}

export interface Vocabulary extends Partial<Omit<Schema, "nodes" | "edges">> {
  readonly parameters: readonly string[];
}

const named = (detail: string, names: readonly string[] = [], toText = quoteName) =>
  names.map((label) => ({ label: printableText(label), apply: toText(label), detail }));
const verbatim = (name: string) => name;

/**
 * Returns what may follow `before`, the statement up to the cursor; undefined inside a string or
 * comment.
 * @param isExplicit - the user asked for completion, so it is offered before the first letter too
 */
export function suggest(
  before: string,
  known: Vocabulary,
  isExplicit: boolean,
): Suggestions | undefined {
  // The appended marker survives only if no string or comment is open.
  const marked = `${before}\0`.replace(QUOTED, "''");
  if (!marked.endsWith("\0")) return undefined;
  const code = marked.slice(0, -1);
  const tail = code.slice(-200);
  const word = /[\p{L}\d_]*$/u.exec(tail)![0];
  const dotted = /[\p{L}\d_.]*$/u.exec(tail)![0];
  const lead = tail.slice(0, tail.length - word.length);
  const bracket = openBracket(code);
  const typed = word.length;
  if (/^\d/.test(dotted)) return undefined;
  // A command begins its line, after a complete statement or another command.
  if (/(?:^|(?:;|(?:^|\n)[ \t]*:\w.*)\s*\n)\s*:$/.test(lead))
    return { typed: typed + 1, options: named("command", COMMAND_NAMES, verbatim) };
  if (lead.endsWith("$")) return { typed, options: named("parameter", known.parameters) };
  if (/\bCALL\s+[\w.]*$/i.test(tail) && (dotted !== "" || isExplicit))
    return { typed: dotted.length, options: named("procedure", known.procedures, verbatim) };
  if (/:(?:[\p{L}\d_']*[|&!])*$/u.test(lead) && bracket !== "{") {
    const options = bracket === "[" ? named("type", known.types) : named("label", known.labels);
    return { typed, options };
  }
  if (lead.endsWith(".")) {
    const functions = known.functions?.filter((name) => name.startsWith(dotted));
    if (functions?.length)
      return { typed: dotted.length, options: named("function", functions, verbatim) };
    return { typed, options: named("property", known.keys) };
  }
  // A single letter is usually a variable, and a word after AS is a new name.
  if (!isExplicit && (word.length < 2 || /\bAS\s+$/i.test(lead))) return undefined;
  const isMapKey = bracket === "{" && /[{,]\s*$/.test(lead);
  return {
    typed,
    options: [
      ...(isMapKey ? named("property", known.keys) : named("function", known.functions, verbatim)),
      ...named("keyword", KEYWORDS),
    ],
  };
}
