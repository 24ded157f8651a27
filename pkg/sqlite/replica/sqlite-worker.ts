import { type MessagePort, workerData } from "node:worker_threads";
import { collectOnRequest } from "../../runtime/node/garbage-collection.ts";
import { serveCalls } from "../../threads/thread-calls.ts";
import { scanHandlers, writerHandlers } from "./handlers.ts";

collectOnRequest();

const { role, port } = workerData as { role: "writer" | "scan"; port: MessagePort };
serveCalls(port, role === "writer" ? writerHandlers(port) : scanHandlers());
// Ends this thread only. A preloaded module may have left a timer that would keep it running.
port.on("close", () => process.exit());
