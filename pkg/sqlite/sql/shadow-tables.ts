import { classify, type StatementInfo } from "./classify.ts";
import type { Token } from "./tokens.ts";

/** Queries, by the name of the table that each replaces. */
type Shadows = ReadonlyMap<string, string>;

/** Replaces tables with common table expressions, which keeps the names of the result's columns. */
export function withShadows(
  info: StatementInfo,
  tokens: readonly Token[],
  shadows: Shadows,
): StatementInfo {
  const verb = tokens[0]?.word ?? "";
  if (!/^(select|values|with)$/.test(verb) || shadows.size === 0) return info;
  const list = [...shadows].map(([name, query]) => `${name} AS (${query})`);
  // SQLite does not need the keyword RECURSIVE.
  const first = verb !== "with" ? 0 : tokens[1]?.word === "recursive" ? 2 : 1;
  const rest = unqualified(info.sql, tokens.slice(first), shadows);
  return classify(`WITH ${list}${first > 0 ? "," : ""} ${rest}`);
}

/** Removes `main.` before a shadowed table, and `()` after it. */
function unqualified(sql: string, tokens: readonly Token[], shadows: Shadows): string {
  let text = "";
  let from = tokens[0]?.start;
  for (const [at, token] of tokens.entries()) {
    if (!shadows.has(token.name)) continue;
    const isQualified = tokens[at - 1]?.word === "." && tokens[at - 2]?.name === "main";
    const isCall = tokens[at + 1]?.word === "(";
    if (!isQualified && !isCall) continue;
    text += `${sql.slice(from, tokens[isQualified ? at - 2 : at]?.start)} ${token.name} `;
    from = tokens[isCall ? at + 2 : at]?.end;
  }
  return text + sql.slice(from);
}
