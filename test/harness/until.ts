/**
 * Polling in real time. Each function calls its probe until that returns a value other than
 * `undefined` or `false`; they differ in the errors that they tolerate. The limit is a number of
 * polls, so a loaded machine gets more time.
 */

import { setTimeout as sleep } from "node:timers/promises";

const POLLS_MAX = 400;
const POLL_MS = 50;
const UNAVAILABLE =
  /^(ECONNREFUSED|ECONNRESET|EPIPE|UND_ERR_SOCKET|NO_LEADER|NOT_LEADER|NO_QUORUM|LAGGING)$/;

type Probe<T> = () => Promise<T | undefined | false>;

/** Whether the error says that a node is down, has no leader or is catching up. */
function isUnavailable(error: unknown): boolean {
  const { code, status, message, cause } = Object(error);
  if (UNAVAILABLE.test(code) || status === 503 || message === "fetch failed") return true;
  return cause !== undefined && isUnavailable(cause);
}

/** A rejection handler for the requests to a node that the test stops. Rethrows other errors. */
export function ignoreUnavailable(error: unknown): undefined {
  if (isUnavailable(error)) return undefined;
  throw error;
}

function pollerOf(tolerates: (error: unknown) => boolean) {
  return async <T>(what: string, probe: Probe<T>, pollsMax: number = POLLS_MAX): Promise<T> => {
    let detail = "";
    for (let polls = 0; polls < pollsMax; polls += 1) {
      try {
        const found = await probe();
        if (found !== undefined && found !== false) return found;
      } catch (error) {
        if (!tolerates(error)) throw error;
        detail = `; last error: ${error}`;
      }
      await sleep(POLL_MS);
    }
    throw new Error(`timed out waiting until ${what}${detail}`);
  };
}

/** Tolerates an unavailable node, and no other error. The probe must not write. */
export const until = pollerOf(isUnavailable);

/** For a probe that reports "not yet" by failing, such as a shell command. It must not write. */
export const untilSucceeds = pollerOf(() => true);

/** For a condition that repeated writes bring about. Tolerates no error. */
export const repeatUntil = pollerOf(() => false);
