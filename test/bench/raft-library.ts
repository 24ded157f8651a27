import { mkdirSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { createReplicator, loadConfig, type Replicator } from "../../pkg/api/index.ts";
import { databaseFile } from "../../pkg/data-dir/layout.ts";
import { encodeOperations, openSqliteStorage } from "../../pkg/storage/index.ts";
import { closedLoop, interleave } from "./support/closed-loop.ts";
import { benchCluster, type Server, waitFor } from "./support/processes.ts";
import { printTable, saveResults } from "./support/report.ts";

const IN_FLIGHT = [1, 64, 256, 1024];
const KEYS = 100_000;
const VALUE = "v".repeat(256);

const keyOf = (number: number) => `key${String((number * 7919) % KEYS).padStart(13, "0")}`;

/** Transfers leadership to the replicator in this process. */
async function lead(replicator: Replicator, other: Server): Promise<void> {
  const body = JSON.stringify({ target: replicator.nodeId() });
  const headers = { "content-type": "application/json" };
  const url = `${other.url}/admin/cluster/transfer-leadership`;
  await waitFor("this process to lead", async () => {
    if (replicator.isLeader()) return true;
    await (await fetch(url, { method: "POST", headers, body })).text();
    return undefined;
  });
}

/** Measures quorum writes with the library as the leader of three nodes. */
export async function benchClusterLibrary(): Promise<void> {
  const directory = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  const voters = ["n1", "n2", "n3"];
  const cluster = await benchCluster(directory, voters, { mode: "raft", voters });
  const starting = voters.slice(1).map((id) => cluster.launch(id));
  const { config } = loadConfig({ env: cluster.environmentOf("n1") });
  mkdirSync(config.dataDir, { recursive: true });
  const storage = await openSqliteStorage({ path: databaseFile(config), threads: "worker" });
  const replicator = createReplicator(config, storage);
  try {
    await replicator.start();
    const servers = await Promise.all(starting);
    await lead(replicator, servers[0] as Server);
    let sequence = 0;
    const write = async () => {
      const number = sequence++;
      const properties = { value: VALUE, number };
      await replicator.apply(encodeOperations([{ op: "put_node", id: keyOf(number), properties }]));
    };
    const rows = await interleave(
      IN_FLIGHT.map((inFlight) => ({
        name: `library in a cluster, ${inFlight} in flight`,
        run: () => closedLoop(inFlight, write),
      })),
    );
    printTable("raft, library as the leader of three: writes of 256 bytes", rows);
    saveResults("raft-library", rows);
  } finally {
    await replicator.shutdown();
    await cluster.destroy("SIGTERM");
  }
}
