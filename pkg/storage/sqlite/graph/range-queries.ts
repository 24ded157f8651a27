/** The queries for one page of an ordered index. */

import type { RangeEntry, RangeSeek } from "../../keyed-graph.ts";
import { limitedBy } from "../connection.ts";
import { keyList } from "./key-list.ts";

/** For the keys of the page's entities, and for its last entry if it is full. */
type Queries = Readonly<Record<"keys" | "last", string>>;

function queries(condition: string, direction: "ASC" | "DESC"): Queries {
  const entries = `FROM index_entries WHERE index_id = ? AND ${condition}
    ORDER BY value_key ${direction}, node_id ${direction}`;
  return {
    keys: keyList("key", `SELECT key ${entries} ${limitedBy("?")}`),
    last: `SELECT value_key AS key, node_id AS id ${entries} LIMIT 1 OFFSET ? - 1`,
  };
}

const WHOLE = "value_key >= ? AND value_key < ?";
const ASCENDING = {
  first: queries(WHOLE, "ASC"),
  next: queries("(value_key, node_id) > (?, ?) AND value_key < ?", "ASC"),
};
const DESCENDING = {
  first: queries(WHOLE, "DESC"),
  next: queries("(value_key, node_id) < (?, ?) AND value_key >= ?", "DESC"),
};

export const rangeQueries = ({ isDescending }: RangeSeek, after: RangeEntry | undefined): Queries =>
  (isDescending ? DESCENDING : ASCENDING)[after === undefined ? "first" : "next"];

/** The parameters of both queries. A cursor replaces the bound at which the range starts. */
export function rangeValues(
  { index, from, to, isDescending }: RangeSeek,
  after: RangeEntry | undefined,
  count: number,
): unknown[] {
  if (after === undefined) return [index, from, to, count];
  return [index, after.key, after.id, isDescending ? from : to, count];
}
