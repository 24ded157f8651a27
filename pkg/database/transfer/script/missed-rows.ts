import type { JsonObject } from "../../../base/index.ts";
import type { Counters } from "../database.ts";

const LITERAL = /'[^'\\]*(?:\\.[^'\\]*)*'|"[^"\\]*(?:\\.[^"\\]*)*"|`[^`]*`/g;
const MATCH_THEN_CREATE = /^\s*MATCH\b.*?\b(CREATE|MERGE)\s*\(/is;

/**
 * Exports create each relationship after a MATCH of its endpoints, which silently yields no row for a
 * missing one.
 * @returns what the statement has created, if that is less than one entity for each of its rows
 */
export function missedRows(
  statement: string,
  parameters: JsonObject,
  { nodesCreated = 0, relationshipsCreated = 0, propertiesSet }: Counters,
): string | undefined {
  const created = Math.max(nodesCreated, relationshipsCreated);
  if (!/^(MATCH|UNWIND)\b/i.test(statement) || !/\bMATCH\b/i.test(statement)) return undefined;
  const code = statement.replace(LITERAL, "_");
  const [unwind = "", list] = /^UNWIND\s*(\[.*?\]|\$\w+)\s*AS\s+\w+/is.exec(code) ?? [];
  const verb = MATCH_THEN_CREATE.exec(code.slice(unwind.length))?.[1]?.toUpperCase();
  const rows = list === undefined ? 1 : lengthOf(list, parameters);
  if (verb === undefined || created >= rows) return undefined;
  // A MERGE that has set properties has found its nodes at least once.
  if (verb === "MERGE" && created === 0 && propertiesSet) return undefined;
  const result = created === 0 ? "nothing" : `entities for only ${created} of its ${rows} rows`;
  return `${result}: its MATCH found no nodes${verb === "MERGE" ? ", or they existed already" : ""}`;
}

function lengthOf(list: string, parameters: JsonObject): number {
  const given = parameters[list.slice(1)];
  if (list.startsWith("$")) return Array.isArray(given) ? given.length : 0;
  let [depth, count] = [0, /^\[\s*\]$/.test(list) ? 0 : 1];
  for (const char of list) {
    if ("[{(".includes(char)) depth += 1;
    else if ("]})".includes(char)) depth -= 1;
    else if (char === "," && depth === 1) count += 1;
  }
  return count;
}
