import { workerData } from "node:worker_threads";
import { collectOnRequest } from "../../runtime/node/garbage-collection.ts";
import { LocalWriter } from "./local-writer.ts";
import { serveWriter, toWriterDeps } from "./serve-writer.ts";
import type { WriterWorkerData } from "./worker-messages.ts";

collectOnRequest();

/** Entry point of the dedicated writer thread. */
const data = workerData as WriterWorkerData;
const writer = new LocalWriter(toWriterDeps(data));
serveWriter(data.control, writer, { detach: () => writer.detach() });
