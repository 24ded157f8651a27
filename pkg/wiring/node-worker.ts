import { type MessagePort, workerData } from "node:worker_threads";
import { serveSharedWriter, type WriterWorkerData } from "../storage/index.js";
import type { ReplicationSetup } from "./worker-messages.js";

/**
 * The worker that runs both the state machine and, once the node starts, the log, so that an entry
 * is committed and applied without a thread switch. Long-running work is applied in another thread.
 */
serveSharedWriter<ReplicationSetup>(
  workerData as WriterWorkerData,
  async (stateMachine, setup, port: MessagePort) => {
    const { runReplication } = await import("./run-replication.js");
    await runReplication(setup, stateMachine, port);
  },
);
