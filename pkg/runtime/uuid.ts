import type { RequestId } from "../base/index.ts";
import type { Random } from "./random.ts";
import type { Clock } from "./time.ts";

const codesOf = (text: string): number[] => Array.from(text, (one) => one.charCodeAt(0));

const HEX = codesOf("0123456789abcdef");
/** The bits `10` that begin a UUID's fourth group. */
const VARIANT = 0x8000;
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
  // An id that is concatenated from its groups would be copied once more when it is first read.
  const codes = codesOf("00000000-0000-7000-8000-000000000000");
  let counter = 0;
  let pool = new Uint8Array(0);
  let used = 0;
  return () => {
    const nowMs = clock.wallMs();
    if (nowMs > timeMs || counter === COUNTER_MAX) {
      timeMs = Math.max(nowMs, timeMs + 1);
      counter = random.below(COUNTER_START_BOUND);
      writeHex(codes, 0, 8, Math.floor(timeMs / 0x1_0000));
      writeHex(codes, 9, 13, timeMs % 0x1_0000);
    } else counter += 1;
    if (used === pool.length) {
      pool = random.bytes(POOL_BYTES) as Uint8Array<ArrayBuffer>;
      used = 0;
    }
    writeHex(codes, 15, 18, counter >> 14);
    writeHex(codes, 19, 23, VARIANT | (counter & 0x3fff));
    for (let at = 24; at < 36; at += 2) {
      const byte = pool[used++] as number;
      codes[at] = HEX[byte >> 4] as number;
      codes[at + 1] = HEX[byte & 15] as number;
    }
    return String.fromCharCode.apply(null, codes) as RequestId;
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

/** @returns undefined unless the id is a version 7 UUID */
export function uuidV7TimeMs(text: string): number | undefined {
  return UUID_V7.test(text) ? Number.parseInt(text.slice(0, 8) + text.slice(9, 13), 16) : undefined;
}

function writeHex(codes: number[], start: number, end: number, value: number): void {
  for (let at = end - 1, rest = value; at >= start; at -= 1, rest >>>= 4)
    codes[at] = HEX[rest & 15] as number;
}
