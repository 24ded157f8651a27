/** The functions of `apoc.text` that search with Java's regular expressions. */

import type { Value } from "../../../storage/values/index.ts";
import { type Search, toSearch } from "../executor/expressions/regular-expression.ts";
import { ListBuilder } from "../executor/memory.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import type { Match } from "../regex/search.ts";
import { LIST, STRING } from "../types.ts";
import { badArgument } from "./config.ts";
import { apocFunction, type List, mapOf, withAlias } from "./define.ts";

const PATTERNS_MAX = 100;
const searches = new Map<string, Search>();
/** A match or a group of it. */
const GROUP_BYTES = 80;

function searchFor(pattern: string): Search {
  if (searches.size >= PATTERNS_MAX) searches.clear();
  const search = searches.get(pattern) ?? toSearch(pattern);
  searches.set(pattern, search);
  return search;
}

function matchesOf(text: string, search: Search, run: ExecutionState): readonly Match[] {
  return search.findAll(text, (count) => {
    run.memory.check(GROUP_BYTES * count * (2 + search.groupCount));
    run.step();
  });
}

/** Parses a replacement into literal text and the numbers of groups. */
function replacementParts(replacement: string, { groupCount, names }: Search): (string | number)[] {
  const parts = [...replacement.matchAll(/\\(.)|\$\{(\w+)\}|\$(\d+)|([^\\$]+)|./gs)];
  return parts.flatMap(([part, escaped, name, digits, plain]): (string | number)[] => {
    if (escaped ?? plain) return [(escaped ?? plain) as string];
    // A further digit belongs to the number only if that group exists.
    let length = 1;
    while (digits && length < digits.length && Number(digits.slice(0, length + 1)) <= groupCount)
      length += 1;
    const group = digits ? Number(digits.slice(0, length)) : names.get(name ?? "");
    if (group !== undefined && group <= groupCount) return [group, digits?.slice(length) ?? ""];
    throw badArgument(
      `${part} in the replacement names no group: escape a literal $ or \\ with a backslash`,
    );
  });
}

function replace(text: string, search: Search, replacement: string, run: ExecutionState): string {
  const matches = matchesOf(text, search, run);
  if (matches.length === 0) return text;
  const parts = replacementParts(replacement, search);
  let result = "";
  let at = 0;
  for (const { start, end, groups } of matches) {
    result += text.slice(at, start);
    for (const part of parts) result += typeof part === "string" ? part : (groups[part] ?? "");
    run.memory.check(2 * result.length);
    at = end;
  }
  return result + text.slice(at);
}

/** As Java's `String.split`: a positive limit bounds the parts, and 0 drops the empty ones at the end. */
function split(text: string, search: Search, limit: number, run: ExecutionState): List {
  const separators = matchesOf(text, search, run)
    .filter(({ end }) => end > 0)
    .slice(0, limit > 0 ? limit - 1 : undefined);
  if (separators.length === 0) return [text];
  const parts = [0, ...separators.map(({ end }) => end)].map((from, at) =>
    text.slice(from, separators[at]?.start),
  );
  while (limit === 0 && parts.at(-1) === "") parts.pop();
  return parts;
}

const grouping = (
  name: string,
  description: string,
  itemOf: (match: Match, search: Search) => Value,
): FunctionDefinition =>
  apocFunction(
    `text.${name}`,
    description,
    { text: "STRING?", regex: "STRING?" },
    LIST,
    ({ text, regex }, run) => {
      if (text === null || regex === null) return [];
      const search = searchFor(regex);
      const items = new ListBuilder(run.memory);
      for (const match of matchesOf(text, search, run)) items.add(itemOf(match, search));
      return items.finish();
    },
  );

export const REGEX_FUNCTIONS: readonly FunctionDefinition[] = [
  ...withAlias(
    apocFunction(
      "text.replace",
      "Replaces every match of a regular expression.",
      { text: "STRING", regex: "STRING", replacement: "STRING" },
      STRING,
      ({ text, regex, replacement }, run) => replace(text, searchFor(regex), replacement, run),
    ),
    "text.regreplace",
  ),
  apocFunction(
    "text.split",
    "Splits a string at the matches of a regular expression.",
    { text: "STRING", regex: "STRING", limit: ["INTEGER", 0] },
    LIST,
    ({ text, regex, limit }, run) => split(text, searchFor(regex), limit, run),
  ),
  grouping(
    "regexGroups",
    "Each match of a regular expression, with its groups.",
    ({ groups }) => groups,
  ),
  grouping("regexGroupsByName", "Each match, with its named groups.", ({ groups }, { names }) => {
    const named = [...names].map(([name, at]) => [name, groups[at] ?? null] as const);
    return mapOf({
      group: groups[0] ?? null,
      matches: new Map(named.filter(([, text]) => text !== null)),
    });
  }),
];
