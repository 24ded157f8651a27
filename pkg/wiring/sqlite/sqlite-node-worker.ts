/** The thread of a SQLite node that must serve clients while the application's thread is blocked. */

import { parentPort, workerData } from "node:worker_threads";
import { noMetrics } from "../../runtime/index.js";
import { systemTimers } from "../../runtime/node/time.js";
import { relayFunctions } from "../../sqlite/remote/function-relay.js";
import { NodeServer } from "../../sqlite/remote/node-server.js";
import { type ToNodeThread, toFailure } from "../../sqlite/remote/protocol.js";
import { forwardingLogger } from "../forwarding-logger.js";
import { MetricBatcher, observedMetrics } from "../forwarding-metrics.js";
import type { FromWorker } from "../worker-messages.js";
import { openInThisThread } from "./open-in-this-thread.js";
import { type NodeThreadData, type NodeThreadMessage, unpackConfig } from "./thread-messages.js";

const data = workerData as NodeThreadData;
const post = (message: NodeThreadMessage | FromWorker): void => parentPort?.postMessage(message);
const batcher = new MetricBatcher(systemTimers, (updates) =>
  post({ kind: "metric_updates", updates }),
);
// The node needs only the names. Calls go through the relay.
const transactions = Object.fromEntries(data.functionNames.map((name) => [name, () => {}]));
let server: NodeServer | undefined;

parentPort?.on("message", (message: ToNodeThread | { readonly kind: "exit" }) => {
  if (message.kind !== "exit") return server?.onMessage(message);
  batcher.flush();
  // Ends this thread only. Terminating it from outside could abort the process inside better-sqlite3.
  process.exit();
});

try {
  await openInThisThread(
    unpackConfig(data.config),
    { ...data.definition, transactions },
    {
      logger: forwardingLogger(post),
      limits: data.limits,
      metrics: data.forwardsMetrics
        ? observedMetrics(noMetrics, (update) => batcher.add(update))
        : undefined,
      relayFunctions: (writer) => relayFunctions(writer, data.functionPort, systemTimers),
      onCreated(node, { feed }) {
        server = new NodeServer(node, post);
        node.shareFile(() => post({ kind: "recall" }));
        feed.listeners.add(() => server?.publishStatus());
      },
      onStopped: () => post({ kind: "stopped" }),
    },
  );
  server?.onStarted();
  post({ kind: "opened" });
} catch (error) {
  post({ kind: "opened", ...toFailure(error) });
}
