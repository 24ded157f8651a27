import { type MessagePort, parentPort } from "node:worker_threads";
import type { Position } from "../../base/index.js";
import type { Logger } from "../../runtime/index.js";
import type { DecodedCommand } from "../graph/commands.js";
import { serveStateMachine } from "./state-machine-port.js";
import { CallClient, type Handlers, serveCalls } from "./thread-calls.js";
import type { WorkerLogLine, WriterWorkerData } from "./worker-messages.js";
import type { Writing, WritingParts } from "./writing.js";

/** Forwards log lines to the parent thread. */
const logger: Logger = {
  log: (level, event, message, fields) =>
    parentPort?.postMessage({ level, event, message, fields } satisfies WorkerLogLine),
  child: () => logger,
};

export function toWritingParts({ settings, owner, keeper }: WriterWorkerData): WritingParts {
  return { settings, owner: new CallClient(owner), keeper: new CallClient(keeper), logger };
}

/**
 * Serves the storage owner's calls in the writer thread. Other threads get their own ports, so
 * their calls bypass the owner's thread.
 * @param extraHandlers - additional methods to serve
 */
export function serveWriting(control: MessagePort, writing: Writing, further: Handlers): void {
  serveCalls(control, {
    open: () => writing.open(),
    connect: (port: MessagePort) => serveStateMachine(port, writing.machine),
    commit: () => writing.commit(),
    write: (command: DecodedCommand) => writing.write(command),
    conflictNews: (after: number) => writing.conflictNews(after),
    setPosition: (position: Position) => writing.setPosition(position),
    close: () => writing.close(),
    ...further,
  });
}
