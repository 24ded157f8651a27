import { systemClock, systemRandom } from "../runtime/node/index.js";
import { GraphSnapshots } from "../storage/index.js";
import { serveEngines } from "../workers/index.js";
import type { QueryEngines, QueryWorkerSettings } from "./query-pool.js";

// The entry point of a query worker. Each engine is imported when the worker first needs it.
serveEngines<QueryEngines, QueryWorkerSettings>({
  async cypher({ settings: { path, importDir }, checkpoint, timers }) {
    const { LocalHost } = await import("./local-host.js");
    const snapshots = new GraphSnapshots(path);
    const parts = {
      snapshots,
      importDir,
      clock: systemClock,
      random: systemRandom,
      timers,
      checkpoint,
    };
    return Object.assign(new LocalHost(parts), { release: () => snapshots.release() });
  },
  async sql({ settings: { path }, checkpoint, timers }) {
    const { SqlHost } = await import("./sql/sql-host.js");
    const parts = { path, clock: systemClock, random: systemRandom, timers, checkpoint };
    return new SqlHost(parts);
  },
});
