import { systemTimers } from "../../../pkg/runtime/node/index.ts";

/** @returns whether the promise was fulfilled in time */
export async function within(limitMs: number, promise: Promise<unknown>): Promise<boolean> {
  let cancel = () => {};
  const expired = new Promise<boolean>((resolve) => {
    cancel = systemTimers.after(limitMs, () => resolve(false));
  });
  try {
    return await Promise.race([promise.then(() => true), expired]);
  } finally {
    cancel();
  }
}
