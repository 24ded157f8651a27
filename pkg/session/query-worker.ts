import { systemClock, systemRandom } from "../runtime/node/index.js";
import { GraphSnapshots } from "../storage/index.js";
import { serveEngines } from "../workers/index.js";
import type { QueryEngines, QueryWorkerSettings } from "./query-pool.js";

// The entry point of a query worker. Each engine is imported when the pool first needs it.
serveEngines<QueryEngines, QueryWorkerSettings>({
  async cypher({ settings: { path, importDir }, ...scheduling }) {
    const { LocalHost } = await import("./local-host.js");
    const snapshots = new GraphSnapshots(path);
    const host = new LocalHost({ snapshots, importDir, clock: systemClock, ...scheduling });
    return Object.assign(host, { release: () => snapshots.release() });
  },
  async sql({ settings: { path }, checkpoint }) {
    const { SqlHost } = await import("./sql/sql-host.js");
    return new SqlHost({ path, clock: systemClock, random: systemRandom, checkpoint });
  },
});
