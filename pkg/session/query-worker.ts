import { systemRandom } from "../runtime/node/random.js";
import { systemClock } from "../runtime/node/time.js";
import { GraphSnapshots } from "../storage/sqlite/graph/graph-snapshots.js";
import { type EngineContext, serveEngines } from "../threads/index.js";
import { type MemoryBudgets, openBudgets } from "./memory-budgets.js";
import type { QueryEngines, QueryWorkerSettings } from "./query-pool.js";

let opened: MemoryBudgets | undefined;

/** Both engines draw from the worker's one slot. */
function budgetsOf({ settings, slot }: EngineContext<QueryWorkerSettings>): MemoryBudgets {
  opened ??= openBudgets(settings.budgets, slot);
  return opened;
}

// The entry point of a query worker. Each engine is imported when the pool first needs it.
serveEngines<QueryEngines, QueryWorkerSettings>({
  async cypher(context) {
    const { settings, ...scheduling } = context;
    const { path, importDir } = settings;
    const { memory, readCache } = budgetsOf(context);
    const { LocalHost } = await import("./cypher/local-host.js");
    const snapshots = new GraphSnapshots(path, readCache);
    const host = new LocalHost({ snapshots, memory, importDir, clock: systemClock, ...scheduling });
    return Object.assign(host, { release: () => snapshots.release() });
  },
  async sql(context) {
    const {
      settings: { path },
      checkpoint,
    } = context;
    const { memory } = budgetsOf(context);
    const { SqlHost } = await import("./sql/sql-host.js");
    return new SqlHost({ path, memory, clock: systemClock, random: systemRandom, checkpoint });
  },
});
