import { type MessagePort, workerData } from "node:worker_threads";
import { collectOnRequest } from "../../runtime/node/garbage-collection.ts";
import { connectCalls, serveCalls } from "../../threads/thread-calls.ts";
import type { FilesHost } from "../protocol.ts";
import { fileHandlers } from "./handlers.ts";

collectOnRequest();

const { port, hostPort } = workerData as Record<"port" | "hostPort", MessagePort>;
const host = connectCalls<FilesHost>(hostPort);
serveCalls(
  port,
  fileHandlers({
    send: (...args) => host.call("send", args),
    resume: (...args) => host.call("resume", args),
    fail: (...args) => host.tell("fail", args),
    restart: () => host.tell("restart", []),
    reportCorruption: (...args) => host.tell("reportCorruption", args),
    whenReadable: () => host.call("whenReadable", []),
    confirmLeadership: (...args) => host.call("confirmLeadership", args),
    report: (...args) => host.tell("report", args),
    log: (...args) => host.tell("log", args),
  }),
);
// Ends this thread only.
port.on("close", () => process.exit());
