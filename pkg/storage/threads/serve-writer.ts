import { type MessagePort, parentPort } from "node:worker_threads";
import type { Position } from "../../base/index.js";
import type { Logger } from "../../runtime/index.js";
import { serveStateMachine } from "../../state-machine/state-machine-port.js";
import { CallClient, type Handlers, serveCalls } from "../../threads/thread-calls.js";
import type { DecodedCommand } from "../graph/commands.js";
import type { StorageWriter, WriterDeps } from "./local-writer.js";
import type { WorkerLogLine, WriterWorkerData } from "./worker-messages.js";

/** Forwards log lines to the parent thread. */
const logger: Logger = {
  log: (level, event, message, fields) =>
    parentPort?.postMessage({ level, event, message, fields } satisfies WorkerLogLine),
  child: () => logger,
};

export function toWriterDeps({ settings, owner, keeper }: WriterWorkerData): WriterDeps {
  return { settings, owner: new CallClient(owner), maintenance: new CallClient(keeper), logger };
}

/**
 * Serves, in the writer thread, the RPC calls of the thread that opened the storage. Other threads
 * get their own message ports, so that they can call the writer directly.
 * @param extraHandlers - additional methods to serve
 */
export function serveWriter(
  control: MessagePort,
  writer: StorageWriter,
  extraHandlers: Handlers,
): void {
  serveCalls(control, {
    open: () => writer.open(),
    connect: (port: MessagePort) => serveStateMachine(port, writer.machine),
    commit: () => writer.commit(),
    write: (command: DecodedCommand) => writer.write(command),
    conflictNews: (after: number) => writer.conflictNews(after),
    findRequest: (requestId: string) => writer.findRequest(requestId),
    setPosition: (position: Position) => writer.setPosition(position),
    close: () => writer.close(),
    ...extraHandlers,
  });
}
