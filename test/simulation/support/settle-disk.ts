import { systemTimers } from "../../../pkg/runtime/node/index.js";
import { settle } from "../../support/index.js";

/** Node's resource types for pending file system requests. */
const DISK = ["FSReqPromise", "CloseReq"];

/**
 * Like `settle`, for simulations in which SQLite writes real files. Simulated time waits for real
 * disk I/O, so that it completes at the same point in every run.
 */
export async function settleDisk(): Promise<void> {
  await settle();
  while (process.getActiveResourcesInfo().some((one) => DISK.includes(one))) {
    await new Promise<void>((resolve) => void systemTimers.soon(resolve));
    await settle();
  }
}
