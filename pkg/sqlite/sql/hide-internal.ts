/** Schema tools would try to drop or rename the internal tables, so reads of the catalog omit them. */

import { classify, pragmaOf, type StatementInfo, statementsOf } from "./classify.js";
import { INTERNAL_PREFIX } from "./local-state.js";
import type { Token } from "./tokens.js";

const CATALOG = /^(sqlite_(temp_)?(master|schema)|pragma_table_list)$/;
const MENTION = /sqlite_(temp_)?(master|schema)|table_list/i;
const VISIBLE = `name NOT GLOB '${INTERNAL_PREFIX}*'`;

/**
 * Shadows each catalog table with a common table expression, which keeps the names of the result's
 * columns. A statement that contains the internal prefix sees everything.
 */
export function hideInternal(info: StatementInfo): StatementInfo {
  const { sql } = info;
  if (!MENTION.test(sql) || sql.includes(INTERNAL_PREFIX)) return info;
  const [tokens = []] = statementsOf(sql);
  const verb = tokens[0]?.word;
  if (verb === "pragma") {
    const { name, argument } = pragmaOf(tokens);
    if (name !== "table_list" || argument !== undefined) return info;
    const schema = tokens[2]?.word === "." ? "AND schema = 'main'" : "";
    return classify(`SELECT * FROM pragma_table_list WHERE ${VISIBLE} ${schema}`);
  }
  const shadows = shadowsOf(tokens);
  if ((verb !== "select" && verb !== "with") || shadows.length === 0) return info;
  // SQLite does not need the keyword RECURSIVE.
  const first = verb === "select" ? 0 : tokens[1]?.word === "recursive" ? 2 : 1;
  return classify(
    `WITH ${shadows}${first > 0 ? "," : ""} ${unqualified(sql, tokens.slice(first))}`,
  );
}

function shadowsOf(tokens: readonly Token[]): string[] {
  const wordAt = (at: number): string => tokens[at]?.word ?? "";
  const rowids = new Set(
    tokens.map(({ name }) => name).filter((name) => /^(rowid|_rowid_|oid)$/.test(name)),
  );
  // An expression has no hidden columns, and takes no arguments.
  const isImpossible = tokens.some(({ word, name }, at) =>
    word === "*"
      ? rowids.size > 0 && wordAt(at - 1) !== "("
      : CATALOG.test(name) && wordAt(at + 1) === "(" && wordAt(at + 2) !== ")",
  );
  if (isImpossible) return [];
  const columns = ["*", ...[...rowids].map((name) => `rowid AS ${name}`)];
  const names = new Set(tokens.map(({ name }) => name).filter((name) => CATALOG.test(name)));
  return [...names].map((name) => {
    const schema = name.includes("temp") ? "temp" : "main";
    return `${name} AS (SELECT ${columns} FROM ${schema}.${name} WHERE ${VISIBLE})`;
  });
}

/** Removes `main.` before a catalog table, and `()` after it. */
function unqualified(sql: string, tokens: readonly Token[]): string {
  let text = "";
  let from = tokens[0]?.start;
  for (const [at, token] of tokens.entries()) {
    if (!CATALOG.test(token.name)) continue;
    const isQualified = tokens[at - 1]?.word === "." && tokens[at - 2]?.name === "main";
    const isCall = tokens[at + 1]?.word === "(";
    if (!isQualified && !isCall) continue;
    text += `${sql.slice(from, tokens[isQualified ? at - 2 : at]?.start)} ${token.name} `;
    from = tokens[isCall ? at + 2 : at]?.end;
  }
  return text + sql.slice(from);
}
