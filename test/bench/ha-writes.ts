import path from "node:path";
import { closedLoop, interleave, withRatios } from "./support/closed-loop.ts";
import { openPair } from "./support/pair.ts";
import { startRedis } from "./support/redis-pair.ts";
import { printTable, type Row, saveResults } from "./support/report.ts";

const MODES = ["semi_sync", "sync"] as const;
const IN_FLIGHT = [1, 64, 256];

const redisName = (clients: number) => `Redis SET + WAIT 1, fsync always, ${clients} in flight`;

/**
 * Measures write throughput with the library as primary, and compares it with Redis if installed.
 */
export async function benchWrites(directory: string): Promise<readonly Row[]> {
  const redis = await startRedis(path.join(directory, "redis"));
  const pairs = await Promise.all(
    MODES.map(async (mode) => ({
      mode,
      pair: await openPair(path.join(directory, mode), { NORNICDB_CLUSTER_HA_SYNC_MODE: mode }),
    })),
  );
  try {
    const ours = pairs.flatMap(({ mode, pair }) =>
      IN_FLIGHT.map((inFlight) => ({
        name: `${mode}, ${inFlight} in flight`,
        run: () => closedLoop(inFlight, pair.write),
      })),
    );
    const theirs =
      redis === undefined
        ? []
        : IN_FLIGHT.map((clients) => ({
            name: redisName(clients),
            run: () => redis.measure(clients),
          }));
    const rows = withRatios(await interleave([...ours, ...theirs]), ({ name }) => {
      const inFlight = Number(/(\d+) in flight/.exec(name)?.[1]);
      return name.startsWith("Redis") ? undefined : redisName(inFlight);
    });
    printTable("ha_standby, library as primary: acknowledged writes of 256 bytes", rows, [
      "semi_sync: durable on the primary and received by the standby; sync: durable on both",
      redis === undefined
        ? "redis-server is not installed: no comparison"
        : "Redis in the same run",
    ]);
    saveResults("ha-writes", rows);
    return rows;
  } finally {
    await redis?.stop();
    for (const { pair } of pairs) await pair.close();
  }
}
