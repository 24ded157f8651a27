import { HTTP_LIMITS } from "../admin/http/limits.ts";

const MIB = 1024 * 1024;

/** Sizes of requests, numbers of connections and timeouts are those of the other HTTP listeners. */
export const HRANA_LIMITS = {
  ...HTTP_LIMITS,
  /** Requests, stored SQL and unsent responses of all clients. Beyond it: `OVERLOADED`. */
  memoryBytesMax: 256 * MIB,
  /** One request with its encoded response. Beyond it: `TOO_LARGE`. */
  responseBytesMax: 128 * MIB,
  /** What the running statements expand to. Others wait; one beyond it gets `TOO_LARGE`. */
  parsedBytesMax: 2_048 * MIB,
  /** Open streams of all clients. Beyond it: `OVERLOADED`. */
  streamsMax: 4_096,
  /** An HTTP stream, or any stream in a transaction, is closed after this long without a request. */
  streamIdleMs: 60_000,
  /** How long a planned stop waits for open transactions. It is part of `drainMs`. */
  transactionDrainMs: 3_000,
  /** Read-only batches that run at a time, each on a reader of its own. Further ones wait. */
  readBatchesMax: 64,
  /** The response to a request that another node has forwarded. Beyond it: `TOO_LARGE`. */
  forwardedBytesMax: 16 * MIB,
  forwardedMsMax: 3_600_000,
  /** A WebSocket is not read while it has this many unanswered requests. */
  socketRequestsMax: 4_096,
  /** The requests of a WebSocket wait while it has this much to send. */
  socketUnsentBytesMax: MIB,
  /** What a WebSocket may buffer before it has authenticated. */
  helloBytesMax: MIB,
  /** The JSON values in a message that is parsed before authentication. */
  helloValuesMax: 1_000,
  /** A client must read this much of a response within `streamStallMs`. */
  chunkBytes: 256 * 1024,
};

export type HranaLimits = Readonly<typeof HRANA_LIMITS>;

/** The limits within a heap and a memory budget. Building a response takes several times its size. */
export function limitsWithin(heapBytes: number, budgetBytes = Infinity): Partial<HranaLimits> {
  return {
    parsedBytesMax: Math.floor(
      Math.min(HRANA_LIMITS.parsedBytesMax, heapBytes / 2, budgetBytes / 4),
    ),
    memoryBytesMax: Math.min(HRANA_LIMITS.memoryBytesMax, Math.floor(budgetBytes / 8)),
    responseBytesMax: Math.min(HRANA_LIMITS.responseBytesMax, Math.floor(budgetBytes * (3 / 64))),
  };
}
