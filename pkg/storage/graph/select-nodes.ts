import { compareUtf8, type JsonObject, type JsonValue } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { STORAGE_LIMITS } from "../limits.ts";
import {
  compare,
  float,
  fromStored,
  integer,
  kindOf,
  order,
  parseTemporal,
  type Temporal,
  toStored,
  type Value,
  ValueError,
} from "../values/index.ts";
import type { GraphNode, NodeQuery, Page, PageSize, PropertyRange } from "./graph.ts";
import { checkChars, decodeCursor, invalidCursor, matcherOf, takePage } from "./queries.ts";
import { type NodeRecord, toGraphNode } from "./records.ts";

/** Whether the query sorts or counts, and so must scan all candidates before returning a page. */
export function needsFullScan({ orderBy, count }: NodeQuery): boolean {
  return orderBy !== undefined || count === true;
}

/**
 * Filters and sorts nodes, and returns one page.
 * @param candidates - a superset of the matches, in default order. The candidates start after the
 * query's cursor unless `needsFullScan` is true.
 */
export function selectNodes(candidates: Iterable<NodeRecord>, query: NodeQuery): Page<GraphNode> {
  const found = matching(candidates, query);
  return needsFullScan(query) ? topN(found, query) : takePage(found, query, toGraphNode);
}

/**
 * Returns the ids in `query.ids` that earlier pages have not covered.
 * @throws ReplicationError `INVALID`
 */
export function remainingIds({ ids = [], orderBy, count, cursor }: NodeQuery): readonly string[] {
  if (ids.length > STORAGE_LIMITS.pageMax) {
    const message = `ids: at most ${STORAGE_LIMITS.pageMax} ids can be read at once`;
    throw new ReplicationError("INVALID", message, { field: "ids" });
  }
  const all = [...new Set(ids)];
  const after = needsFullScan({ orderBy, count, limit: 1 }) ? "" : decodeCursor(cursor);
  const at = all.indexOf(after);
  if (after !== "" && at < 0) throw invalidCursor();
  return all.slice(at + 1);
}

function* matching(nodes: Iterable<NodeRecord>, query: NodeQuery): Iterable<NodeRecord> {
  const isEqual = matcherOf(query);
  const { ranges = [], ids, label } = query;
  const predicates = ranges.map(rangePredicate);
  for (const node of nodes) {
    if (ids !== undefined && label !== undefined && !JSON.parse(node.labels).includes(label))
      continue;
    if (!isEqual(node)) continue;
    const properties: JsonObject = predicates.length === 0 ? {} : JSON.parse(node.properties);
    if (predicates.every((predicate) => predicate(properties))) yield node;
  }
}

const COMPARISONS = {
  gt: (compared: number) => compared > 0,
  gte: (compared: number) => compared >= 0,
  lt: (compared: number) => compared < 0,
  lte: (compared: number) => compared <= 0,
} as const;

function rangePredicate(range: PropertyRange): (properties: JsonObject) => boolean {
  const bounds = (["gt", "gte", "lt", "lte"] as const).flatMap((name) => {
    const bound = range[name];
    return bound === undefined ? [] : [{ holds: COMPARISONS[name], bound: fromStored(bound) }];
  });
  return (properties) => {
    const value = storedValue(properties, range.property);
    return bounds.every(({ holds, bound }) => {
      const compared = compare(value, coerceBound(bound, value, range.isUntyped));
      return compared !== null && holds(compared);
    });
  };
}

function storedValue(properties: JsonObject, property: string): Value {
  return Object.hasOwn(properties, property) ? fromStored(properties[property] as JsonValue) : null;
}

const TEMPORAL: readonly string[] = ["date", "time", "localtime", "datetime", "localdatetime"];

/** A string takes the type of the stored value, because JSON has no temporal types. */
function coerceBound(bound: Value, value: Value, isUntyped = false): Value {
  if (typeof bound !== "string") return bound;
  const kind = kindOf(value);
  if (isUntyped && (kind === "integer" || kind === "float")) return numberOf(bound);
  if (!TEMPORAL.includes(kind)) return bound;
  try {
    return parseTemporal(kind as Temporal["kind"], bound);
  } catch (error) {
    if (error instanceof ValueError) return null;
    throw error;
  }
}

/** The number that an untyped bound stands for; null if it is none. */
export function numberOf(text: string): Value {
  if (/^-?\d{1,18}$/.test(text)) return integer(BigInt(text));
  const number = text.trim() === "" ? Number.NaN : Number(text);
  return Number.isNaN(number) ? null : float(number);
}

interface SortPosition {
  readonly key: Value;
  readonly id: string;
}

/** Top-N sort: scans all matches while holding only one page in memory. */
function topN(found: Iterable<NodeRecord>, query: NodeQuery & PageSize): Page<GraphNode> {
  const { orderBy, limit, count } = query;
  const sign = orderBy?.descending === true ? -1 : 1;
  const compared = (a: SortPosition, b: SortPosition) =>
    sign * order(a.key, b.key) || compareUtf8(a.id, b.id);
  const after = cursorPosition(query);
  const first: (SortPosition & { readonly record: NodeRecord })[] = [];
  let [total, chars] = [0, 0];
  for (const record of found) {
    total += 1;
    const key =
      orderBy === undefined ? null : storedValue(JSON.parse(record.properties), orderBy.property);
    const position = { key, id: record.id, record };
    if (after !== undefined && compared(position, after) <= 0) continue;
    const at = partitionPoint(first, (other) => compared(other, position) < 0);
    if (at > limit) continue;
    first.splice(at, 0, position);
    chars += record.properties.length;
    // Keep one extra item, which indicates that another page follows.
    for (let last = first.at(-1); last !== undefined; last = first.at(-1)) {
      const before = chars - last.record.properties.length;
      if (first.length <= limit + 1 && before <= STORAGE_LIMITS.pageCharsMax) break;
      first.pop();
      chars = before;
    }
    // Failing early spares the rest of a scan that will be repeated.
    checkChars(chars, query.charsMax);
  }
  const records = first.map(({ record }) => record);
  const page = takePage(records, query, toGraphNode);
  const last = first[page.items.length - 1];
  const hasNextPage = orderBy !== undefined && page.cursor !== undefined && last !== undefined;
  return {
    ...page,
    ...(hasNextPage ? { cursor: sortedCursor(last) } : {}),
    ...(count === true ? { total } : {}),
  };
}

/** Binary search. @returns the length of the prefix for which `isBefore` is true */
function partitionPoint<T>(sorted: readonly T[], isBefore: (one: T) => boolean): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isBefore(sorted[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Begins a sorted query's cursor. Other cursors are base64url, which lacks this character. */
const SORTED = "~";

const sortedCursor = ({ key, id }: SortPosition) =>
  SORTED + Buffer.from(JSON.stringify([toStored(key), id])).toString("base64url");

function cursorPosition({ orderBy, cursor }: NodeQuery): SortPosition | undefined {
  if (cursor === undefined || cursor === "") return undefined;
  if (orderBy === undefined) return { key: null, id: decodeCursor(cursor) };
  try {
    const text = Buffer.from(cursor.slice(SORTED.length), "base64url").toString("utf8");
    const [key, id] = JSON.parse(text) as [JsonValue, unknown];
    if (cursor.startsWith(SORTED) && typeof id === "string") return { key: fromStored(key), id };
  } catch {}
  throw invalidCursor();
}
