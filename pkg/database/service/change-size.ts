import type { RequestMemory } from "../../admin/memory/request-memory.ts";
import { NO_POSITION } from "../../base/index.ts";
import { ReplicationError } from "../../replication/index.ts";
import type { Timers } from "../../runtime/index.ts";
import { writtenKey } from "../../storage/graph/command-keys.ts";
import { isCreation } from "../../storage/graph/creations.ts";
import type { Operation } from "../../storage/index.ts";
import { STORAGE_LIMITS } from "../../storage/limits.ts";
import type { ServiceStorage } from "./service-storage.ts";

/** Fewer entities cannot exceed `changedCharsMax`, even with images of the maximum size. */
const ENTITIES_MIN = Math.floor(
  STORAGE_LIMITS.changedCharsMax / STORAGE_LIMITS.commandBytesMax / 2,
);
/** Entities looked up before yielding to the event loop. */
const BATCH_SIZE = 500;
/** The copies that the writer holds of an entity that it updates, and of one that it discards. */
const COPIES_OF_CHANGED = 7;
const COPIES_OF_DISCARDED = 2;

/**
 * Refuses a command that is itself small but would rewrite too much stored data, before it enters
 * the log. This is an estimate; the exact limit is enforced when the entry is applied.
 * @throws ReplicationError `TOO_LARGE`
 */
export async function checkChangeSize(
  operations: readonly Operation[],
  storage: Pick<ServiceStorage, "storedBytes">,
  timers: Timers,
): Promise<void> {
  if (operations.length < ENTITIES_MIN || storage.storedBytes === undefined) return;
  if (operations.every(isCreation)) return;
  const keys = [...new Set(operations.flatMap(changedKey))];
  if (keys.length < ENTITIES_MIN) return;
  const bytesMax = STORAGE_LIMITS.changedCharsMax / 2;
  for await (const bytes of runningTotals(keys, storage, timers)) {
    if (bytes <= bytesMax) continue;
    throw new ReplicationError(
      "TOO_LARGE",
      `the command changes entities that hold more than ${bytesMax} bytes in total`,
      { hint: "split it into several commands" },
    );
  }
}

/**
 * Refuses a command whose stored entities the writer could not hold within the memory budget.
 * @returns the memory of those entities
 * @throws ReplicationError `TOO_LARGE`
 */
export async function checkChangeMemory(
  operations: readonly Operation[],
  storage: Pick<ServiceStorage, "storedBytes">,
  timers: Timers,
  memory: RequestMemory,
): Promise<number> {
  let needed = 0;
  for (const [keyOf, copies] of [
    [changedKey, COPIES_OF_CHANGED],
    [discardedKey, COPIES_OF_DISCARDED],
  ] as const) {
    const before = needed;
    const keys = [...new Set(operations.flatMap(keyOf))];
    for await (const bytes of runningTotals(keys, storage, timers)) {
      needed = before + copies * bytes;
      memory.checkFits(needed);
    }
  }
  return needed;
}

/** Yields the stored size of the entities so far, after each batch of keys. */
async function* runningTotals(
  keys: readonly string[],
  storage: Pick<ServiceStorage, "storedBytes">,
  timers: Timers,
): AsyncGenerator<number> {
  let bytes = 0;
  for await (const slice of inSlices(keys, timers)) {
    bytes += (await storage.storedBytes?.(slice, NO_POSITION)) ?? 0;
    yield bytes;
  }
}

/** Yields the keys in batches, with a turn of the event loop between them. */
export async function* inSlices(
  keys: readonly string[],
  timers: Timers,
): AsyncGenerator<readonly string[]> {
  for (let at = 0; at < keys.length; at += BATCH_SIZE) {
    if (at > 0) await new Promise<void>((resolve) => timers.soon(resolve));
    yield keys.slice(at, at + BATCH_SIZE);
  }
}

/** Returns the key of the node or edge that the operation replaces or deletes, if any. */
function discardedKey(operation: Operation): string | [] {
  const discards = !isCreation(operation) && /^(put|delete)_/.test(operation.op);
  return (discards && writtenKey(operation)) || [];
}

/**
 * Returns the key of the node or edge that the operation partially updates, if any. Only such an
 * operation can rewrite more data than it contains, so only these keys need a size lookup.
 */
function changedKey(operation: Operation): string | [] {
  return (/^(patch|increment|touch)_/.test(operation.op) && writtenKey(operation)) || [];
}
