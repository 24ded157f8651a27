import { collectOnRequest } from "../../runtime/node/garbage-collection.ts";
import { systemRandom } from "../../runtime/node/random.ts";
import { temporaryFileBytes, threadWrittenBytes } from "../../runtime/node/temporary-files.ts";
import { systemClock } from "../../runtime/node/time.ts";
import { GraphSnapshots } from "../../storage/sqlite/graph/graph-snapshots.ts";
import { type EngineContext, serveEngines } from "../../threads/index.ts";
import { isUnderPressure, type MemoryBudgets, openBudgets } from "./memory-budgets.ts";
import type { QueryEngines, QueryWorkerSettings } from "./query-pool.ts";
import type { ResourceGuard } from "./sql/resource-guard.ts";

collectOnRequest();

let opened: MemoryBudgets | undefined;

/** Both engines draw from the worker's one slot. */
function budgetsOf({ settings, slot }: EngineContext<QueryWorkerSettings>): MemoryBudgets {
  opened ??= openBudgets(settings.budgets, slot);
  return opened;
}

async function guardOf({
  budgets,
  tempFileBytesMax,
}: QueryWorkerSettings): Promise<ResourceGuard | undefined> {
  // A memory budget always limits temporary files.
  if (tempFileBytesMax === undefined) return undefined;
  const { ResourceGuard } = await import("./sql/resource-guard.ts");
  return new ResourceGuard({
    clock: systemClock,
    tempFileBytesMax,
    temporaryFileBytes,
    threadWrittenBytes,
    isUnderPressure: () => isUnderPressure(budgets),
  });
}

// The entry point of a query worker. Each engine is imported when the pool first needs it.
serveEngines<QueryEngines, QueryWorkerSettings>({
  async cypher(context) {
    const { settings, ...scheduling } = context;
    const { path, importDir } = settings;
    const { memory, readCache, connections } = budgetsOf(context);
    const { LocalHost } = await import("./cypher/local-host.ts");
    const snapshots = new GraphSnapshots(path, readCache, undefined, connections);
    const host = new LocalHost({ snapshots, memory, importDir, clock: systemClock, ...scheduling });
    return Object.assign(host, { release: () => snapshots.release() });
  },
  async sql(context) {
    const { settings, checkpoint } = context;
    const { memory, connections } = budgetsOf(context);
    const { SqlHost } = await import("./sql/sql-host.ts");
    return new SqlHost({
      path: settings.path,
      memory,
      connections,
      guard: await guardOf(settings),
      clock: systemClock,
      random: systemRandom,
      checkpoint,
    });
  },
});
