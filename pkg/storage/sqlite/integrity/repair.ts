import { type ContentRecord, StateMachineError } from "../../../replication/ports/index.ts";
import { ContentTotals } from "../../integrity/inspect-content.ts";
import {
  fromValue,
  hashOf,
  keyOf,
  parseKey,
  type StoredRecord,
} from "../../integrity/stored-record.ts";
import type { Connection } from "../connection.ts";
import type { SqliteStore } from "../graph/sqlite-store.ts";
import type { Repaired } from "../model.ts";
import { keyspaceTable } from "../tables/table-rows.ts";
import { rebuildKeys } from "./rebuild-keys.ts";
import { SqliteContent } from "./sqlite-content.ts";

/** Overwrites the records, recomputes every stored hash and rebuilds the derived structures. */
export function repairStore(
  connection: Connection,
  store: SqliteStore,
  records: readonly ContentRecord[],
): Repaired {
  for (const { key, value } of records) {
    store.replace(parseKey(key), fromValue(key, value));
  }
  store.flush();
  rebuildKeys(connection);
  const totals = new ContentTotals();
  const counts = { n: 0, e: 0, i: 0, t: 0 };
  for (const slice of new SqliteContent(connection).records()) {
    for (const record of slice) {
      const hash = hashOf(record);
      counts[record.kind] += 1;
      totals.add(keyOf(record), hash);
      if (record.row.hash !== hash) setHash(connection, record, hash);
    }
  }
  store.reload();
  store.entries.rebuild();
  store.keyChanges.reset();
  store.flush();
  return { content: totals.result(), counts: { nodes: counts.n, edges: counts.e } };
}

/** @throws StateMachineError `STORAGE_DAMAGED` if the digests differ */
export function checkExpectedDigest(sums: readonly number[], proof: readonly number[]): void {
  const differing = sums.filter((sum, shard) => sum !== proof[shard]).length;
  if (differing === 0) return;
  const text = `the repair was rolled back: ${differing} digest shards would still differ from the applied state`;
  throw new StateMachineError("STORAGE_DAMAGED", text);
}

function setHash(connection: Connection, record: StoredRecord, hash: number): void {
  if (record.kind === "i") {
    const { label, property } = record.row;
    connection
      .prepare("UPDATE indexes SET hash = ? WHERE label = ? AND property = ?")
      .run(hash, label, property);
    return;
  }
  if (record.kind === "t") {
    const { space, key } = record.row;
    connection.prepare(`UPDATE ${keyspaceTable(space)} SET hash = ? WHERE key = ?`).run(hash, key);
    return;
  }
  const table = record.kind === "n" ? "nodes" : "edges";
  connection.prepare(`UPDATE ${table} SET hash = ? WHERE id = ?`).run(hash, record.row.id);
}
