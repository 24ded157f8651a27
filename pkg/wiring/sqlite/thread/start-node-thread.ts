import type { Worker, WorkerOptions } from "node:worker_threads";
import type { Logger } from "../../../runtime/index.ts";
import { WIDE_THREAD_LIMITS } from "../../../runtime/node/thread-limits.ts";
import { startThread, threadProgram } from "../../../runtime/node/threads.ts";
import { blockingChannel } from "../../../sqlite/blocking-port.ts";
import { NodeClient } from "../../../sqlite/remote/node-client.ts";
import type { NodeThreadData } from "./thread-messages.ts";

/** Starts the thread of `sqlite-node-worker.ts`, and returns at once. */
export function startNodeThread(
  role: NodeThreadData["role"],
  logger: Logger,
  options?: WorkerOptions,
): { readonly worker: Worker; readonly client: NodeClient } {
  const [own, channel] = blockingChannel();
  const worker = startThread(threadProgram("sqlite-node-worker", import.meta.url), {
    ...options,
    name: "sqlite node",
    workerData: { channel, role } satisfies NodeThreadData,
    transferList: role.kind === "handle" ? [channel.port, role.functionPort.port] : [channel.port],
    resourceLimits: WIDE_THREAD_LIMITS,
  });
  const client = new NodeClient(own, logger);
  worker.on("error", ({ message }) => client.onThreadLost(message));
  return { worker, client };
}
