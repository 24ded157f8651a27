import { crc32 } from "node:zlib";
import { invariant } from "../base/index.js";
import { CommandType } from "../replication/command.js";
import type { Envelope, Refusal } from "./envelope.js";
import { STORAGE_LIMITS } from "./limits.js";

/** The end of a command's data that may differ when its request is repeated. */
export const MADE_ANEW = ',"anew":true}';
const MADE_ANEW_BYTES = [...Buffer.from(MADE_ANEW)];

/** @returns by what a batch is told from another one under its id; undefined: it cannot be */
export function requestSum({ type, data }: Pick<Envelope, "type" | "data">): number | undefined {
  if (type !== CommandType.batchWrite) return undefined;
  const start = data.length - MADE_ANEW_BYTES.length;
  return MADE_ANEW_BYTES.every((byte, at) => data[start + at] === byte) ? undefined : crc32(data);
}

/** What another request under a used id gets. */
export const KEY_REUSED: Refusal = {
  code: "KEY_REUSED",
  message:
    "this request id (Idempotency-Key) was used for another request, which was applied; send this one under an id of its own",
};

const UUID_V7 = /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/i;

export interface RequestMemoryOptions {
  /** Entries whose ids are remembered. */
  readonly window: number;
  /** The id that the entry carried, as it is kept beside the content; asked when a hash meets. */
  idAt(index: number): string | undefined;
  /** Makes places that nobody can choose; what is answered does not depend on it. */
  readonly seed?: number | undefined;
}

/**
 * Which request ids the last `window` log entries carried. What it answers depends on the log
 * alone: an id counts by its index, never by whether it is still held. Of an id only the hash is in
 * memory: hundreds of thousands of texts would be most of what a process needs.
 */
export class RequestMemory {
  readonly #options: RequestMemoryOptions;
  /** The newest index for each hash, by its low bits; 0: none. Older ones follow through `#back`. */
  readonly #newest: Float64Array;
  /** At `index % window`: the hash of that entry's id. */
  readonly #hashes: Uint32Array;
  /** At `index % window`: how many entries before it the last id had the same low bits; 0: none did. */
  readonly #back: Uint32Array;
  /** The leader's time of each of the last `window` entries, at `index % window`. */
  readonly #times: Float64Array;
  /** The latest leader's time among the entries that left the window. */
  #horizonMs = 0;

  constructor(options: RequestMemoryOptions) {
    const { window } = options;
    invariant(Number.isSafeInteger(window) && window > 0, "at least one request is remembered");
    this.#options = options;
    this.#newest = new Float64Array(2 ** Math.floor(Math.log2(window)));
    this.#hashes = new Uint32Array(window);
    this.#back = new Uint32Array(window);
    this.#times = new Float64Array(window);
  }

  get horizonMs(): number {
    return this.#horizonMs;
  }

  /** @returns the index at which the id was applied, when entry `at` must remember it */
  find(requestId: string, at: number): number | undefined {
    const { window, idAt } = this.#options;
    const hash = this.#hash(requestId);
    let index = this.#newest[hash & (this.#newest.length - 1)] as number;
    // A chain ends where the window does, so nothing is ever taken out of it.
    while (index > 0 && at - index < window) {
      if (this.#hashes[index % window] === hash && idAt(index) === requestId) return index;
      const back = this.#back[index % window] as number;
      index = back === 0 ? 0 : index - back;
    }
    return undefined;
  }

  /**
   * True for a UUIDv7 from before everything remembered: whether it was applied is not known any
   * more. Ids made about when the leader took the entry are fresh, however fast the window moves.
   */
  isExpired(requestId: string, timestampMs: number): boolean {
    if (this.#horizonMs === 0 || !UUID_V7.test(requestId)) return false;
    const madeMs = Number.parseInt(requestId.slice(0, 8) + requestId.slice(9, 13), 16);
    return madeMs < this.#horizonMs && madeMs < timestampMs - STORAGE_LIMITS.expiryGraceMs;
  }

  /** Moves the window to `index`; every index, in order. */
  advance(index: number, timestampMs: number): void {
    const slot = index % this.#options.window;
    const leaving = this.#times[slot] as number;
    if (leaving > this.#horizonMs) this.#horizonMs = leaving;
    this.#times[slot] = timestampMs;
  }

  /** @param requestId - one that `find` does not know; in ascending order of index */
  remember(requestId: string, index: number): void {
    const { window } = this.#options;
    const hash = this.#hash(requestId);
    const chain = hash & (this.#newest.length - 1);
    const back = index - (this.#newest[chain] as number);
    this.#hashes[index % window] = hash;
    this.#back[index % window] = back < window ? back : 0;
    this.#newest[chain] = index;
  }

  /** Brings back what `advance` and `remember` had been told; in ascending order of index. */
  reload(
    horizonMs: number,
    entries: Iterable<{ index: number; timestampMs: number; requestId: string }>,
  ): void {
    this.#newest.fill(0);
    this.#times.fill(0);
    this.#horizonMs = horizonMs;
    for (const { index, timestampMs, requestId } of entries) {
      this.#times[index % this.#options.window] = timestampMs;
      if (requestId !== "") this.remember(requestId, index);
    }
  }

  /** From now on ids of requests so far are refused as expired, where their time can be told. */
  forget(): void {
    const latestMs = this.#times.reduce((latest, ms) => Math.max(latest, ms), this.#horizonMs);
    this.reload(latestMs, []);
  }

  /** FNV-1a, 32 bits. */
  #hash(text: string): number {
    let hash = (0x811c9dc5 ^ (this.#options.seed ?? 0)) >>> 0;
    for (let i = 0; i < text.length; i += 1) {
      hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
    }
    return hash >>> 0;
  }
}
