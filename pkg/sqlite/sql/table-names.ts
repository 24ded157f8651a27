import { leadingWords, type Token } from "./tokens.ts";

const BEFORE_TABLE =
  /^(join|into|update|table|view|exists|in|on|to|references|analyze|reindex|rollback|abort|replace|fail|ignore|\.)$/;
const AFTER_FROM = /^(select|values|where|group|order|limit|returning|set|;)$/;

/** The tokens that may name a table. SQLite accepts a string there, which elsewhere is data. */
export function tableNames(tokens: readonly Token[]): readonly Token[] {
  // A module interprets its own arguments.
  if (leadingWords(tokens).startsWith("create virtual")) return tokens;
  const outer: boolean[] = [];
  let isInFrom = false;
  let isTableNext = false;
  return tokens.filter(({ word }, at) => {
    const isTable = isTableNext || BEFORE_TABLE.test(tokens[at - 1]?.word ?? "");
    const startsFrom = word === "from" && tokens[at - 1]?.word !== "distinct";
    if (word === "(") {
      outer.push(isInFrom);
      isInFrom = isTableNext;
    } else if (word === ")") isInFrom = outer.pop() ?? false;
    else if (startsFrom || AFTER_FROM.test(word)) isInFrom = startsFrom;
    isTableNext = startsFrom || (isInFrom && ["(", ",", "join"].includes(word));
    return isTable;
  });
}
