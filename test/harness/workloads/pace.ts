import { setTimeout as sleep } from "node:timers/promises";
import { repeated, scaled } from "../../support/lane-sampling.ts";

const PAUSE_MS = scaled(repeated(100, 40), 0);

/**
 * The pause between the requests of a background client. Without it, the client and its servers use
 * all available CPU time while the test waits for a restart or a timeout.
 */
export async function pace(): Promise<void> {
  if (PAUSE_MS > 0) await sleep(PAUSE_MS);
}
