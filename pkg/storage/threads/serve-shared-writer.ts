import type { MessagePort } from "node:worker_threads";
import type { StateMachine } from "../../replication/ports/index.js";
import { systemTimers, whenDone } from "../../runtime/node/index.js";
import { MovableWriting } from "./movable-writing.js";
import { serveWriting, toWritingParts } from "./serve-writing.js";
import type { WriterWorkerData } from "./worker-messages.js";
import { Reading, WritingHere } from "./writing.js";
import { WritingApart } from "./writing-apart.js";

/**
 * Entry point of a writer thread that also hosts other work; see `WriterPortSource.lodge`.
 * @param lodge - starts the hosted work. `port` is connected to the caller that requested it.
 */
export function serveSharedWriter<Setup>(
  data: WriterWorkerData,
  lodge: (stateMachine: StateMachine, setup: Setup, port: MessagePort) => void,
): void {
  const parts = toWritingParts(data);
  const writing = new MovableWriting({
    here: () => new WritingHere(parts),
    apart: () => new WritingApart(parts),
    reading: (commit) => new Reading(parts, commit),
    timers: systemTimers,
    later: whenDone,
  });
  serveWriting(data.control, writing, {
    lodge: (setup: Setup, port: MessagePort) => {
      writing.share();
      lodge(writing.machine, setup, port);
    },
  });
}
