import { isTemporary } from "./classify.ts";
import { tableNames } from "./table-names.ts";
import { closingParenthesis, type Token, tokenize } from "./tokens.ts";

export interface TableUse {
  readonly name: string;
  readonly use:
    | "create temporary"
    | "create temporary if missing"
    | "drop table"
    | "drop view"
    | "delete all"
    | "other";
}

/**
 * Finds what a statement would do with a temporary table or view that has one of these names.
 * @param names - in lower case
 */
export function findTableUse(
  sql: string,
  names: readonly string[] | undefined,
): TableUse | undefined {
  if (names === undefined) return undefined;
  const lowered = sql.toLowerCase();
  // A quote in a name is doubled in the text.
  if (!names.some((name) => lowered.includes(name.replace(/["'`].*/s, "")))) return undefined;
  const tokens = tokenize(sql).filter(({ word }) => word !== ";");
  const tables = new Set(tableNames(tokens));
  const named = [...tokens.keys()].filter((at) => names.includes(tokens[at]?.name ?? ""));
  const common = named.filter((at) => isCommonTable(tokens, at)).map((at) => tokens[at]?.name);
  const uses = named.flatMap((at): TableUse[] => {
    const token = tokens[at] as Token;
    const isUsed = tables.has(token) && !common.includes(token.name) && mayBeTemporary(tokens, at);
    return isUsed ? [{ name: token.name, use: useAt(tokens, at) }] : [];
  });
  return uses.find(({ use }) => use === "other") ?? uses[0];
}

/** Whether the name is that of a common table expression, in its definition. */
function isCommonTable(tokens: readonly Token[], at: number): boolean {
  const as = tokens[at + 1]?.word === "(" ? closingParenthesis(tokens, at + 1) + 1 : at + 1;
  return (
    /^(with|recursive|,)$/.test(tokens[at - 1]?.word ?? "") &&
    tokens[as]?.word === "as" &&
    /^(\(|not|materialized)$/.test(tokens[as + 1]?.word ?? "")
  );
}

/** Excludes the tables of `main`, and the columns and qualifiers that `tableNames` cannot tell apart. */
function mayBeTemporary(tokens: readonly Token[], at: number): boolean {
  const [before, after] = [tokens[at - 1]?.word, tokens[at + 1]?.word];
  if (before === ".") return tokens[at - 2]?.name === "temp";
  return after !== "." && (before !== "on" || (tokens[0]?.word === "create" && after !== "="));
}

function useAt(tokens: readonly Token[], at: number): TableUse["use"] {
  const end = tokens[at - 1]?.word === "." ? at - 2 : at;
  const words = tokens.slice(0, Math.min(end, 8)).map(({ word }) => word);
  const head = words.join(" ");
  const created = /^create (?:temp\w* |virtual )?(?:table|view)( if not exists)?$/.exec(head);
  if (created && isTemporary(tokens))
    return created[1] ? "create temporary if missing" : "create temporary";
  if (at < tokens.length - 1) return "other";
  if (/^drop table( if exists)?$/.test(head)) return "drop table";
  if (/^drop view( if exists)?$/.test(head)) return "drop view";
  return head === "delete from" ? "delete all" : "other";
}
