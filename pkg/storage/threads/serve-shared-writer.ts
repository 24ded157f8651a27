import type { MessagePort } from "node:worker_threads";
import type { StateMachine } from "../../replication/ports/index.ts";
import { nextTick, systemClock, systemTimers } from "../../runtime/node/time.ts";
import { BackgroundReader, LocalWriter } from "./local-writer.ts";
import { MigratingWriter } from "./migrating-writer.ts";
import { serveWriter, toWriterDeps } from "./serve-writer.ts";
import type { WriterWorkerData } from "./worker-messages.ts";
import { WorkerWriter } from "./writer-proxy.ts";

/**
 * Entry point of the thread that writes to the store and also runs another component, such as
 * replication.
 * @param lodge - starts that component in this thread. Its `port` argument is connected to the
 * thread that requested the start.
 */
export function serveSharedWriter<Setup>(
  data: WriterWorkerData,
  lodge: (stateMachine: StateMachine, setup: Setup, port: MessagePort) => void,
): void {
  const deps = toWriterDeps(data);
  const writer = new MigratingWriter({
    local: () => new LocalWriter(deps),
    worker: () => new WorkerWriter(deps),
    reader: (commit) => new BackgroundReader(deps, commit),
    timers: systemTimers,
    clock: systemClock,
    later: nextTick,
  });
  serveWriter(data.control, writer, {
    lodge: (setup: Setup, port: MessagePort) => {
      writer.share();
      lodge(writer.machine, setup, port);
    },
  });
}
