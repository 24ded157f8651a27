/** The `OfflineAccess` of a graph. */

import { NO_POSITION } from "../../base/index.ts";
import { type DataDirectories, databaseFile } from "../../data-dir/layout.ts";
import { type ContentCheck, nameOfKey } from "../../replication/ports/index.ts";
import type { SqliteStorage } from "../../storage/index.ts";
import { keepingLayout } from "../../storage/migrations/convert-store.ts";
import { isRegionFileError } from "../../storage/sqlite/schema.ts";
import type { OfflineAccess } from "../../wiring/kinds/state-kind.ts";
import { setAside as setFileAside } from "./open-storage.ts";
import { OPEN_STORAGE } from "./stage-node.ts";

export const withState: OfflineAccess["withState"] = (node, use) => {
  const open = async (path: string) => {
    // Opening a plain graph as a region would convert it.
    const storage = await OPEN_STORAGE.graph(path, node.clusterId).catch((error: unknown) => {
      if (!isRegionFileError(error)) throw error;
      return OPEN_STORAGE.region(path, node.clusterId);
    });
    try {
      return await use({
        unit: "nodes, edges and indexes",
        content: storage.content,
        snapshot: () => storage.snapshot(),
        dropCorrupt: (found) => dropCorrupt(storage, found),
      });
    } finally {
      await storage.close();
    }
  };
  const file = databaseFile(node);
  return node.access === "read" ? keepingLayout(file, open) : open(file);
};

export const setAside = (node: DataDirectories, nowMs: number): string =>
  setFileAside(databaseFile(node), nowMs);

/**
 * Deletes corrupt records and the edges attached to corrupt graph nodes, then recomputes checksums
 * and counts.
 * @returns descriptions of what was lost
 */
async function dropCorrupt(
  storage: SqliteStorage,
  first: ContentCheck,
): Promise<readonly string[]> {
  const lost = new Set<string>();
  let found = first;
  do {
    const keys = new Set(found.damaged);
    for (const key of found.damaged.filter((one) => one.startsWith("n:"))) {
      for (const id of await edgesAt(storage, key.slice(2))) keys.add(`e:${id}`);
    }
    for (const key of keys) lost.add(nameOfKey(key));
    await storage.content?.repair([...keys].map((key) => ({ key, value: null })));
    const { other } = found;
    found = await storage.content!.check!();
    if (other.length > found.other.length) lost.add("the idempotency cache and the change history");
  } while (found.damaged.length > 0);
  return [...lost];
}

async function edgesAt(storage: SqliteStorage, nodeId: string): Promise<readonly string[]> {
  const ids: string[] = [];
  let cursor: string | undefined;
  try {
    do {
      const query = { nodeId, direction: "both", limit: 1_000, cursor } as const;
      const page = await storage.findEdges(query, NO_POSITION);
      ids.push(...page.items.map(({ id }) => id));
      cursor = page.cursor;
    } while (cursor !== undefined);
  } catch {
    // A corrupt edge ends the scan early. The caller deletes that edge with the other corrupt
    // records.
  }
  return ids;
}
