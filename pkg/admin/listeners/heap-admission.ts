/** Admits a listener's requests by the heap limit, which applies also without a memory budget. */

import { type ByteBudget, byteBudget, type MemoryPlan } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { heapLimitBytes } from "../../runtime/node/thread-limits.ts";
import type { Release } from "../memory/budget-queue.ts";
import { mib, type RequestSize, structureBytes } from "../memory/request-memory.ts";

/** @throws ReplicationError `TOO_LARGE` if values of this size would exhaust a query worker's heap */
export function checkWorkerHeap(bytes: number, plan: MemoryPlan | undefined): void {
  const heapBytes = plan?.workerHeapBytes ?? heapLimitBytes();
  if (bytes <= heapBytes) return;
  throw new ReplicationError(
    "TOO_LARGE",
    `the request was not executed: its values need ${mib(bytes)}, and ${plan ? "NORNICDB_MEMORY_BYTES" : "--max-old-space-size"} allows a statement ${mib(heapBytes)}`,
    { hint: "split it into smaller requests, or raise that limit" },
  );
}

/** The decoded requests of this thread, on a node without a memory budget. */
let heap: ByteBudget | undefined;

/**
 * Reserves a part of the heap for a decoded request, on a node without a memory budget.
 * @throws ReplicationError `TOO_LARGE` or `OVERLOADED`
 */
export function reserveHeap(size: RequestSize): Release {
  heap ??= byteBudget(heapLimitBytes() / 2);
  let needed = size.bytes + structureBytes(size);
  const release = (): void => {
    heap?.release(needed);
    needed = 0;
  };
  if (heap.reserve(needed)) return release;
  const message = `the request was not executed: its values need ${mib(needed)}, and the heap limit allows all requests ${mib(heap.bytesMax)}`;
  throw needed > heap.bytesMax
    ? new ReplicationError("TOO_LARGE", message, {
        hint: "split it, or raise --max-old-space-size",
      })
    : new ReplicationError("OVERLOADED", message, { retryAfterMs: 1_000, hint: "retry shortly" });
}
