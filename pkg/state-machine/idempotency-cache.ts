import { invariant } from "../base/index.ts";
import type { Refusal } from "../replication/command-envelope.ts";
import { STORED_KEY_REUSED_MESSAGE } from "../replication/errors.ts";
import { isUuidV7Before } from "../runtime/uuid.ts";

/** The error result for a request whose id was already used by a different request. */
export const KEY_REUSED: Refusal = {
  code: "KEY_REUSED",
  message: STORED_KEY_REUSED_MESSAGE,
};

/**
 * Grace period for request ids, in milliseconds. A request whose id (a UUIDv7, which contains its
 * creation time) predates the idempotency window may be an undetectable duplicate, so it is
 * refused. Ids created within this period before the leader received the command are exempt.
 */
export const EXPIRY_GRACE_MS = 2_000;

export interface IdempotencyCacheOptions {
  /** Number of most recent log entries whose request ids are retained. */
  readonly window: number;
  /** Loads the stored request id of an entry. Called only to confirm a hash match. */
  idAt(index: number): string | undefined;
  /** Randomizes the hash so that clients cannot force collisions. Results do not depend on it. */
  readonly seed?: number | undefined;
}

/**
 * Maps the request ids of the last `window` log entries to their indexes.
 *
 * An id expires by log index, so lookups depend only on the log and agree on all replicas. Only
 * hashes are held in memory, in a chained hash table over ring buffers: hundreds of thousands of id
 * strings would dominate the heap.
 */
export class IdempotencyCache {
  readonly #options: IdempotencyCacheOptions;
  /** Bucket heads: the newest log index in each hash bucket, or 0. Chains continue in `#back`. */
  readonly #newest: Float64Array;
  /** Hash of each entry's request id, at `index % window`. */
  readonly #hashes: Uint32Array;
  /** Distance to the previous entry in the same bucket, or 0, at `index % window`. */
  readonly #back: Uint32Array;
  /**
   * Ring buffer of the time at which the leader stamped each entry, in milliseconds, indexed by
   * `index % window`.
   */
  readonly #times: Float64Array;
  /** The latest leader timestamp among the entries that have left the window. */
  #horizonMs = 0;
  /** An id is added right after its lookup, so it is hashed once. */
  #lastHashed: string | undefined;
  #lastHash = 0;

  constructor(options: IdempotencyCacheOptions) {
    const { window } = options;
    invariant(
      Number.isSafeInteger(window) && window > 0,
      "the idempotency window is a positive integer",
    );
    this.#options = options;
    this.#newest = new Float64Array(2 ** Math.floor(Math.log2(window)));
    this.#hashes = new Uint32Array(window);
    this.#back = new Uint32Array(window);
    this.#times = new Float64Array(window);
  }

  get horizonMs(): number {
    return this.#horizonMs;
  }

  /**
   * @returns the log index at which the request id was applied, or undefined if it is not among the
   * `window` entries that end at index `at`
   */
  find(requestId: string, at: number): number | undefined {
    const { window, idAt } = this.#options;
    const hash = this.#hash(requestId);
    let index = this.#newest[hash & (this.#newest.length - 1)] as number;
    // Hash chains are never pruned, so stop at the first entry that is older than the window.
    while (index > 0 && at - index < window) {
      if (this.#hashes[index % window] === hash && idAt(index) === requestId) return index;
      const back = this.#back[index % window] as number;
      index = back === 0 ? 0 : index - back;
    }
    return undefined;
  }

  /**
   * Whether the request id is too old to deduplicate: it is a UUIDv7 whose creation time precedes
   * an entry that has left the window, so it may have been applied and evicted from the cache. An
   * id that is at most `EXPIRY_GRACE_MS` older than the leader's `timestampMs` never counts as
   * expired.
   */
  isExpired(requestId: string, timestampMs: number): boolean {
    return isUuidV7Before(requestId, Math.min(this.#horizonMs, timestampMs - EXPIRY_GRACE_MS));
  }

  /** Moves the window to `index`. Must be called for every index, in order. */
  advance(index: number, timestampMs: number): void {
    const slot = index % this.#options.window;
    const leaving = this.#times[slot] as number;
    if (leaving > this.#horizonMs) this.#horizonMs = leaving;
    this.#times[slot] = timestampMs;
  }

  /**
   * Records the request id of the entry at `index`. The id must not be in the cache already, and
   * indexes must ascend from call to call.
   */
  add(requestId: string, index: number): void {
    const { window } = this.#options;
    const hash = this.#hash(requestId);
    const chain = hash & (this.#newest.length - 1);
    const back = index - (this.#newest[chain] as number);
    this.#hashes[index % window] = hash;
    this.#back[index % window] = back < window ? back : 0;
    this.#newest[chain] = index;
  }

  /** Undoes the last `add`. */
  removeLast(requestId: string, index: number): void {
    const back = this.#back[index % this.#options.window] as number;
    this.#newest[this.#hash(requestId) & (this.#newest.length - 1)] = back === 0 ? 0 : index - back;
  }

  /** Rebuilds the cache from stored entries, which must be in ascending order of index. */
  reload(
    horizonMs: number,
    entries: Iterable<{ index: number; timestampMs: number; requestId: string }>,
  ): void {
    this.#newest.fill(0);
    this.#times.fill(0);
    this.#horizonMs = horizonMs;
    for (const { index, timestampMs, requestId } of entries) {
      this.#times[index % this.#options.window] = timestampMs;
      if (requestId !== "") this.add(requestId, index);
    }
  }

  /**
   * Empties the cache. UUIDv7 request ids created before the newest discarded entry then count as
   * expired; see `isExpired`.
   */
  clear(): void {
    const latestMs = this.#times.reduce((latest, ms) => Math.max(latest, ms), this.#horizonMs);
    this.reload(latestMs, []);
  }

  /** FNV-1a, 32 bits. */
  #hash(text: string): number {
    if (text === this.#lastHashed) return this.#lastHash;
    let hash = (0x811c9dc5 ^ (this.#options.seed ?? 0)) >>> 0;
    for (let i = 0; i < text.length; i += 1) {
      hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
    }
    this.#lastHashed = text;
    this.#lastHash = hash >>> 0;
    return this.#lastHash;
  }
}
