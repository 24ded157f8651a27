import type { Cancel } from "../../runtime/index.ts";
import type { BudgetQueue, Release } from "./budget-queue.ts";
import { MEMORY_LIMITS } from "./limits.ts";
import type { RequestMemory, TransferQueues } from "./request-memory.ts";

/** The measured peak of a request exceeds its live data by the garbage that no thread has collected. */
const WITH_GARBAGE = 1.4;
/** The parts in which a request arrives, and the buffer that joins them. */
const INPUT_COPIES = 2;
const NOT_EXECUTED = "the request was not executed";

/**
 * The memory of one large request, which moves through the queues in one order and so cannot
 * deadlock. While it arrives it reserves only its own size, so that a slow client holds little.
 * Each stage replaces the reservation of the one before. Await each call before the next.
 */
export class Reservation {
  readonly #memory: RequestMemory;
  #release: Release | undefined;
  /** The size of the transfer that is reserved for. It outlasts a reservation that has expired. */
  #coveredBytes = 0;
  #cancelExpiry: Cancel | undefined;
  #waiting: AbortController | undefined;

  constructor(memory: RequestMemory) {
    this.#memory = memory;
  }

  /**
   * Call as a request arrives, and stop reading until the result resolves.
   * @param bytes - its size so far
   * @param bytesMax - its final size, or the limit if that is unknown
   * @throws ReplicationError `OVERLOADED`
   */
  receive(bytes: number, bytesMax: number, timeoutMs?: number): Promise<void> | undefined {
    const reserving = this.#transfer(
      this.#memory.input,
      bytes,
      bytesMax,
      timeoutMs,
      MEMORY_LIMITS.transferMs,
    );
    return reserving?.then(async (isReserved) => {
      this.#check(isReserved, NOT_EXECUTED);
      // Collect garbage before reading, because a request that is then refused never does.
      if (bytes > MEMORY_LIMITS.mediumBytes) await this.#memory.makeRoom(INPUT_COPIES * bytesMax);
    });
  }

  /**
   * The same for a response that is being built. This reservation does not expire.
   * @throws ReplicationError `OVERLOADED`
   */
  respond(bytes: number, bytesMax: number): Promise<void> | undefined {
    const reserving = this.#transfer(this.#memory.output, bytes, bytesMax, MEMORY_LIMITS.waitMs);
    return reserving?.then((isReserved) => this.#check(isReserved, "the result was not sent"));
  }

  /**
   * Call when the request is complete, before it is decoded.
   * @param bytes - the estimate of `executionBytes`
   * @param likelyBytes - a higher, less certain estimate, which is no reason to reject it
   * @throws ReplicationError `TOO_LARGE` if it can never fit, `OVERLOADED` if it does not now
   */
  async execute(bytes: number, likelyBytes = bytes): Promise<void> {
    const { execution, plan, makeRoom } = this.#memory;
    this.#memory.checkFits(bytes);
    const { waitMs, executionMs } = MEMORY_LIMITS;
    this.#check(await this.#moveTo(execution, likelyBytes, waitMs, executionMs), NOT_EXECUTED);
    const freeBytes = await makeRoom(WITH_GARBAGE * Math.min(likelyBytes, plan.requestsBytes));
    this.#check(freeBytes >= WITH_GARBAGE * bytes, NOT_EXECUTED);
  }

  /** Also ends a wait. The reservation can then be used for another request. */
  release(): void {
    this.#waiting?.abort();
    this.#waiting = undefined;
    this.#cancelExpiry?.();
    this.#release?.();
    this.#release = undefined;
    this.#coveredBytes = 0;
  }

  #check(isReserved: boolean, outcome: string): void {
    if (!isReserved) throw this.#memory.exhausted(outcome);
  }

  #transfer(
    { medium, large }: TransferQueues,
    bytes: number,
    bytesMax: number,
    timeoutMs: number | undefined,
    holdMs?: number,
  ): Promise<boolean> | undefined {
    const { smallBytes, mediumBytes } = MEMORY_LIMITS;
    if (Math.min(bytes, bytesMax) <= Math.max(smallBytes, this.#coveredBytes)) return undefined;
    const isMedium = bytes <= mediumBytes;
    this.#coveredBytes = isMedium ? Math.min(bytesMax, mediumBytes) : bytesMax;
    return this.#moveTo(isMedium ? medium : large, this.#coveredBytes, timeoutMs, holdMs);
  }

  async #moveTo(
    queue: BudgetQueue,
    bytes: number,
    timeoutMs: number | undefined,
    holdMs: number | undefined,
  ): Promise<boolean> {
    this.#cancelExpiry?.();
    this.#waiting ??= new AbortController();
    const { signal } = this.#waiting;
    const release = await queue.acquire(bytes, { timeoutMs, signal });
    if (release === undefined || signal.aborted) {
      release?.();
      return false;
    }
    this.#release?.();
    this.#release = release;
    if (holdMs !== undefined) this.#cancelExpiry = this.#memory.timers.after(holdMs, release);
    return true;
  }
}
