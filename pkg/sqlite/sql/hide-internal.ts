/** Schema tools would try to drop or rename the internal tables, so reads of the catalog omit them. */

import { classify, pragmaOf, type StatementInfo, statementsOf } from "./classify.ts";
import { INTERNAL_PREFIX } from "./local-state.ts";
import { withShadows } from "./shadow-tables.ts";
import type { Token } from "./tokens.ts";

const CATALOG = /^(sqlite_(temp_)?(master|schema)|pragma_table_list)$/;
const MENTION = /sqlite_(temp_)?(master|schema)|table_list/i;
const VISIBLE = `name NOT GLOB '${INTERNAL_PREFIX}*'`;

/** A statement that contains the internal prefix sees everything. */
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
  return withShadows(info, tokens, shadowsOf(tokens));
}

function shadowsOf(tokens: readonly Token[]): Map<string, string> {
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
  if (isImpossible) return new Map();
  const columns = ["*", ...[...rowids].map((name) => `rowid AS ${name}`)];
  const names = new Set(tokens.map(({ name }) => name).filter((name) => CATALOG.test(name)));
  return new Map(
    [...names].map((name) => {
      const schema = name.includes("temp") ? "temp" : "main";
      return [name, `SELECT ${columns} FROM ${schema}.${name} WHERE ${VISIBLE}`];
    }),
  );
}
