import {
  type ContentRecord,
  type ContentSums,
  StateMachineError,
} from "../../replication/ports/index.ts";
import type { AppliedRow } from "../apply/state-engine.ts";
import type { GraphCounts } from "../graph/graph.ts";
import { type ContentSource, ContentTotals } from "../integrity/inspect-content.ts";
import {
  fromValue,
  graphShape,
  hashOf,
  keyOf,
  parseKey,
  type StoredRecord,
} from "../integrity/stored-record.ts";
import { replaceRow } from "../tables/replace-row.ts";
import type { MemoryStore } from "./memory-store.ts";

/** A snapshot of a memory store's records, taken at construction. */
export class MemoryContent implements ContentSource<StoredRecord> {
  readonly shape = graphShape;
  readonly #records: ReadonlyMap<string, StoredRecord>;
  readonly #rows: readonly AppliedRow[];

  constructor(store: MemoryStore) {
    this.#records = new Map(recordsOf(store).map((record) => [keyOf(record), record]));
    this.#rows = [...store.rows];
  }

  *records(): Iterable<readonly StoredRecord[]> {
    yield [...this.#records.values()];
  }

  *keys(): Iterable<readonly string[]> {
    yield [...this.#records.keys()];
  }

  record(key: string): StoredRecord | undefined {
    return this.#records.get(key);
  }

  appliedRow(index: number): AppliedRow | undefined {
    return this.#rows.find((row) => row.firstIndex <= index && index <= row.lastIndex);
  }
}

/**
 * Overwrites the given records to repair them, and recomputes all hashes.
 * @param proof - the checksums expected afterwards, one per hash partition of the records. On a
 * mismatch the repair is rolled back.
 */
export function repairMemory(
  store: MemoryStore,
  records: readonly ContentRecord[],
  proof?: readonly number[],
): { readonly content: ContentSums; readonly counts: GraphCounts } {
  const before = new Map(recordsOf(store).map((record) => [keyOf(record), record]));
  for (const { key, value } of records) replace(store, key, fromValue(key, value));
  const totals = new ContentTotals();
  for (const record of recordsOf(store)) {
    const hash = hashOf(record);
    totals.add(keyOf(record), hash);
  }
  const { sums } = totals.result();
  if (proof?.some((sum, shard) => sum !== sums[shard]) === true) {
    for (const { key } of records) replace(store, key, before.get(key));
    throw new StateMachineError(
      "STORAGE_DAMAGED",
      "the repair was rolled back: the digest would still differ from the applied state",
    );
  }
  for (const record of recordsOf(store)) {
    const hash = hashOf(record);
    if (record.row.hash !== hash) {
      replace(store, keyOf(record), { ...record, row: { ...record.row, hash } } as StoredRecord);
    }
  }
  const counts = { nodes: store.nodes.size, edges: store.edges.size };
  return { content: totals.result(), counts };
}

function recordsOf(store: MemoryStore): readonly StoredRecord[] {
  return [
    ...[...store.nodes.values()].map((row) => ({ kind: "n" as const, row })),
    ...[...store.edges.values()].map((row) => ({ kind: "e" as const, row })),
    ...[...store.indexes.values()].map((row) => ({ kind: "i" as const, row })),
    ...[...store.tableRows.all()].map((row) => ({ kind: "t" as const, row })),
  ];
}

function replace(store: MemoryStore, key: string, record: StoredRecord | undefined): void {
  const { kind, id } = parseKey(key);
  if (kind === "n") {
    store.changeNode(id, store.nodes.get(id), record?.kind === "n" ? record.row : undefined);
  } else if (kind === "e") {
    store.changeEdge(id, store.edges.get(id), undefined);
    if (record?.kind === "e") store.changeEdge(id, undefined, record.row);
  } else if (kind === "t") {
    replaceRow(store.tableRows, id, record);
  } else {
    store.changeIndex(store.indexes.get(id), record?.kind === "i" ? record.row : undefined);
  }
}
