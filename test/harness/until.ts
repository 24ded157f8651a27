import { setTimeout as sleep } from "node:timers/promises";

const POLLS_MAX = 400;
const POLL_MS = 50;

/**
 * Polls until `probe` returns a value other than `undefined` or `false`; a rejection counts as
 * `undefined`. The limit is a number of polls, so a loaded machine gets more time.
 */
export async function until<T>(
  what: string,
  probe: () => Promise<T | undefined | false>,
  pollsMax = POLLS_MAX,
) {
  let lastError: unknown;
  for (let polls = 0; polls < pollsMax; polls += 1) {
    const found = await probe().catch((error: unknown) => {
      lastError = error;
      return undefined;
    });
    if (found !== undefined && found !== false) return found;
    await sleep(POLL_MS);
  }
  const detail = lastError === undefined ? "" : `; last error: ${lastError}`;
  throw new Error(`timed out waiting until ${what}${detail}`, { cause: lastError });
}
