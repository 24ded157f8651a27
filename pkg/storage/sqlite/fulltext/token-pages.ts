import { compareUtf8 } from "../../../base/index.ts";
import type { TermRange } from "../../fulltext/index.ts";
import { corruptionError } from "../../integrity/corruption.ts";
import type { Statement } from "../connection.ts";
import { afterToken } from "./layout.ts";

/** A page ends once it covers about this many postings. */
const PAGE_POSTINGS = 32_768;
/** The cost of returning one token, in postings. */
const TOKEN_POSTINGS = 16;

/** A token, the number of its postings, and further columns. */
export type TokenRow = readonly [token: string, postings: number, ...more: unknown[]];

/**
 * Reads a range of an `fts5vocab` table in pages. No statement is open between two pages.
 * @param statement - takes the two bounds, and returns a row per token in ascending order
 */
export function* tokenPages(statement: Statement, range: TermRange): Iterable<readonly TokenRow[]> {
  for (let { from } = range; ;) {
    const rows: TokenRow[] = [];
    let size = 0;
    for (const row of statement.raw().iterate(from, range.to) as Iterable<TokenRow>) {
      rows.push(row);
      size += TOKEN_POSTINGS + row[1];
      if (size >= PAGE_POSTINGS) break;
    }
    const last = rows.at(-1)?.[0];
    if (last === undefined) return;
    // Corrupt tokens could make the scan loop forever.
    if (compareUtf8(last, from) < 0) throw corruptionError("a full-text index");
    yield rows;
    if (size < PAGE_POSTINGS) return;
    from = afterToken(last);
  }
}
