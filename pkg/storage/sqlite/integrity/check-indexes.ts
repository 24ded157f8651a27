import { compareUtf8 } from "../../../base/index.js";
import { corruptionError, isCorruption } from "../../integrity/corruption.js";
import type { Connection } from "../connection.js";
import { isBackfilled, type ReadableEntries } from "../graph/index-entries.js";

/** The expected number of entries in each kind of secondary index. */
export interface IndexEntryCounts {
  nodes: number;
  edges: number;
  labels: number;
  values: number;
}

/** Each secondary index with its key columns, so that checking it is an index-only scan. */
const SECONDARY_INDEXES = [
  ["nodes", "nodes", "id"],
  ["edges", "edges", "id"],
  ["labels", "node_labels", "label, node"],
  ["labels", "node_labels INDEXED BY node_labels_by_id", "label, node_id, node"],
  ["values", "index_entries", "index_id, value_key, node_id"],
  ["edges", "edges INDEXED BY edges_out", "source, token, target, key"],
  ["edges", "edges INDEXED BY edges_in", "target, token, source, key"],
] as const;

const SLICE_ENTRIES_MAX = 1_024;

type Entry = readonly (string | number | Buffer)[];

/**
 * Scans all secondary indexes. The caller has verified that every record has its entries, so a
 * correct count and order prove that no entry is extra or unreachable.
 * @returns per batch, the number of extra or missing entries; 1 for an index that cannot be scanned
 */
export function* countOrphanedEntries(
  connection: Connection,
  expected: IndexEntryCounts,
  declared: readonly ReadableEntries[],
): Iterable<number> {
  const byId = new Map(declared.map((entries) => [entries.id, entries]));
  // Do not count entries of dropped indexes, or entries that a backfill in progress has not reached
  // yet: these may legitimately be extra.
  const isCounted = ([id, , node]: Entry) => {
    const entries = byId.get(id as number);
    return entries !== undefined && isBackfilled(entries, node as string);
  };
  // An extra row of a table is also an extra entry in each of its indexes, and counts once.
  const reported: IndexEntryCounts = { nodes: 0, edges: 0, labels: 0, values: 0 };
  for (const [counted, from, columns] of SECONDARY_INDEXES) {
    try {
      let entries = 0;
      let last: Entry | undefined;
      for (const slice of slicesOf(connection, from, columns)) {
        for (const entry of slice) {
          if (last !== undefined && !follows(last, entry))
            throw corruptionError(`the key order of ${from}`);
          last = entry;
        }
        entries += counted === "values" ? slice.filter(isCounted).length : slice.length;
        yield 0;
      }
      const more = Math.max(0, Math.abs(entries - expected[counted]) - reported[counted]);
      reported[counted] += more;
      yield more;
    } catch (error) {
      if (!isCorruption(error)) throw error;
      yield 1;
    }
  }
}

function* slicesOf(connection: Connection, from: string, columns: string): Iterable<Entry[]> {
  const end = `ORDER BY ${columns} LIMIT ${SLICE_ENTRIES_MAX}`;
  const placeholders = columns.replaceAll(/\w+/g, "?");
  const next = connection.prepare(
    `SELECT ${columns} FROM ${from} WHERE (${columns}) > (${placeholders}) ${end}`,
  );
  let slice = connection.prepare(`SELECT ${columns} FROM ${from} ${end}`).raw().all() as Entry[];
  while (slice.length > 0) {
    yield slice;
    slice = next.raw().all(...(slice.at(-1) as Entry)) as Entry[];
  }
}

function follows(before: Entry, entry: Entry): boolean {
  for (const [at, value] of entry.entries()) {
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
