import type { ServiceLimits } from "../../admin/limits.js";
import { deferred, type LogIndex, type Position } from "../../base/index.js";
import { ReplicationError } from "../../replication/index.js";
import type { Cancel, Timers } from "../../runtime/index.js";
import type { Change, GraphReader } from "../../storage/index.js";
import type { ChangesRequest } from "./service.js";

type Batch = readonly Change[];

/**
 * A batch of changes, and the log position that had been applied before the batch was read. An
 * empty batch means that there are no further changes up to that position.
 */
interface ChangeRead {
  readonly batch: Batch;
  readonly applied: Position;
}

/** Without the effects, which would be retained and copied to the thread that reads the next batch. */
const positionOf = ({ index, term }: Change): Position => ({ index, term });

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
  #closed = false;

  constructor(source: ChangeSource, timers: Timers, limits: ChangeFeedLimits) {
    this.#source = source;
    this.#timers = timers;
    this.#limits = limits;
  }

  get streams(): number {
    return this.#streams;
  }

  /**
   * Opens a stream. The first batch is read before this resolves, so that errors surface before the
   * response starts. The stream ends when `signal` aborts or the feed closes.
   * @throws ReplicationError `COMPACTED`, `OVERLOADED`
   */
  async open(options: ChangesRequest): Promise<AsyncIterable<Batch>> {
    if (this.#streams >= this.#limits.changeStreamsMax) {
      throw new ReplicationError(
        "OVERLOADED",
        `the limit of ${this.#limits.changeStreamsMax} open change streams is reached`,
        { retryAfterMs: 1000 },
      );
    }
    this.#streams += 1;
    try {
      return this.#stream(options, await this.#read(options.after));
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
    this.#closed = true;
    this.#cancelPoll();
    for (const waiter of this.#waiters) waiter.wake();
  }

  #stream(options: ChangesRequest, first: ChangeRead): AsyncIterable<Batch> {
    const batches = this.#batches(options, first);
    let open = true;
    const release = () => {
      if (open) this.#streams -= 1;
      open = false;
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
          return batches.return(undefined);
        },
      }),
    };
  }

  async *#batches(options: ChangesRequest, first: ChangeRead): AsyncGenerator<Batch, undefined> {
    const ended = () => options.signal.aborted || this.#closed;
    let { after } = options;
    let { batch, applied } = first;
    while (!ended()) {
      if (batch.length > 0) {
        after = positionOf(batch.at(-1) as Change);
        yield batch;
        batch = [];
      } else if (options.follow) {
        // Advance past entries without changes, so that they are not read again and may be
        // compacted.
        if (applied.index > (typeof after === "number" ? after : after.index)) after = applied;
        await this.#waitForChanges(applied.index, options.signal);
      } else {
        return undefined;
      }
      if (ended()) return undefined;
      ({ batch, applied } = await this.#read(after));
    }
    return undefined;
  }

  async #read(after: LogIndex | Position): Promise<ChangeRead> {
    const known = this.#appliedIndex;
    const applied = await this.#source.getWALPosition();
    // Reset the cached applied index to storage's value, even if that is lower. The cache may hold
    // the index of a write that the leader has acknowledged but this node has not yet applied.
    if (this.#appliedIndex === known) this.#appliedIndex = applied.index;
    return { applied, batch: await this.#source.changes(after, this.#limits.changesPerRead) };
  }

  /** Resolves when an entry after `scanned` is applied, or when the stream must end. */
  async #waitForChanges(scanned: number, signal: AbortSignal): Promise<void> {
    if (this.#appliedIndex > scanned || signal.aborted || this.#closed) return;
    const woken = deferred();
    const waiter = { scanned, wake: () => woken.resolve() };
    signal.addEventListener("abort", waiter.wake, { once: true });
    this.#waiters.add(waiter);
    if (this.#waiters.size === 1) this.#poll();
    await woken.promise;
    signal.removeEventListener("abort", waiter.wake);
    this.#waiters.delete(waiter);
    if (this.#waiters.size === 0) this.#cancelPoll();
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
