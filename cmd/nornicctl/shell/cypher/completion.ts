import { nameText } from "../values.ts";

/** The names available for completion. */
export interface Names {
  readonly labels: readonly string[];
  readonly types: readonly string[];
  readonly properties: readonly string[];
  readonly parameters: readonly string[];
}

const KEYWORDS =
  "MATCH OPTIONAL WHERE RETURN CREATE MERGE SET REMOVE DELETE DETACH WITH UNWIND ORDER BY SKIP LIMIT DISTINCT " +
  "AS AND OR NOT IN IS NULL STARTS ENDS CONTAINS CASE WHEN THEN ELSE END CALL YIELD UNION EXISTS COUNT COLLECT " +
  "ASC DESC ON FOREACH LOAD CSV SHOW INDEXES CONSTRAINTS INDEX CONSTRAINT FOR REQUIRE UNIQUE DROP EXPLAIN PROFILE";

/** String literals, whose contents must not be read as syntax. */
const STRING_LITERALS = /'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"/g;

/**
 * Computes the completions at the cursor.
 * @param text - the statement up to the cursor
 * @returns the candidates, and the prefix that they replace
 */
export function complete(text: string, names: Names): readonly [string[], string] {
  const code = text.replace(STRING_LITERALS, "''");
  const [prefix = ""] = /`[^`]*$|[\p{L}\p{N}_]*$/u.exec(code) ?? [];
  const before = code.slice(0, code.length - prefix.length);
  if (/['"]/.test(before.replaceAll("''", ""))) return [[], prefix];
  return [matching(candidates(before, names), prefix), prefix];
}

function candidates(before: string, names: Names): readonly string[] {
  const bracket = innermost(before);
  if (/\$$/.test(before)) return names.parameters.map(nameText);
  if (/[\p{L}\p{N}_`)\]]\.$/u.test(before)) return names.properties.map(nameText);
  if (bracket === "{" && /[{,]\s*$/.test(before)) return names.properties.map(nameText);
  if (/[:|&!]\s*$/.test(before) && bracket !== "{") {
    return (bracket === "[" ? names.types : names.labels).map(nameText);
  }
  return KEYWORDS.split(" ");
}

/** The innermost unclosed bracket. */
function innermost(code: string): string {
  const open: string[] = [];
  for (const one of code) {
    if ("([{".includes(one)) open.push(one);
    else if (")]}".includes(one)) open.pop();
  }
  return open.at(-1) ?? "";
}

/** Case-insensitive prefix match. */
function matching(words: readonly string[], prefix: string): string[] {
  const start = prefix.replace(/^`/, "").toLowerCase();
  return words.filter((word) => word.replace(/^`/, "").toLowerCase().startsWith(start)).sort();
}
