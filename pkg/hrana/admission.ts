/** Admits requests by the memory that their JSON and their SQL expand to. */

import { jsonSize } from "../admin/memory/json-size.ts";
import { MEMORY_LIMITS } from "../admin/memory/limits.ts";
import { ReplicationError } from "../replication/errors.ts";
import type { HranaContext } from "./context.ts";
import { type Allocation, DECODED_FACTOR } from "./memory.ts";
import { type Fields, parseMessage, type StreamRequest } from "./requests.ts";
import { sqlBytes } from "./sql-size.ts";

/** With these sizes, `DECODED_FACTOR` covers a list of arguments, but not denser JSON. */
const CONTAINER_BYTES = 32;
const ITEM_BYTES = 8;
/** The parser's stack, the parsed values, and the request that is decoded from them. */
const VALUE_COPIES = 3;
const COUNTED_BYTES_MIN = 512;
/** Statements that need no I/O would otherwise keep probes and other clients waiting. */
const STATEMENTS_PER_TURN = 256;

/**
 * Parses a message whose bytes `memory` already counts, after reserving for its values.
 * @throws ReplicationError `INVALID`, `TOO_LARGE` or `OVERLOADED`
 */
export function admitMessage(context: HranaContext, bytes: Buffer, memory: Allocation): Fields {
  if (bytes.length < COUNTED_BYTES_MIN) return parseMessage(bytes);
  const { parsedBytesMax, responseBytesMax } = context.limits;
  const { containers, items } = jsonSize(bytes);
  const valueBytes = containers * CONTAINER_BYTES + items * ITEM_BYTES;
  const excess = valueBytes - bytes.length * DECODED_FACTOR;
  if (VALUE_COPIES * valueBytes > parsedBytesMax || (excess > 0 && valueBytes > responseBytesMax))
    throw tooLarge("its JSON has too many values for the node's memory");
  if (excess > 0) memory.reserve(excess);
  return parseMessage(bytes);
}

/**
 * Calls `run` once there is memory for compiling the statements of these requests.
 * @throws ReplicationError `TOO_LARGE` or `OVERLOADED`, as a rejection
 */
export function admitSql<T>(
  context: HranaContext,
  requests: readonly StreamRequest[],
  run: () => Promise<T>,
): Promise<T> {
  const { parsedBytesMax, chunkBytes } = context.limits;
  const bytes = sqlBytes(requests, parsedBytesMax);
  if (bytes > parsedBytesMax)
    return Promise.reject(
      tooLarge(`its SQL needs more than ${parsedBytesMax} bytes of memory to compile`),
    );
  return bytes <= chunkBytes ? run() : runReserved(context, bytes, run);
}

async function runReserved<T>(
  { parsing, makeRoom }: HranaContext,
  bytes: number,
  run: () => Promise<T>,
): Promise<T> {
  // It overtakes if it fits, because its transaction may hold the lock that the others wait for.
  const release =
    parsing.tryAcquire(bytes) ??
    (await parsing.acquire(bytes, { timeoutMs: MEMORY_LIMITS.waitMs }));
  if (release === undefined) {
    const message = "the request was not executed: other large statements hold the node's memory";
    throw new ReplicationError("OVERLOADED", message, { hint: "retry shortly" });
  }
  try {
    await makeRoom?.(bytes);
    return await run();
  } finally {
    release();
  }
}

/** Whether a request must await `nextTurn` before its statement at this position. */
export function endsTurn(at: number): boolean {
  return at > 0 && at % STATEMENTS_PER_TURN === 0;
}

export function nextTurn({ timers }: HranaContext): Promise<void> {
  return new Promise((resolve) => timers.soon(resolve));
}

function tooLarge(cause: string): ReplicationError {
  return new ReplicationError("TOO_LARGE", `the request was not executed: ${cause}`, {
    hint: "split it, or raise NORNICDB_MEMORY_BYTES and the heap limit (--max-old-space-size)",
  });
}
