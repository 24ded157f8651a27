/** The program of a reader process. Its arguments are the database file and the node's pid. */

import { isMainThread, Worker } from "node:worker_threads";
import { messageOf } from "../../base/message-of.js";
import { collectThisThread } from "../../runtime/node/garbage-collection.js";
import { systemTimers } from "../../runtime/node/time.js";
import { trimAllocator } from "../../runtime/node/trim-allocator.js";
import { processPort } from "../../threads/process-port.js";
import { sendProgress, serveCalls } from "../../threads/thread-calls.js";
import { toRejection } from "../errors.js";
import { SQLITE_LIMITS } from "../limits.js";
import { type PooledReader, ReaderPool } from "../session/reader-pool.js";
import { classify } from "../sql/classify.js";
import type { ReaderCalls, ReadRequest, ReadResponse } from "./protocol.js";

const GARBAGE_BYTES_MAX = 24 * 1024 * 1024;

const argv = process.argv.slice(2);
const [file = "", nodePid] = argv;
const pool = new ReaderPool(file);
const pinned = new Map<number, PooledReader>();
let collectedBytes = process.memoryUsage.rss();

function run(request: ReadRequest): unknown {
  const reader = pinned.get(request.id) ?? pool.acquire();
  try {
    if (request.kind === "read")
      return reader.read(classify(request.sql), request.params, request.session, request.room);
    if (request.kind === "describe") return reader.describe(classify(request.sql));
    if (request.kind === "release") return pinned.delete(request.id);
    pinned.set(request.id, reader);
    return reader.pin();
  } finally {
    if (!pinned.has(request.id)) pool.release(reader);
  }
}

function respond(request: ReadRequest): ReadResponse {
  try {
    return { value: run(request) };
  } catch (error) {
    return { error: toRejection(error) ?? { code: "STORAGE_FAILED", message: messageOf(error) } };
  }
}

/** The node's memory monitor cannot reach this process, which shares its container. */
function collectIfGrown(): void {
  if (process.memoryUsage.rss() < collectedBytes + GARBAGE_BYTES_MAX) return;
  collectThisThread();
  trimAllocator();
  collectedBytes = process.memoryUsage.rss();
}

/** Runs in a second thread, because an endless query would otherwise outlive a killed node. */
function watchNode(): void {
  if (process.ppid !== Number(nodePid)) process.kill(process.pid, "SIGKILL");
  systemTimers.after(SQLITE_LIMITS.abandonedQueryMs, watchNode);
}

if (isMainThread) {
  // A signal to the process group must not fail the queries that the node is draining.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => {});
  process.on("disconnect", () => process.exit());
  const port = processPort(process, (reply) => process.send?.(reply, collectIfGrown));
  serveCalls(port, { run: respond } satisfies ReaderCalls);
  sendProgress(port);
  new Worker(new URL(import.meta.url), { argv });
} else watchNode();
