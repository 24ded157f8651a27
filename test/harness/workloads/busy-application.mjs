// An application that embeds the library and blocks either its main thread or the SQLite writer.
// usage: busy-application.mjs DATA_DIR main|writer MILLISECONDS [THREADS]; prints one JSON
// document.
import { monitorEventLoopDelay } from "node:perf_hooks";
import { createReplicator, loadConfig } from "../../../dist/lib/index.js";
import { encodeOperations, openSqliteStorage } from "../../../dist/lib/storage.js";

const NODES = 40_000;
const [dataDir, what, milliseconds, threads = "worker"] = process.argv.slice(2);
const { config } = loadConfig({ overrides: { data_dir: dataDir, "cluster.threads": threads } });
// As in the server, the WAL and the state machine share one worker thread.
const writerProgram =
  threads === "worker" ? new URL("../../../dist/lib/node-worker.js", import.meta.url) : undefined;
const path = `${dataDir}/graph.db`;
const storage = await openSqliteStorage({ path, threads: "worker", writerProgram });
const replicator = createReplicator(config, storage);
await replicator.start();
const apply = (operations) => replicator.apply(encodeOperations(operations), { timeoutMs: 60_000 });

const ownDelay = monitorEventLoopDelay();
ownDelay.enable();
let longestMs = 0;
if (what === "main") {
  const writes = Array.from({ length: 500 }, (_, n) => apply([{ op: "put_node", id: `n${n}` }]));
  await writes[0];
  const start = performance.now();
  while (performance.now() - start < Number(milliseconds));
  longestMs = performance.now() - start;
  await Promise.all(writes);
} else {
  for (let from = 0; from < NODES; from += 5000) {
    const ids = Array.from({ length: 5000 }, (_, n) => from + n);
    const properties = (n) => ({ a: `a${n}`, b: `b${n}` });
    await apply(
      ids.map((n) => ({ op: "put_node", id: `n${n}`, labels: ["L"], properties: properties(n) })),
    );
  }
  // Each constraint scans every node, so their number sets how long one command blocks the writer.
  let made = 0;
  const constrain = async (count) => {
    const start = performance.now();
    const schema = { op: "create_schema", type: "exists", label: "L", properties: ["a"] };
    await apply(Array.from({ length: count }, () => ({ ...schema, name: `c${made++}` })));
    return performance.now() - start;
  };
  const oneMs = Math.min(await constrain(1), await constrain(1), await constrain(1));
  longestMs = await constrain(Math.ceil((2 * Number(milliseconds)) / oneMs));
}
// Without a worker thread, replication has the event loop delay of the main thread.
const { loopDelay = { maxMs: ownDelay.max / 1e6 } } = await replicator.metrics();
await replicator.shutdown();
process.stdout.write(JSON.stringify({ longestMs, loopDelay }));
