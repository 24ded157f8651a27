/** The thread that runs or reaches a SQLite node while the application's thread is blocked. */

import { workerData } from "node:worker_threads";
import { send } from "../../../sqlite/blocking-port.ts";
import type { ToNodeThread } from "../../../sqlite/remote/protocol.ts";
import type { NodeThreadData, Post } from "./thread-messages.ts";

const { channel, role } = workerData as NodeThreadData;
const post: Post = (message) => send(channel, message);

// A blocked caller receives no event of its worker. The role loads later, because that can fail too.
process.on("uncaughtExceptionMonitor", (error) => post({ kind: "exit", reason: String(error) }));
process.on("exit", (code) => post({ kind: "exit", reason: `it exited with code ${code}` }));

const running =
  role.kind === "handle"
    ? (await import("./handle-role.ts")).serveHandle(role, post)
    : (await import("./drivers-role.ts")).serveDrivers(role, post);

channel.port.on("message", (message: ToNodeThread) => {
  if (message.kind === "ping") return post({ kind: "pong" });
  running.onMessage(message);
  // Ends this thread only. Terminating it from outside could abort the process inside better-sqlite3.
  if (message.kind === "exit") process.exit();
});
