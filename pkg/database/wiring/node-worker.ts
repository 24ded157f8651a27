import { type MessagePort, workerData } from "node:worker_threads";
import { collectOnRequest } from "../../runtime/node/garbage-collection.ts";
import { trimAllocator } from "../../runtime/node/trim-allocator.ts";
import type { WriterWorkerData } from "../../storage/index.ts";
import { serveSharedWriter } from "../../storage/threads/serve-shared-writer.ts";
import type { ReplicationSetup } from "../../wiring/worker-messages.ts";

collectOnRequest(trimAllocator);

/**
 * Entry point of the worker thread that runs the state machine and, once the node starts, the
 * replication protocol and the WAL. Sharing one thread lets a log entry be committed and applied
 * without a thread switch. Entries that take long to apply are applied in another thread.
 */
serveSharedWriter<ReplicationSetup>(
  workerData as WriterWorkerData,
  async (stateMachine, setup, port: MessagePort) => {
    const { runReplication } = await import("../../wiring/run-replication.ts");
    await runReplication(setup, stateMachine, port);
  },
);
