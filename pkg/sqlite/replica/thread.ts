import { MessageChannel } from "node:worker_threads";
import { ReplicationError } from "../../replication/errors.ts";
import { StateMachineError } from "../../replication/ports/state-machine.ts";
import { THREAD_LIMITS } from "../../runtime/node/thread-limits.ts";
import { startThread } from "../../runtime/node/threads.ts";
import { connectCalls, type Remote } from "../../threads/thread-calls.ts";
import type { scanHandlers, writerHandlers } from "./handlers.ts";

interface Roles {
  readonly writer: ReturnType<typeof writerHandlers>;
  readonly scan: ReturnType<typeof scanHandlers>;
}

export interface Thread<Role extends keyof Roles> {
  readonly calls: Remote<Roles[Role]>;
  /** Waits for the current call: terminating a thread inside better-sqlite3 can abort the process. */
  stop(): Promise<void>;
}

export function closedError(): ReplicationError {
  return new ReplicationError("CLOSED", "the database is closed");
}

export function startSqliteThread<Role extends keyof Roles>(
  program: URL,
  role: Role,
): Thread<Role> {
  const { port1, port2: port } = new MessageChannel();
  const worker = startThread(program, {
    name: `sqlite ${role}`,
    workerData: { role, port },
    transferList: [port],
    resourceLimits: THREAD_LIMITS,
    // A socket closes the descriptor of its pipe. Node.js would close that number again at the exit.
    trackUnmanagedFds: role !== "writer",
  });
  const calls = connectCalls<Roles[Role]>(port1);
  const exited = new Promise((resolve) => worker.once("exit", resolve));
  worker.on("error", ({ message }) =>
    calls.fail(new StateMachineError("STORAGE_FAILED", `the ${role} thread failed: ${message}`)),
  );
  return {
    calls,
    async stop() {
      calls.fail(closedError());
      calls.close();
      await exited;
    },
  };
}
