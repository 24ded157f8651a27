import { compareUtf8 } from "../../../base/index.ts";
import { corruptionError, isCorruption } from "../../integrity/corruption.ts";
import type { Connection } from "../connection.ts";
import { isBackfilled, type ReadableEntries } from "../graph/index-entries.ts";
import { EntrySum, type IndexEntry } from "./entry-sum.ts";

/** The expected number of entries in each kind of secondary index. */
export interface IndexEntryCounts {
  nodes: number;
  edges: number;
  labels: number;
  values: number;
}

/** Each secondary index with its key and its other columns, so that checking it is an index-only scan. */
const SECONDARY_INDEXES = {
  nodes: ["nodes", "nodes", "id", "key"],
  edges: ["edges", "edges", "id", "key"],
  labels: ["labels", "node_labels", "label, node", "node_id"],
  labelsById: ["labels", "node_labels INDEXED BY node_labels_by_id", "label, node_id, node"],
  values: ["values", "index_entries", "index_id, value_key, node_id", "key"],
  outgoing: ["edges", "edges INDEXED BY edges_out", "source, token, target, key", "link"],
  incoming: ["edges", "edges INDEXED BY edges_in", "target, token, source, key", "link"],
} as const;

type IndexName = keyof typeof SECONDARY_INDEXES;
const INDEX_NAMES = Object.keys(SECONDARY_INDEXES) as readonly IndexName[];

/** The checksum of the entries that each index should have, with their columns in its order. */
export type IndexSums = Readonly<Record<IndexName, EntrySum>>;

export const emptyIndexSums = (): IndexSums =>
  Object.fromEntries(INDEX_NAMES.map((name) => [name, new EntrySum()])) as IndexSums;

const SLICE_ENTRIES_MAX = 1_024;

/**
 * Scans all secondary indexes. The caller has verified that every record has its entries, or passes
 * their `sums`, so a correct count and order prove that no entry is extra or unreachable.
 * @returns per batch, the number of extra or missing entries; 1 for an index that cannot be scanned
 */
export function* countOrphanedEntries(
  connection: Connection,
  expected: IndexEntryCounts,
  declared: readonly ReadableEntries[],
  sums?: IndexSums,
): Iterable<number> {
  const byId = new Map(declared.map((entries) => [entries.id, entries]));
  // Do not count entries of dropped indexes, or entries that a backfill in progress has not reached
  // yet: these may legitimately be extra.
  const isCounted = ([id, , node]: IndexEntry) => {
    const entries = byId.get(id as number);
    return entries !== undefined && isBackfilled(entries, node as string);
  };
  // An extra row of a table is also an extra entry in each of its indexes, and counts once.
  const reported: IndexEntryCounts = { nodes: 0, edges: 0, labels: 0, values: 0 };
  for (const name of INDEX_NAMES) {
    const [counted, from, key, other] = SECONDARY_INDEXES[name];
    try {
      const sum = new EntrySum();
      let entries = 0;
      for (const slice of orderedSlices(connection, from, key, sums && other)) {
        const kept = counted === "values" ? slice.filter(isCounted) : slice;
        for (const entry of kept) sum.add(entry);
        entries += kept.length;
        yield 0;
      }
      const more = Math.max(0, Math.abs(entries - expected[counted]) - reported[counted]);
      reported[counted] += more;
      yield Math.max(more, Number(sums?.[name].equals(sum) === false));
    } catch (error) {
      if (!isCorruption(error)) throw error;
      yield 1;
    }
  }
}

/** @throws StateMachineError `STORAGE_DAMAGED` unless the keys ascend */
function* orderedSlices(
  connection: Connection,
  from: string,
  key: string,
  other?: string,
): Iterable<IndexEntry[]> {
  const select = `SELECT ${other === undefined ? key : `${key}, ${other}`} FROM ${from}`;
  const end = `ORDER BY ${key} LIMIT ${SLICE_ENTRIES_MAX}`;
  const keyLength = key.split(",").length;
  const next = connection.prepare(
    `${select} WHERE (${key}) > (${key.replaceAll(/\w+/g, "?")}) ${end}`,
  );
  let slice = connection.prepare(`${select} ${end}`).raw().all() as IndexEntry[];
  let last: IndexEntry | undefined;
  while (slice.length > 0) {
    for (const entry of slice) {
      if (last !== undefined && !follows(last, entry, keyLength))
        throw corruptionError(`the key order of ${from}`);
      last = entry;
    }
    yield slice;
    slice = next.raw().all(...(last as IndexEntry).slice(0, keyLength)) as IndexEntry[];
  }
}

function follows(before: IndexEntry, entry: IndexEntry, keyLength: number): boolean {
  for (let at = 0; at < keyLength; at += 1) {
    const value = entry[at];
    const left = before[at];
    if (left === value) continue;
    if (Buffer.isBuffer(value)) {
      const sign = Buffer.isBuffer(left) ? Buffer.compare(left, value) : -1;
      if (sign === 0) continue;
      return sign < 0;
    }
    if (typeof left === "number" && typeof value === "number") return left < value;
    return typeof left === "string" && typeof value === "string" && compareUtf8(left, value) < 0;
  }
  return false;
}
