import { byteBudget, conditionalBudget, type MemoryPlan } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Cancel, Timers } from "../../runtime/index.ts";
import { BudgetQueue, type Release } from "./budget-queue.ts";
import { MEMORY_LIMITS } from "./limits.ts";

const MIB = 1024 * 1024;
/** The largest entity. A page is smaller, unless it consists of that entity. */
const LARGE_BYTES = 16 * MIB;
/** Reading, decoding and serializing a large result, without the garbage. */
const BUILD_BYTES = 6 * LARGE_BYTES;
/** The copies of the chunk that a download is sending. */
const DOWNLOAD_BYTES = 16 * MIB;
/** A stall is counted in ticks, so that a blocked event loop is not blamed on the client. */
const TICK_MS = 250;
/**
 * The turns of the event loop between two large builds. Node.js accepts one connection per turn, so
 * a health check would otherwise wait for the response of every connection ahead of it.
 */
const TURNS_BETWEEN_BUILDS = 128;

/** Each kind has its own queue, so that exports cannot delay an operator's snapshot. */
export type Download = "export" | "snapshot";

/** Memory that a client frees by reading its response. */
export interface ClientHold {
  readonly release: Release;
  /** Call when the socket is full, and cancel when it drains. */
  watch(disconnect: () => void): Cancel;
}

interface OutputMemoryDeps {
  readonly plan: MemoryPlan;
  readonly timers: Timers;
  readonly isUnderPressure: () => boolean;
  readonly makeRoom: (bytes: number) => Promise<number>;
  readonly exhausted: () => Error;
}

/**
 * The memory of responses. One that is being built reserves the most that it may need, in `medium`
 * or `large`. Once built, it counts with its size until its client has received it.
 */
export class OutputMemory {
  readonly medium: BudgetQueue;
  readonly large: BudgetQueue;
  readonly #deps: OutputMemoryDeps;
  readonly #builds: BudgetQueue;
  readonly #downloads: Readonly<Record<Download, BudgetQueue>>;
  #unsentBytes = 0;

  constructor(deps: OutputMemoryDeps) {
    const { plan, timers, isUnderPressure } = deps;
    const { outputBytes, downloadsBytes, requestsBytes } = plan;
    const plain = (bytesMax: number): BudgetQueue => new BudgetQueue(byteBudget(bytesMax), timers);
    const besideUnsent = (bytesMax: number, totalMax: number): BudgetQueue => {
      const fits = (bytes: number): boolean =>
        queue.bytes + bytes + this.#unsentBytes <= totalMax && !isUnderPressure();
      const queue: BudgetQueue = new BudgetQueue(
        conditionalBudget(byteBudget(bytesMax), fits),
        timers,
      );
      return queue;
    };
    this.#deps = deps;
    this.large = besideUnsent(outputBytes, outputBytes);
    this.medium = besideUnsent(outputBytes / 4, outputBytes + outputBytes / 4);
    this.#builds = plain(requestsBytes / 2);
    this.#downloads = { export: plain(downloadsBytes), snapshot: plain(downloadsBytes) };
  }

  get bytes(): number {
    return this.#queues.reduce((sum, { bytes }) => sum + bytes, this.#unsentBytes);
  }

  get waiting(): number {
    return this.#queues.reduce((sum, { waiting }) => sum + waiting, 0);
  }

  /** Only responses that were built without a reservation can cause this. */
  get isOverdrawn(): boolean {
    return this.#unsentBytes > 2 * this.#deps.plan.outputBytes;
  }

  /**
   * Runs a read of unknown size within the memory that is available at once. Only if that does not
   * suffice does it wait for more, and run again. Call `hold` in the same turn of the event loop.
   * @param read - throws `TOO_LARGE` instead of building a result of more characters
   * @throws ReplicationError `OVERLOADED`
   */
  async read<T>(read: (charsMax?: number) => Promise<T>, signal?: AbortSignal): Promise<T> {
    const { smallBytes, mediumBytes } = MEMORY_LIMITS;
    const { medium } = this;
    let release = medium.waiting === 0 ? medium.tryAcquire(mediumBytes) : undefined;
    if (release === undefined) {
      try {
        return await read(smallBytes);
      } catch (error) {
        if (!isTooLarge(error)) throw error;
      }
      release = await this.#acquire(medium, mediumBytes, signal);
    }
    try {
      return await read(mediumBytes);
    } catch (error) {
      if (!isTooLarge(error)) throw error;
    } finally {
      // When memory is short, the next read is admitted only after this result has been counted.
      const isShort = medium.waiting > 0 || this.#unsentBytes > this.#deps.plan.outputBytes / 2;
      if (isShort) this.#deps.timers.soon(release);
      else release();
    }
    return this.#readLarge(read, signal);
  }

  /** Counts a response that has been built. */
  hold(bytes: number): ClientHold {
    const { medium, large } = this;
    let heldBytes = bytes;
    this.#unsentBytes += bytes;
    const isWanted = (): boolean => medium.waiting + large.waiting > 0 || this.isOverdrawn;
    return {
      release: () => {
        this.#unsentBytes -= heldBytes;
        heldBytes = 0;
        medium.admit();
        large.admit();
      },
      watch: (disconnect) => this.#watch(isWanted, disconnect),
    };
  }

  /** @throws ReplicationError `OVERLOADED` */
  async reserveDownload(kind: Download, signal: AbortSignal): Promise<ClientHold> {
    const queue = this.#downloads[kind];
    return {
      release: await this.#acquire(queue, DOWNLOAD_BYTES, signal),
      watch: (disconnect) => this.#watch(() => queue.waiting > 0, disconnect),
    };
  }

  get #queues(): readonly BudgetQueue[] {
    return [this.medium, this.large, this.#builds, ...Object.values(this.#downloads)];
  }

  async #readLarge<T>(read: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    const { plan, timers, makeRoom, exhausted } = this.#deps;
    const bytes = Math.min(BUILD_BYTES, plan.requestsBytes / 2);
    const release = await this.#acquire(this.large, LARGE_BYTES, signal);
    let endBuild: Release | undefined;
    try {
      endBuild = await this.#acquire(this.#builds, bytes, signal);
      if ((await makeRoom(2 * bytes)) < bytes) throw exhausted();
      return await read();
    } finally {
      timers.soon(release);
      if (endBuild !== undefined) afterTurns(timers, TURNS_BETWEEN_BUILDS, endBuild);
    }
  }

  async #acquire(queue: BudgetQueue, bytes: number, signal?: AbortSignal): Promise<Release> {
    const release = await queue.acquire(bytes, { timeoutMs: MEMORY_LIMITS.waitMs, signal });
    if (release === undefined) throw this.#deps.exhausted();
    return release;
  }

  #watch(isWanted: () => boolean, disconnect: () => void): Cancel {
    const { timers } = this.#deps;
    let wantedMs = 0;
    const tick = (): void => {
      wantedMs = isWanted() ? wantedMs + TICK_MS : 0;
      // Nothing else stops the growth of an overdraft.
      const limitMs = this.isOverdrawn ? 2 * TICK_MS : MEMORY_LIMITS.stallMs;
      if (wantedMs >= limitMs) disconnect();
      else cancel = timers.after(TICK_MS, tick);
    };
    let cancel = timers.after(TICK_MS, tick);
    return () => cancel();
  }
}

function afterTurns(timers: Timers, turns: number, run: () => void): void {
  timers.soon(turns === 1 ? run : () => afterTurns(timers, turns - 1, run));
}

function isTooLarge(error: unknown): boolean {
  return error instanceof ReplicationError && error.code === "TOO_LARGE";
}
