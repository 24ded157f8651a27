import { type MessagePort, parentPort } from "node:worker_threads";
import type { Logger } from "../../runtime/index.ts";
import { serveStateMachine } from "../../state-machine/state-machine-port.ts";
import { connectCalls, serveCalls } from "../../threads/thread-calls.ts";
import type { StorageWriter, WriterDeps } from "./local-writer.ts";
import type { WorkerLogLine, WriterWorkerData } from "./worker-messages.ts";

/** A dedicated writer thread serves `detach`, and a shared one serves `lodge`. */
interface PlacementCalls {
  detach(): Promise<void>;
  lodge(setup: unknown, port: MessagePort): void;
}

export interface WriterCalls extends Omit<StorageWriter, "machine">, PlacementCalls {
  connect(port: MessagePort): void;
}

/** Forwards log lines to the parent thread. */
const logger: Logger = {
  log: (level, event, message, fields) =>
    parentPort?.postMessage({ level, event, message, fields } satisfies WorkerLogLine),
  child: () => logger,
};

export function toWriterDeps({ settings, owner, keeper }: WriterWorkerData): WriterDeps {
  return { settings, owner: connectCalls(owner), maintenance: connectCalls(keeper), logger };
}

/** Serves the thread that opened the storage. Others get their own ports through `connect`. */
export function serveWriter(
  control: MessagePort,
  writer: StorageWriter,
  extraHandlers: Partial<PlacementCalls>,
): void {
  serveCalls(control, {
    open: () => writer.open(),
    connect: (port) => serveStateMachine(port, writer.machine),
    commit: () => writer.commit(),
    write: (command) => writer.write(command),
    conflictNews: (after) => writer.conflictNews(after),
    findRequest: (requestId) => writer.findRequest(requestId),
    usersChecksum: () => writer.usersChecksum(),
    setPosition: (position) => writer.setPosition(position),
    close: () => writer.close(),
    ...extraHandlers,
  } satisfies Omit<WriterCalls, keyof PlacementCalls>);
}
