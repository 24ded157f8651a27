import { type ContentRecord, StateMachineError } from "../../replication/ports/index.js";
import { ContentTotals } from "../integrity/inspect-content.js";
import { fromValue, hashOf, keyOf, parseKey, type Thing } from "../integrity/thing.js";
import type { Connection } from "./connection.js";
import type { Repaired } from "./model.js";
import { SqliteContent } from "./sqlite-content.js";
import type { SqliteStore } from "./sqlite-store.js";
import { tableOfSpace } from "./table-rows.js";

/** See `ModelStore.repair`. */
export function repairStore(
  connection: Connection,
  store: SqliteStore,
  records: readonly ContentRecord[],
): Repaired {
  for (const { key, value } of records) {
    store.replace(parseKey(key), fromValue(key, value));
  }
  const totals = new ContentTotals();
  const counts = { n: 0, e: 0, i: 0, t: 0 };
  for (const slice of new SqliteContent(connection).things()) {
    for (const thing of slice) {
      const hash = hashOf(thing);
      counts[thing.kind] += 1;
      totals.add(keyOf(thing), hash);
      if (thing.row.hash !== hash) setHash(connection, thing, hash);
    }
  }
  store.entries.save();
  store.reload();
  return { content: totals.result(), counts: { nodes: counts.n, edges: counts.e } };
}

/**
 * @throws StateMachineError `STORAGE_DAMAGED` if the recomputed digest differs from the expected
 * one
 */
export function checkProof(sums: readonly number[], proof: readonly number[]): void {
  const differing = sums.filter((sum, shard) => sum !== proof[shard]).length;
  if (differing === 0) return;
  const text = `what was given would not make the content what was applied: ${differing} shards differ`;
  throw new StateMachineError("STORAGE_DAMAGED", text);
}

function setHash(connection: Connection, thing: Thing, hash: number): void {
  if (thing.kind === "i") {
    const { label, property } = thing.row;
    connection
      .prepare("UPDATE indexes SET hash = ? WHERE label = ? AND property = ?")
      .run(hash, label, property);
    return;
  }
  if (thing.kind === "t") {
    const { space, key } = thing.row;
    connection.prepare(`UPDATE ${tableOfSpace(space)} SET hash = ? WHERE key = ?`).run(hash, key);
    return;
  }
  const table = thing.kind === "n" ? "nodes" : "edges";
  connection.prepare(`UPDATE ${table} SET hash = ? WHERE id = ?`).run(hash, thing.row.id);
}
