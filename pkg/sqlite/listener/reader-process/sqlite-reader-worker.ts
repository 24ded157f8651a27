/** The program of a reader process. Its arguments are the database file and the node's pid. */

import { isMainThread, Worker } from "node:worker_threads";
import { messageOf } from "../../../base/message-of.ts";
import { collectThisThread } from "../../../runtime/node/garbage-collection.ts";
import { systemClock, systemTimers } from "../../../runtime/node/time.ts";
import { trimAllocator } from "../../../runtime/node/trim-allocator.ts";
import { processPort } from "../../../threads/process-port.ts";
import { sendProgress, serveCalls } from "../../../threads/thread-calls.ts";
import { toRejection } from "../../errors.ts";
import { SQLITE_LIMITS } from "../../limits.ts";
import { type PooledReader, ReaderPool } from "../../session/reader-pool.ts";
import type { ResultRoom } from "../../session/result-room.ts";
import { classify } from "../../sql/classify.ts";
import { pointReadVersion } from "./point-reads.ts";
import type { ReaderCalls, ReadRequest, ReadResponse } from "./protocol.ts";
import { isSmallResult } from "./read-profile.ts";

const GARBAGE_BYTES_MAX = 24 * 1024 * 1024;
const BATCH_MS_MAX = 5;

const argv = process.argv.slice(2);
const [file = "", nodePid] = argv;
const pool = new ReaderPool(file);
const pinned = new Map<number, PooledReader>();
let collectedBytes = process.memoryUsage.rss();

function run(request: ReadRequest, room: ResultRoom | undefined): ReadResponse {
  const reader = pinned.get(request.id) ?? pool.acquire();
  try {
    if (request.kind === "read") return read(reader, request, room);
    if (request.kind === "describe") return { value: reader.describe(classify(request.sql)) };
    if (request.kind === "release") return { value: pinned.delete(request.id) };
    pinned.set(request.id, reader);
    return { value: reader.pin() };
  } finally {
    if (!pinned.has(request.id)) pool.release(reader);
  }
}

function read(
  reader: PooledReader,
  { sql, params, session, classifies }: Extract<ReadRequest, { kind: "read" }>,
  room: ResultRoom | undefined,
): ReadResponse {
  const startMs = systemClock.monotonicMs();
  const value = reader.read(classify(sql), params, session, room);
  // Its time counts too, because the listener would compile a point read in its own thread.
  const pointVersion = classifies ? pointReadVersion(reader.connection, sql, params) : undefined;
  const isShort =
    systemClock.monotonicMs() - startMs < SQLITE_LIMITS.shortQueryMs && isSmallResult(value);
  return { value, isShort, pointVersion };
}

function respond(requests: readonly ReadRequest[], room?: ResultRoom): ReadResponse[] {
  const endMs = systemClock.monotonicMs() + BATCH_MS_MAX;
  const responses: ReadResponse[] = [];
  for (const request of requests) {
    try {
      responses.push(run(request, room));
    } catch (error) {
      responses.push({
        error: toRejection(error) ?? { code: "STORAGE_FAILED", message: messageOf(error) },
      });
    }
    // A large result has used up some of `room`.
    if (responses.at(-1)?.isShort === false || systemClock.monotonicMs() >= endMs) break;
  }
  return responses;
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
