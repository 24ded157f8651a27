import { writeFileSync } from "node:fs";
import { NO_POSITION } from "../../../pkg/base/index.js";
import type { LoadedConfig } from "../../../pkg/config/index.js";
import { type DataDirectories, databaseFile, walDirectory } from "../../../pkg/data-dir/layout.js";
import { setAside } from "../../../pkg/database/wiring/open-storage.js";
import {
  type ContentCheck,
  damageText,
  isValidContent,
  nameOfKey,
  StateMachineError,
} from "../../../pkg/replication/ports/index.js";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.js";
import { systemClock } from "../../../pkg/runtime/node/time.js";
import type { SqliteStorage } from "../../../pkg/storage/index.js";
import { firstIndexOf } from "../../../pkg/wal/index.js";
import { modificationFile } from "../../../pkg/wiring/backup/backup-setup.js";
import { EXIT } from "../../exit-codes.js";
import type { CommandResult } from "../output.js";
import { directoriesOf } from "../settings.js";
import { type StoreAccess, withStored } from "./snapshot/save.js";
import { lockStoppedStore } from "./stopped-store.js";

const REPAIR = "next: nornicctl damage repair";
const RESTORE = "next: nornicctl snapshot restore --force FILE";
const ACCEPT = `${RESTORE}\nor drop the corrupt records: nornicctl damage repair --accept-loss`;

/** Scans the whole store of a stopped node and lists the corrupt records. */
export function damageList(loaded: LoadedConfig): Promise<CommandResult> {
  return withStore(loaded, "read", async (storage) => {
    const found = await check(storage);
    const next = found.other.length > 0 || !isValidContent(found) ? REPAIR : "";
    return toResult(found, [], next);
  });
}

/** Repairs what is recoverable. `acceptLoss` drops the rest so that the node can start. */
export async function damageRepair(
  loaded: LoadedConfig,
  acceptLoss: boolean,
): Promise<CommandResult> {
  const directories = directoriesOf(loaded);
  const outcome = await withStore(loaded, "write", async (storage) => {
    let found = await check(storage);
    if (!isValidContent(found)) await storage.content?.mend?.(found);
    found = await check(storage);
    if (isValidContent(found) || isLogComplete(directories) || !acceptLoss)
      return toResult(found, [], ACCEPT);
    writeFileSync(modificationFile(directories), String(found.position.index), { flush: true });
    const lost = await dropCorrupt(storage, found);
    return toResult(await check(storage), lost, RESTORE);
  });
  if (outcome.exit === EXIT.ok || !isLogComplete(directories)) return outcome;
  const kept = setAside(databaseFile(directories), systemClock.wallMs());
  const text = `the log is complete: the next start rebuilds the data from it\nthe corrupt data is kept in ${kept}\n`;
  return { exit: EXIT.ok, json: { sound: false, from_log: true, kept }, text };
}

function isLogComplete(directories: DataDirectories): boolean {
  return firstIndexOf({ directory: walDirectory(directories), fileSystem: nodeFileSystem() }) === 1;
}

async function check(storage: SqliteStorage): Promise<ContentCheck> {
  const found = await storage.content?.check?.();
  if (found !== undefined) return found;
  throw new StateMachineError("STORAGE_FAILED", "this store does not support integrity checks");
}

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
    found = await check(storage);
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

async function withStore(
  loaded: LoadedConfig,
  mode: StoreAccess["mode"],
  inspect: (storage: SqliteStorage) => Promise<CommandResult>,
): Promise<CommandResult> {
  const { directories, path, lock } = await lockStoppedStore(loaded);
  try {
    return await withStored({ path, clusterId: loaded.config.cluster.clusterId, mode }, inspect);
  } catch (error) {
    if (!(error instanceof StateMachineError && error.code === "STORAGE_DAMAGED")) throw error;
    const next = isLogComplete(directories) ? REPAIR : RESTORE;
    const text = `the data cannot be read: ${error.message}\n${next}\n`;
    return { exit: EXIT.problemFound, json: { sound: false, reason: error.message }, text };
  } finally {
    lock.release();
  }
}

function toResult(found: ContentCheck, lost: readonly string[], next: string): CommandResult {
  const { position, things, damaged, damagedCount, shards, lookUps, other } = found;
  const sound = isValidContent(found);
  const dropped = lost.length === 0 ? "" : `dropped: ${lost.join(", ")}\n`;
  const state = sound
    ? `no damage in ${things} nodes, edges and indexes\n`
    : `${damageText(found)}\n${next}\n`;
  return {
    exit: sound ? EXIT.ok : EXIT.problemFound,
    json: {
      sound,
      index: position.index,
      things,
      damaged: damaged.map(nameOfKey),
      damaged_count: damagedCount,
      shards: shards.length,
      look_ups: lookUps,
      other,
      lost,
    },
    text: `${dropped}${state}`,
  };
}
