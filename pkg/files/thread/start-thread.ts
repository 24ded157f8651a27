import { MessageChannel } from "node:worker_threads";
import { once } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { THREAD_LIMITS } from "../../runtime/node/thread-limits.ts";
import { startThread, threadProgram } from "../../runtime/node/threads.ts";
import { connectCalls, type Remote, serveCalls } from "../../threads/thread-calls.ts";
import type { FilesHost } from "../protocol.ts";
import type { FileHandlers } from "./handlers.ts";

export interface FilesThread {
  readonly calls: Remote<FileHandlers>;
  /** Why the thread has ended by itself. Every call then fails, and so does every commit. */
  failure: string | undefined;
  stop(): Promise<void>;
}

/** Hashing and copying must not delay the threads that send heartbeats and serve sessions. */
export function startFilesThread(host: FilesHost): FilesThread {
  const [toThread, toHost] = [new MessageChannel(), new MessageChannel()];
  const worker = startThread(threadProgram("files-worker", import.meta.url), {
    name: "files",
    workerData: { port: toThread.port2, hostPort: toHost.port2 },
    transferList: [toThread.port2, toHost.port2],
    resourceLimits: THREAD_LIMITS,
  });
  serveCalls(toHost.port1, { ...host });
  const calls = connectCalls<FileHandlers>(toThread.port1);
  const exited = new Promise((resolve) => worker.once("exit", resolve));
  const thread: FilesThread = {
    calls,
    failure: undefined,
    stop: once(async () => {
      calls.fail(new ReplicationError("SHUTTING_DOWN", "the node is stopping"));
      calls.close();
      await exited;
    }),
  };
  worker.on("error", ({ message }) => {
    thread.failure = `the thread of the files has failed: ${message}`;
    calls.fail(
      new ReplicationError("STORAGE_FAILED", thread.failure, { hint: "restart the node" }),
    );
  });
  return thread;
}
