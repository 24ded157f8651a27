import { cpSync, rmSync } from "node:fs";
import path from "node:path";
import { type Build, compareBuilds, type Timing, timed } from "./support/builds.ts";
import { openLibrary, pairCluster, standbyLag } from "./support/pair.ts";
import { cpuSeconds, waitFor } from "./support/processes.ts";
import { printTable, saveResults } from "./support/report.ts";

const ENTRIES = Number(process.env.BENCH_ENTRIES ?? 1_000_000);
const LOAD = { bytes: 64, keys: ENTRIES };
const IN_FLIGHT = 2_000;
const COMPACT_MS = 60_000;
const SYNC_MS = 600_000;

/** Writes in standalone mode and compacts the WAL, so that a standby needs a snapshot. */
async function fill(dataDir: string, { api }: Build): Promise<void> {
  const env = {
    NORNICDB_CLUSTER_NODE_ID: "primary",
    NORNICDB_DATA_DIR: dataDir,
    NORNICDB_CLUSTER_DATA_DIR: path.join(dataDir, "replication"),
  };
  const library = await openLibrary(env, LOAD, api.openSqliteStorage, api);
  try {
    let left = ENTRIES;
    const writer = async () => {
      while (left-- > 0) await library.write();
    };
    await Promise.all(Array.from({ length: IN_FLIGHT }, writer));
    await library.replicator.order("compact", {}, { timeoutMs: COMPACT_MS });
  } finally {
    await library.close();
  }
}

async function sync(filled: string, directory: string, { api, nornicd }: Build): Promise<Timing> {
  rmSync(directory, { recursive: true, force: true });
  cpSync(filled, path.join(directory, "primary"), { recursive: true });
  const cluster = await pairCluster(directory);
  cluster.programs.set("standby", nornicd);
  const library = await openLibrary(
    cluster.environmentOf("primary"),
    LOAD,
    api.openSqliteStorage,
    api,
  );
  try {
    const { ms, cpuMs } = await timed(async () => {
      await cluster.launch("standby");
      const isInSync = async () => (await standbyLag(library.replicator)) === 0 || undefined;
      await waitFor("the standby to catch up", isInSync, SYNC_MS);
    });
    return { ms, cpuMs: cpuMs + 1_000 * cpuSeconds(cluster.node("standby").process) };
  } finally {
    await cluster.node("standby").kill("SIGTERM");
    await library.close();
  }
}

/** Measures how long an empty standby takes to start, receive a snapshot and get in sync. */
export async function benchFullSync(directory: string): Promise<void> {
  const rows = await compareBuilds("full sync", ENTRIES, async (build) => {
    const filled = path.join(directory, build.name);
    await fill(filled, build);
    return () => sync(filled, path.join(directory, "pair"), build);
  });
  printTable(`ha_standby: ${ENTRIES.toLocaleString("en-US")} entries`, rows);
  saveResults("ha-full-sync", rows);
}
