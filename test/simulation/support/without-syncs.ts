import type { StateMachine } from "../../../pkg/replication/ports/index.ts";
import type { Storage } from "../../../pkg/storage/index.ts";

/**
 * Wraps a store that outlives its node's processes, without the real disk syncs that simulated time
 * cannot wait for.
 * @param newest - the highest format level that the node supports; without it, it stays at level 1
 */
export function withoutSyncs(storage: Storage, newest?: number): StateMachine {
  return {
    regions: storage.regions,
    ...(newest !== undefined && {
      format: async () => ({ level: (await storage.format?.())?.level ?? 1, newest }),
    }),
    applyBatch: (entries) => storage.applyBatch(entries),
    getWALPosition: () => storage.getWALPosition(),
    durablePosition: () => storage.getWALPosition(),
    flush: () => storage.getWALPosition(),
    digest: () => storage.digest(),
    snapshot: () => storage.snapshot(),
    restore: (chunks) => storage.restore(chunks),
    close: () => {},
  };
}
