import { setMaxListeners } from "node:events";
import type { ServiceLimits } from "../../admin/limits.ts";
import type { OutputMemory } from "../../admin/memory/output-memory.ts";
import type { LogIndex, Position } from "../../base/index.ts";
import type { IdleStreams } from "../../replication/client/idle-streams.ts";
import { ReplicationError } from "../../replication/index.ts";
import type { Cancel, Timers } from "../../runtime/index.ts";
import type { Change, GraphReader } from "../../storage/index.ts";
import type { ChangesRequest } from "./service.ts";
import {
  type BatchRead,
  type ChangeEncoding,
  type EncodedBatch,
  lastPosition,
  SharedBatches,
} from "./shared-batches.ts";

type ReadBatch<Batch> = (
  after: LogIndex | Position,
  applied: Position,
) => Promise<BatchRead<Batch>>;

/** A stream's source, and the batch that it holds. */
interface Cursor<Batch> {
  readonly read: ReadBatch<Batch>;
  current: BatchRead<Batch> | undefined;
}

function releaseBatch(cursor: Cursor<unknown>): void {
  cursor.current?.release?.();
  cursor.current = undefined;
}

/** The storage methods that the change feed uses. */
export interface ChangeSource extends Pick<GraphReader, "changes"> {
  getWALPosition(): Position | PromiseLike<Position>;
}

type ChangeFeedLimits = Pick<
  ServiceLimits,
  "changeStreamsMax" | "changesPerRead" | "changesPollMs"
>;

/**
 * The change streams of one node. Streams are pull-based and buffer at most one batch. Waiting
 * streams share one poll timer, which runs only while a stream waits. A write through this node's
 * service wakes them immediately.
 */
export class ChangeFeed {
  readonly #source: ChangeSource;
  readonly #timers: Timers;
  readonly #limits: ChangeFeedLimits;
  #streams = 0;
  readonly #waiters = new Set<{ readonly scanned: number; readonly wake: () => void }>();
  /** The highest index known to be applied locally. May be one poll interval stale. */
  #appliedIndex = 0;
  #cancelPoll: Cancel = () => {};
  readonly #closing = new AbortController();
  readonly #shared: SharedBatches;
  readonly #idle: IdleStreams | undefined;

  constructor(
    source: ChangeSource,
    timers: Timers,
    limits: ChangeFeedLimits,
    memory?: OutputMemory,
    idle?: IdleStreams,
  ) {
    this.#idle = idle;
    this.#source = source;
    this.#timers = timers;
    this.#limits = limits;
    setMaxListeners(0, this.#closing.signal);
    this.#shared = new SharedBatches({
      read: (after, charsMax) => source.changes(after, limits.changesPerRead, charsMax),
      memory,
      closing: this.#closing.signal,
    });
  }

  get #closed(): boolean {
    return this.#closing.signal.aborted;
  }

  get streams(): number {
    return this.#streams;
  }

  /**
   * Opens a stream. The first batch is read before this resolves, so that errors surface before the
   * response starts. The stream ends when `signal` aborts or the feed closes.
   * @throws ReplicationError `COMPACTED`, `OVERLOADED`
   */
  open(options: ChangesRequest): Promise<AsyncIterable<readonly Change[]>> {
    return this.#open(options, async (after, applied) => {
      const batch = await this.#source.changes(after, this.#limits.changesPerRead);
      return { batch, last: lastPosition(batch), applied };
    });
  }

  /** The same for a remote client, whose batches count against the memory budget. */
  openEncoded(
    options: ChangesRequest,
    encoding: ChangeEncoding,
  ): Promise<AsyncIterable<EncodedBatch>> {
    return this.#open(options, (after, applied) => this.#shared.read(after, applied, encoding));
  }

  async #open<Batch>(
    options: ChangesRequest,
    read: ReadBatch<Batch>,
  ): Promise<AsyncIterable<Batch>> {
    if (this.#streams >= this.#limits.changeStreamsMax) {
      throw new ReplicationError(
        "OVERLOADED",
        `the limit of ${this.#limits.changeStreamsMax} open change streams is reached`,
        { retryAfterMs: 1000 },
      );
    }
    this.#streams += 1;
    try {
      const current = await read(options.after, await this.#applied());
      return this.#stream(options, { read, current });
    } catch (error) {
      this.#streams -= 1;
      throw error;
    }
  }

  /** Wakes the waiting streams after `index` was applied locally. */
  notify(index: number): void {
    if (index <= this.#appliedIndex) return;
    this.#appliedIndex = index;
    for (const waiter of this.#waiters) if (waiter.scanned < index) waiter.wake();
  }

  /** Ends each stream after its current batch. Idempotent. */
  close(): void {
    this.#closing.abort();
    this.#cancelPoll();
    for (const waiter of this.#waiters) waiter.wake();
  }

  #stream<Batch>(options: ChangesRequest, cursor: Cursor<Batch>): AsyncIterable<Batch> {
    const batches = this.#batches(options, cursor);
    let open = true;
    const release = () => {
      if (open) this.#streams -= 1;
      open = false;
      releaseBatch(cursor);
    };
    return {
      [Symbol.asyncIterator]: () => ({
        next: async () => {
          try {
            const step = await batches.next();
            if (step.done) release();
            return step;
          } catch (error) {
            release();
            throw error;
          }
        },
        return: async () => {
          release();
          // A pending `next` may still read a batch.
          return batches.return(undefined).finally(release);
        },
      }),
    };
  }

  async *#batches<Batch>(
    options: ChangesRequest,
    cursor: Cursor<Batch>,
  ): AsyncGenerator<Batch, undefined> {
    const ended = () => options.signal.aborted || this.#closed;
    let { after } = options;
    while (!ended()) {
      cursor.current ??= await this.#readOrPause(cursor, after);
      if (cursor.current === undefined || ended()) continue;
      const { last, applied } = cursor.current;
      if (last !== undefined) {
        after = last;
        yield cursor.current.batch;
      } else if (options.follow) {
        // Advance past entries without changes, so that they are not read again and may be
        // compacted.
        if (applied.index > (typeof after === "number" ? after : after.index)) after = applied;
        await this.#waitForChanges(applied.index, options.signal);
      } else {
        return undefined;
      }
      releaseBatch(cursor);
    }
    return undefined;
  }

  /** @returns undefined if there is no memory. An open stream holds none, so it can keep waiting. */
  async #readOrPause<Batch>(
    { read }: Cursor<Batch>,
    after: LogIndex | Position,
  ): Promise<BatchRead<Batch> | undefined> {
    try {
      return await read(after, await this.#applied());
    } catch (error) {
      if (!(error instanceof ReplicationError) || error.code !== "OVERLOADED") throw error;
      const { retryAfterMs = this.#limits.changesPollMs } = error.details;
      if (!this.#closed)
        await new Promise<void>((resume) => this.#timers.after(retryAfterMs, resume));
      return undefined;
    }
  }

  async #applied(): Promise<Position> {
    const known = this.#appliedIndex;
    const applied = await this.#source.getWALPosition();
    // Reset the cached applied index to storage's value, even if that is lower. The cache may hold
    // the index of a write that the leader has acknowledged but this node has not yet applied.
    if (this.#appliedIndex === known) this.#appliedIndex = applied.index;
    return applied;
  }

  /**
   * Resolves when an entry after `scanned` is applied, or when the stream must end.
   * @throws ReplicationError `LAGGING` if this node is cut off
   */
  async #waitForChanges(scanned: number, signal: AbortSignal): Promise<void> {
    if (this.#appliedIndex > scanned || signal.aborted || this.#closed) return;
    const woken = Promise.withResolvers<void>();
    const waiter = { scanned, wake: () => woken.resolve() };
    signal.addEventListener("abort", waiter.wake, { once: true });
    this.#waiters.add(waiter);
    if (this.#waiters.size === 1) this.#poll();
    const endIdle = this.#idle?.add(woken.reject);
    try {
      await woken.promise;
    } finally {
      endIdle?.();
      signal.removeEventListener("abort", waiter.wake);
      this.#waiters.delete(waiter);
      if (this.#waiters.size === 0) this.#cancelPoll();
    }
  }

  #poll(): void {
    this.#cancelPoll();
    this.#cancelPoll = this.#timers.after(this.#limits.changesPollMs, () => {
      Promise.resolve(this.#source.getWALPosition())
        .then(
          (position) => this.notify(position.index),
          () => {},
        )
        .finally(() => {
          if (this.#waiters.size > 0 && !this.#closed) this.#poll();
        });
    });
  }
}
