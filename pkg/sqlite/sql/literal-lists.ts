/**
 * Finds the bulk data of a statement: long lists of literals, or of rows of literals. No decision
 * about a statement depends on them, so the lexer builds no tokens for them.
 */

/** SQLite accepts a string as a name. The checks in this folder look for names that begin so. */
const SIGNIFICANT = "_nornic_|sqlite_|pragma_|dbstat|rootpage|localtime|rowid|_rowid_|oid";
const SPACE = "[ \\t\\r\\n]*";
/** The repetitions are bounded, because each takes space on the stack of the regular expression. */
const STRING = `x?'(?!${SIGNIFICANT})[^']*'(?:'[^']*'){0,100}`;
const NUMBER = "[-+]?\\d[\\d.]*(?:e[-+]?\\d+)?";
const LITERAL = `${SPACE}(?:${NUMBER}|${STRING}|null|true|false)${SPACE}`;
const ROW = `${SPACE}\\(${LITERAL}(?:,${LITERAL}){0,2000}\\)${SPACE}`;

/**
 * The first `kept` items could be names: SQLite allows 2,000 columns, and 64 tables in a join. An item
 * includes the comma after it, so the last one of a list is kept too.
 */
const LISTS = [
  { kind: "rows", item: new RegExp(`${ROW},`, "iy"), kept: 64 },
  { kind: "values", item: new RegExp(`${LITERAL},`, "iy"), kept: 2_000 },
] as const;

/** The part of a list that needs no tokens. It is empty, at the list's end, for a short list. */
export interface BulkData {
  readonly kind: "rows" | "values";
  readonly start: number;
  readonly end: number;
}

/** @param from - the position after a comma */
export function bulkDataAfter(sql: string, from: number): BulkData | undefined {
  for (const { kind, item, kept } of LISTS) {
    let start = from;
    let end = from;
    item.lastIndex = from;
    for (let count = 1; item.test(sql); count += 1) {
      end = item.lastIndex;
      if (count <= kept) start = end;
    }
    if (end > from) return { kind, start, end };
  }
  return undefined;
}

export function countLiterals(sql: string, { start, end }: BulkData): number {
  let count = 0;
  for (let at = start; at < end; at += 1) {
    if (sql[at] === "'") at = sql.indexOf("'", at + 1);
    else if (sql[at] === ",") count += 1;
  }
  return count;
}
