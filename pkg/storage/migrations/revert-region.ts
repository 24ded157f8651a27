import { closeSync, openSync } from "node:fs";
import { ReplicationError } from "../../replication/errors.ts";
import type { Entry } from "../../replication/ports/index.ts";
import type { Region } from "../crdt/codec/region-record.ts";
import { REGION_TABLE_NAMES } from "../crdt/store/sqlite-regions.ts";
import { assertNoCorruption } from "../integrity/corruption.ts";
import { openRegionStorage } from "../open-region-storage.ts";
import { openSqliteStorage } from "../open-sqlite-storage.ts";
import { readStore, withWriteConnection } from "../sqlite/connection.ts";
import { graphModel } from "../sqlite/graph/graph-model.ts";
import { openFile } from "../sqlite/open-file.ts";
import { writeModel } from "../sqlite/schema.ts";
import type { SqliteStorage } from "../sqlite/sqlite-storage.ts";
import { requireSpaceForCopy } from "../sqlite/vacuum.ts";

/**
 * Converts a multi-region store to a single-region graph store in one durable transaction, by
 * dropping the tables of cross-region metadata. Nothing is lost if the region was never
 * bootstrapped, because those tables are then empty.
 * @throws StateMachineError `STORAGE_FAILED` if another process has the file open
 */
export function dropRegionTables(path: string): Promise<void> {
  return openFile(path, (lock) => {
    withWriteConnection(path, (connection) => {
      connection.pragma("synchronous = FULL");
      connection.transaction(() => {
        for (const table of REGION_TABLE_NAMES) connection.exec(`DROP TABLE ${table}`);
        writeModel(connection, graphModel.name);
      })();
    });
    lock.release();
  });
}

/**
 * Copies a bootstrapped region store to `target`, applies the rest of its log to the copy, and
 * converts the copy to a graph store. The source is not modified.
 * @param unapplied - the log entries after the store's position
 * @returns the copy, open
 * @throws ReplicationError `CONFLICT` if the region has peers or holds writes from other regions
 */
export async function copyRegionAsGraph(
  path: string,
  target: string,
  unapplied: Iterable<readonly Entry[]>,
): Promise<SqliteStorage> {
  readStore(path, (connection) => requireSpaceForCopy(connection, target));
  closeSync(openSync(target, "wx", 0o600));
  readStore(path, (connection) => connection.prepare("VACUUM INTO ?").run(target));
  const source = await openRegionStorage({ path: target });
  try {
    for (const batch of unapplied) await source.applyBatch(batch);
    assertNoOtherRegions(source.region());
    // Verify first: the conversion recomputes all checksums, which would hide existing corruption.
    const found = await source.content?.check?.();
    if (found !== undefined) assertNoCorruption(found);
  } finally {
    await source.close();
  }
  await dropRegionTables(target);
  const graph = await openSqliteStorage({ path: target, threads: "single" });
  try {
    // Recompute the store's checksum, which still includes the dropped region tables.
    await graph.content?.repair([]);
    return graph;
  } catch (error) {
    await graph.close();
    throw error;
  }
}

function assertNoOtherRegions(region: Region | undefined): void {
  if (region === undefined) return;
  const { self, others } = region.settings;
  const origins = [...region.meta.have].filter(([, count]) => count > 0).map(([origin]) => origin);
  const peers = new Set([...others, ...region.meta.lost, ...origins]);
  peers.delete(self);
  if (peers.size === 0) return;
  throw new ReplicationError(
    "CONFLICT",
    `the data belongs to region ${self}, which replicates with ${[...peers].join(", ")}; nothing was changed`,
    { hint: "start the node with NORNICDB_CLUSTER_MODE=multi_region" },
  );
}
