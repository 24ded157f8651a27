import type { RequestId } from "../base/index.js";
import type { Random } from "./random.js";
import type { Clock } from "./time.js";

const HEX_3 = Array.from({ length: 4096 }, (_, i) => i.toString(16).padStart(3, "0"));
/** The possible values of a UUID's variant hex digit: the bits `10` followed by any two bits. */
const VARIANT = ["8", "9", "a", "b"] as const;
/** The counter within one millisecond: 12 bits of `rand_a` and 14 of `rand_b`. */
const COUNTER_MAX = 2 ** 26 - 1;
/**
 * Upper bound of the counter's random initial value. It is half the counter's range, so at least 33
 * million ids fit in one millisecond before the timestamp must be advanced.
 */
const COUNTER_START_BOUND = 2 ** 25;
const POOL_BYTES = 6 * 256;
const UUID_V7 = /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/i;

/**
 * Generates request ids: version 7 UUIDs (RFC 9562), strictly increasing even if the wall clock
 * goes back (section 6.2, method 1: a 26-bit counter, then 48 random bits).
 */
export function createRequestIds(ports: {
  readonly clock: Clock;
  readonly random: Random;
}): () => RequestId {
  const { clock, random } = ports;
  let timeMs = -1;
  let prefix = "";
  let counter = 0;
  let pool = new Uint8Array(0);
  let used = 0;
  return () => {
    const nowMs = clock.wallMs();
    if (nowMs > timeMs || counter === COUNTER_MAX) {
      timeMs = Math.max(nowMs, timeMs + 1);
      counter = random.below(COUNTER_START_BOUND);
      prefix = timePrefix(timeMs);
    } else counter += 1;
    if (used === pool.length) {
      pool = random.bytes(POOL_BYTES) as Uint8Array<ArrayBuffer>;
      used = 0;
    }
    const high = hex24(pool, used);
    const low = hex24(pool, used + 3);
    used += 6;
    const middle = `${VARIANT[(counter >> 12) & 3]}${HEX_3[counter & 4095]}`;
    return `${prefix}${HEX_3[counter >> 14]}-${middle}-${high}${low}` as RequestId;
  };
}

/**
 * Whether the id is a version 7 UUID with a Unix timestamp before `limitMs`. Nearly every id is
 * recent, so its form is checked last.
 */
export function isUuidV7Before(text: string, limitMs: number): boolean {
  if (text.length !== 36) return false;
  let timeMs = 0;
  for (let at = 0; at < 13; at += 1) {
    const code = text.charCodeAt(at);
    if (at !== 8) timeMs = timeMs * 16 + (code & 15) + (code > 0x39 ? 9 : 0);
  }
  return timeMs < limitMs && UUID_V7.test(text);
}

function timePrefix(timeMs: number): string {
  const hex = timeMs.toString(16).padStart(12, "0");
  return `${hex.slice(0, 8)}-${hex.slice(8)}-7`;
}

function hex24(bytes: Uint8Array, at: number): string {
  const word = ((bytes[at] ?? 0) << 16) | ((bytes[at + 1] ?? 0) << 8) | (bytes[at + 2] ?? 0);
  return `${HEX_3[word >> 12]}${HEX_3[word & 4095]}`;
}
