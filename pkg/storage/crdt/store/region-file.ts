import type { JsonValue } from "../../../base/index.ts";
import { nodeRecord } from "../../graph/records.ts";
import { ContentTotals } from "../../integrity/inspect-content.ts";
import type { Connection } from "../../sqlite/connection.ts";
import { PROPERTIES } from "../../sqlite/graph/stored-properties.ts";
import { rebuildKeys } from "../../sqlite/integrity/rebuild-keys.ts";
import type { Repaired } from "../../sqlite/model.ts";
import { USER_KEYSPACE } from "../../users/user.ts";
import { isEdgeKey, isNodeKey, isUserKey } from "../merge/entity.ts";
import { RegionContent, regionShape } from "./region-content.ts";
import type { SqliteRegionStore } from "./sqlite-regions.ts";

const UNPARSABLE = `SELECT 1 FROM nodes WHERE NOT (json_valid(labels) AND json_valid((SELECT ${PROPERTIES})))
  UNION ALL SELECT 1 FROM edges WHERE NOT json_valid((SELECT ${PROPERTIES}))`;

/** Access to rows that may be corrupt, which only a store in a file has. */
export interface RegionFile {
  readonly store: Pick<SqliteRegionStore, "changeSizes" | "entityKeys" | "readOnly">;
  /** The unverified record of a node or edge; null if there is none. */
  rawRecord(key: string): JsonValue;
  purge(keys: readonly string[], version: number): Repaired;
}

export function regionFile(connection: Connection, store: SqliteRegionStore): RegionFile {
  const content = new RegionContent(connection);
  return {
    store,
    rawRecord: (key) => {
      const record = isNodeKey(key) || isEdgeKey(key) ? content.record(key) : undefined;
      return record === undefined ? null : regionShape.toValue(record);
    },
    purge: (keys, version) => purgeEntities(connection, store, keys, version),
  };
}

/**
 * Removes the rows of entities without reading them, so that a corrupt replica and an intact one
 * reach the same state. A node is emptied instead, because its edges refer to it. The digest is
 * recomputed from the stored hashes, so other corrupt records remain detectable.
 */
function purgeEntities(
  connection: Connection,
  store: SqliteRegionStore,
  keys: readonly string[],
  version: number,
): Repaired {
  for (const key of keys) {
    const id = key.slice(2);
    store.replaceEntity(key, undefined);
    if (isEdgeKey(key)) store.replace({ kind: "e", id }, undefined);
    if (isUserKey(key)) store.replace({ kind: "t", id: `${USER_KEYSPACE}\0${id}` }, undefined);
    if (isNodeKey(key))
      store.replace({ kind: "n", id }, { kind: "n", row: nodeRecord(id, "[]", "{}", version) });
  }
  connection
    .prepare("DELETE FROM region_ends WHERE key IN (SELECT value FROM json_each(?))")
    .run(JSON.stringify(keys));
  store.flush();
  rebuildKeys(connection);
  store.reload();
  // An unparsable record would fail the rebuild at every replay. Its own repair rebuilds the indexes.
  if (connection.prepare(UNPARSABLE).get() === undefined) store.entries.rebuild();
  store.keyChanges.reset();
  store.flush();
  const totals = new ContentTotals();
  for (const slice of new RegionContent(connection).records())
    for (const record of slice)
      totals.add(regionShape.keyOf(record), regionShape.storedHashOf(record));
  const count = (table: string): number =>
    connection.prepare(`SELECT count(*) FROM ${table}`).pluck().get() as number;
  return { content: totals.result(), counts: { nodes: count("nodes"), edges: count("edges") } };
}
