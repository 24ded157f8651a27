import { workerData } from "node:worker_threads";
import { serveWriting, toWritingParts } from "./serve-writing.js";
import type { WriterWorkerData } from "./worker-messages.js";
import { WritingHere } from "./writing.js";

/** Entry point of the dedicated writer thread. */
const data = workerData as WriterWorkerData;
const writing = new WritingHere(toWritingParts(data));
serveWriting(data.control, writing, { leave: () => writing.leave() });
