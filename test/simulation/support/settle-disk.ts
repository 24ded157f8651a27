import { systemTimers } from "../../../pkg/runtime/node/index.ts";
import { hasPendingSyncs } from "../../../pkg/runtime/node/synced-descriptor.ts";
import { settle } from "../../support/index.ts";

/** Node's resource types for pending file system requests, and for the pauses between chunks. */
const DISK = ["FSReqPromise", "CloseReq", "Immediate"];

async function settleRequests(kinds: readonly string[]): Promise<void> {
  await settle();
  while (hasPendingSyncs() || process.getActiveResourcesInfo().some((one) => kinds.includes(one))) {
    await new Promise<void>((resolve) => void systemTimers.soon(resolve));
    await settle();
  }
}

/**
 * Like `settle`, for simulations in which SQLite writes real files. Simulated time waits for real
 * disk I/O, so that it completes at the same point in every run.
 */
export const settleDisk = (): Promise<void> => settleRequests(DISK);

/** Also waits for the removal of a snapshot's file, which Node.js implements with callbacks. */
export const settleDiskAndRemovals = (): Promise<void> =>
  settleRequests([...DISK, "FSReqCallback"]);
