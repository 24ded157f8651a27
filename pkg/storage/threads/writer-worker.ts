import { workerData } from "node:worker_threads";
import { serveWriter, toWriterDeps } from "./serve-writing.js";
import type { WriterWorkerData } from "./worker-messages.js";
import { LocalWriter } from "./writing.js";

/** Entry point of the dedicated writer thread. */
const data = workerData as WriterWorkerData;
const writer = new LocalWriter(toWriterDeps(data));
serveWriter(data.control, writer, { leave: () => writer.leave() });
