import { IdempotencyCache } from "./idempotency-cache.ts";
import { MACHINE_LIMITS } from "./limits.ts";

const WINDOW = MACHINE_LIMITS.rememberedRequestsMax;
/** The buffers of a whole window take 10 MB, which a short log, as in a test, does not need. */
const FIRST_CAPACITY = 1_024;

/**
 * The kinds of command outcome in the idempotency cache. The numeric values are stored in snapshots
 * and must not change.
 */
export const OutcomeKind = {
  /**
   * The command was applied. The outcome's `text` is the result as JSON, or empty for undefined.
   */
  applied: 0,
  /** The command was rejected. The outcome's `text` is the error code, a colon and the message. */
  rejected: 1,
  /**
   * The command was applied, but its result cannot be returned. The outcome's `text` is the reason.
   */
  unavailable: 2,
  /** The command was applied, but its result has been evicted from the cache. */
  evicted: 3,
} as const;

export interface Outcome {
  readonly kind: number;
  readonly text: string;
  /** The `ApplicationErrors` of a rejected command, as JSON. Replicas do not compare it. */
  readonly error?: string;
}

export interface CachedRequest extends Outcome {
  /** CRC32 of the command, to detect another command under the same id. */
  readonly checksum: number;
  /** The entry that had this outcome. */
  readonly index: number;
}

/**
 * The serializable form of the idempotency cache, one item per log entry in log order. The last
 * item belongs to the entry at the snapshot's position.
 */
export interface RequestCacheImage {
  readonly horizonMs: number;
  readonly ids: readonly string[];
  readonly texts: readonly string[];
  readonly kinds: Uint8Array;
  readonly checksums: Uint32Array;
  readonly timestamps: Float64Array;
  /** By log index. Releases up to 0.6.0 ignore it. */
  readonly errors?: ReadonlyMap<number, string>;
}

/**
 * The idempotency cache: the outcomes of the most recent log entries, by request id. It is part of
 * the replicated state, so its content depends only on the log.
 */
export class RequestCache {
  readonly lastCommand = { index: 0, timestampMs: 0 };
  // The cached fields are held in ring buffers, indexed by log index modulo the window.
  #ids = new Array<string>(FIRST_CAPACITY).fill("");
  #texts = new Array<string>(FIRST_CAPACITY).fill("");
  #kinds = new Uint8Array(FIRST_CAPACITY);
  #checksums = new Uint32Array(FIRST_CAPACITY);
  #timestamps = new Float64Array(FIRST_CAPACITY);
  #lookup = this.#newLookup(FIRST_CAPACITY);
  #resultChars = 0;
  /** `Outcome.error` by log index, in ascending order. */
  readonly #errors = new Map<number, string>();
  #errorChars = 0;
  /**
   * The log index from which the oldest cached results are evicted next. All results before it have
   * already been evicted.
   */
  #evictFrom = 0;

  /**
   * Advances the idempotency window to `index`, dropping the oldest entry. Must be called for every
   * log entry, in order.
   */
  advance(index: number, timestampMs: number): void {
    if (index >= FIRST_CAPACITY && this.#ids.length < WINDOW) this.#grow();
    const slot = index % WINDOW;
    if (this.#kinds[slot] === OutcomeKind.applied) {
      this.#resultChars -= (this.#texts[slot] as string).length;
    }
    this.#ids[slot] = "";
    this.#texts[slot] = "";
    this.#timestamps[slot] = timestampMs;
    this.#lookup.advance(index, timestampMs);
    if (timestampMs === 0) return;
    this.lastCommand.index = index;
    this.lastCommand.timestampMs = timestampMs;
  }

  get horizonMs(): number {
    return this.#lookup.horizonMs;
  }

  #newLookup(window: number): IdempotencyCache {
    return new IdempotencyCache({ window, idAt: (at) => this.#ids[at % WINDOW] });
  }

  /** The buffers have not wrapped around yet, so each slot is its entry's index. */
  #grow(): void {
    const { horizonMs } = this.#lookup;
    const entries = this.#ids.map((requestId, index) => ({
      index,
      requestId,
      timestampMs: this.#timestamps[index] as number,
    }));
    this.#ids = copiedInto(new Array<string>(WINDOW).fill(""), this.#ids);
    this.#texts = copiedInto(new Array<string>(WINDOW).fill(""), this.#texts);
    this.#kinds = copiedInto(new Uint8Array(WINDOW), this.#kinds);
    this.#checksums = copiedInto(new Uint32Array(WINDOW), this.#checksums);
    this.#timestamps = copiedInto(new Float64Array(WINDOW), this.#timestamps);
    this.#lookup = this.#newLookup(WINDOW);
    this.#lookup.reload(horizonMs, entries);
  }

  find(requestId: string, index: number): CachedRequest | undefined {
    const first = this.#lookup.find(requestId, index);
    if (first === undefined) return undefined;
    const slot = first % WINDOW;
    const error = this.#errors.get(first);
    return {
      ...(error !== undefined && { error }),
      index: first,
      kind: this.#kinds[slot] as number,
      text: this.#texts[slot] as string,
      checksum: this.#checksums[slot] as number,
    };
  }

  /** Whether the command at `index`, which must be in the window, was executed instead of its abort. */
  wasExecuted(index: number, abortChecksum: number): boolean {
    const slot = index % WINDOW;
    return this.#ids[slot] !== "" && this.#checksums[slot] !== abortChecksum;
  }

  /**
   * True if the id is a UUIDv7 generated before the start of the idempotency window. The cache can
   * no longer tell whether that request was applied.
   */
  isExpired(requestId: string, timestampMs: number): boolean {
    return this.#lookup.isExpired(requestId, timestampMs);
  }

  add(requestId: string, index: number, checksum: number, { kind, text, error }: Outcome): void {
    if (error !== undefined) this.#addError(index, error);
    const slot = index % WINDOW;
    const isResult = kind === OutcomeKind.applied;
    this.#ids[slot] = requestId;
    this.#texts[slot] = isResult ? text : text.slice(0, MACHINE_LIMITS.rememberedMessageCharsMax);
    this.#kinds[slot] = kind;
    this.#checksums[slot] = checksum;
    this.#lookup.add(requestId, index);
    if (isResult) this.#resultChars += text.length;
    if (this.#resultChars > MACHINE_LIMITS.rememberedResultCharsMax) this.#evict(index);
  }

  /** Evicts in bulk, because each search for the oldest entry of a Map passes its deleted ones. */
  #addError(index: number, error: string): void {
    this.#errors.set(index, error);
    this.#errorChars += error.length;
    if (this.#errorChars <= 2 * MACHINE_LIMITS.cachedErrorChars) return;
    for (const [oldest, { length }] of this.#errors) {
      if (this.#errorChars - length < MACHINE_LIMITS.cachedErrorChars) return;
      this.#errors.delete(oldest);
      this.#errorChars -= length;
    }
  }

  #evict(newest: number): void {
    this.#evictFrom = Math.max(this.#evictFrom, newest - WINDOW + 1);
    while (this.#resultChars > MACHINE_LIMITS.rememberedResultCharsMax) {
      const slot = this.#evictFrom % WINDOW;
      const text = this.#texts[slot] as string;
      this.#evictFrom += 1;
      if (this.#kinds[slot] !== OutcomeKind.applied || text === "") continue;
      this.#resultChars -= text.length;
      this.#texts[slot] = "";
      this.#kinds[slot] = OutcomeKind.evicted;
    }
  }

  toImage(lastIndex: number): RequestCacheImage {
    const count = Math.min(lastIndex, WINDOW);
    const image = {
      horizonMs: this.#lookup.horizonMs,
      ids: [] as string[],
      texts: [] as string[],
      kinds: new Uint8Array(count),
      checksums: new Uint32Array(count),
      timestamps: new Float64Array(count),
      ...(this.#errors.size > 0 && { errors: new Map(this.#errors) }),
    };
    for (let at = 0; at < count; at += 1) {
      const slot = (lastIndex - count + 1 + at) % WINDOW;
      image.ids.push(this.#ids[slot] as string);
      image.texts.push(this.#texts[slot] as string);
      image.kinds[at] = this.#kinds[slot] as number;
      image.checksums[at] = this.#checksums[slot] as number;
      image.timestamps[at] = this.#timestamps[slot] as number;
    }
    return image;
  }

  static fromImage(image: RequestCacheImage, lastIndex: number): RequestCache {
    const cache = new RequestCache();
    cache.#lookup.reload(image.horizonMs, []);
    cache.lastCommand.index = lastIndex - image.ids.length;
    cache.lastCommand.timestampMs = image.horizonMs;
    for (const [at, requestId] of image.ids.entries()) {
      const index = lastIndex - image.ids.length + 1 + at;
      cache.advance(index, image.timestamps[at] as number);
      if (requestId === "") continue;
      const outcome = { kind: image.kinds[at] as number, text: image.texts[at] as string };
      cache.add(requestId, index, image.checksums[at] as number, outcome);
    }
    for (const [index, error] of image.errors ?? []) cache.#addError(index, error);
    return cache;
  }
}

function copiedInto<Target extends Record<number, unknown>>(
  target: Target,
  source: ArrayLike<unknown>,
): Target {
  for (let at = 0; at < source.length; at += 1) target[at] = source[at];
  return target;
}
