import { workerData } from "node:worker_threads";
import { collectOnRequest } from "../../runtime/node/garbage-collection.js";
import { LocalWriter } from "./local-writer.js";
import { serveWriter, toWriterDeps } from "./serve-writer.js";
import type { WriterWorkerData } from "./worker-messages.js";

collectOnRequest();

/** Entry point of the dedicated writer thread. */
const data = workerData as WriterWorkerData;
const writer = new LocalWriter(toWriterDeps(data));
serveWriter(data.control, writer, { detach: () => writer.detach() });
