import path from "node:path";
import { openLibrary, pairCluster, standbyLag } from "./support/pair.js";
import { waitFor } from "./support/processes.js";
import { printTable, type Row, saveResults } from "./support/report.js";

const ENTRIES = Number(process.env.BENCH_ENTRIES ?? 1_000_000);
const IN_FLIGHT = 2_000;
const COMPACT_MS = 60_000;
const SYNC_MS = 600_000;

/**
 * Writes in standalone mode and compacts the WAL, so that a standby needs a snapshot. @returns the
 * write time in milliseconds
 */
async function fill(dataDir: string): Promise<number> {
  const env = {
    NORNICDB_CLUSTER_NODE_ID: "primary",
    NORNICDB_DATA_DIR: dataDir,
    NORNICDB_CLUSTER_DATA_DIR: path.join(dataDir, "replication"),
  };
  const library = await openLibrary(env, { bytes: 64, keys: ENTRIES });
  try {
    let left = ENTRIES;
    const writer = async () => {
      while (left-- > 0) await library.write();
    };
    const beginMs = performance.now();
    await Promise.all(Array.from({ length: IN_FLIGHT }, writer));
    const endMs = performance.now();
    await library.replicator.order("compact", {}, { timeoutMs: COMPACT_MS });
    return endMs - beginMs;
  } finally {
    await library.close();
  }
}

/** Measures how long an empty standby takes to receive a snapshot and get in sync. */
export async function benchFullSync(directory: string): Promise<void> {
  const cluster = await pairCluster(directory);
  const fillMs = await fill(path.join(directory, "primary"));
  const library = await openLibrary(cluster.environmentOf("primary"));
  const beginMs = performance.now();
  const server = await cluster.launch("standby");
  try {
    const isInSync = async () => (await standbyLag(library.replicator)) === 0 || undefined;
    await waitFor("the standby to catch up", isInSync, SYNC_MS);
    const syncMs = performance.now() - beginMs;
    const row = (name: string, ms: number): Row => ({
      name,
      opsPerSecond: (ENTRIES / ms) * 1000,
      p50Ms: ms,
      p99Ms: ms,
      cpuCores: Number.NaN,
    });
    const rows = [
      row("initial load, standalone", fillMs),
      row("full sync, including the standby's start", syncMs),
    ];
    printTable(`ha_standby: ${ENTRIES.toLocaleString("en-US")} entries`, rows);
    saveResults("ha-full-sync", rows);
  } finally {
    await server.kill("SIGTERM");
    await library.close();
  }
}
