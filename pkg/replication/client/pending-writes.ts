import { NO_POSITION, type Position } from "../../base/index.ts";
import { onAbort } from "../../base/on-abort.ts";
import { SequenceMap } from "../../base/sequence-map.ts";
import type { Cancel, Clock, Timers } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import { GRACE_MS_MAX } from "../mode/large-entries.ts";
import type { Receipt } from "../replicator.ts";
import { rejectWithCallerStack } from "./caller-stack.ts";

interface Waiter {
  readonly call: number;
  readonly resolve: (receipt: Receipt | Promise<never>) => void;
  /** Infinite once the node has been told that it has passed. */
  deadlineMs: number;
  readonly timeoutMs: number;
  /** Whether the timeout is the default one, which the grace period extends. */
  readonly isDefault: boolean;
  /** Stops listening to the abort signal, if the write has one. */
  unsubscribe: Cancel | undefined;
}

/** Interval of the deadline check, and thus the maximum delay of a timeout. */
const SWEEP_INTERVAL_MS = 50;
/**
 * After this thread was blocked for this long, default timeouts get as long again. Timers run before
 * the responses that arrived meanwhile are read.
 */
const STALL_MS = 1_000;

/** Has the node refuse those of the calls that it has not sent, and resolves afterwards. */
type Expire = (calls: readonly number[]) => Promise<unknown>;

/** The promises of in-flight writes. Each settles on a response, at its deadline, or on close. */
export class PendingWrites {
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #expire: Expire | undefined;
  readonly #waiters = new SequenceMap<Waiter>();
  #graceUntilMs = 0;
  #sweep: Cancel | undefined;
  /** The highest log position of an acknowledged write. */
  lastAcknowledged: Position = NO_POSITION;

  constructor(clock: Clock, timers: Timers, expire?: Expire) {
    this.#expire = expire;
    this.#clock = clock;
    this.#timers = timers;
  }

  get size(): number {
    return this.#waiters.size;
  }

  /** Keeps default timeouts from expiring for `ms` from now. */
  setGrace(ms: number): void {
    this.#graceUntilMs = this.#clock.monotonicMs() + ms;
  }

  wait(call: number, timeoutMs: number, signal?: AbortSignal, isDefault = false): Promise<Receipt> {
    return new Promise((resolve) => {
      const deadlineMs = this.#clock.monotonicMs() + timeoutMs;
      const waiter: Waiter = {
        call,
        resolve,
        timeoutMs,
        isDefault,
        deadlineMs,
        unsubscribe: undefined,
      };
      this.#waiters.set(call, waiter);
      waiter.unsubscribe =
        signal && onAbort(signal, () => this.reject(call, unknown("the caller stopped waiting")));
      this.#sweepSoon();
    });
  }

  resolve(call: number, receipt: Receipt): void {
    this.acknowledge(receipt);
    this.#take(call)?.resolve(receipt);
  }

  acknowledge({ index, term }: Position): void {
    const last = this.lastAcknowledged;
    if (index > last.index || term > last.term) this.lastAcknowledged = { index, term };
  }

  reject(call: number, error: ReplicationError): void {
    this.#take(call)?.resolve(rejectWithCallerStack(error));
  }

  /** Rejects every pending write with `COMMIT_UNKNOWN`. */
  abandon(reason: string, cause?: Error): void {
    for (const { call } of this.#waiters.values()) this.reject(call, unknown(reason, cause));
    this.#sweep?.();
    this.#sweep = undefined;
  }

  #take(call: number): Waiter | undefined {
    const waiter = this.#waiters.take(call);
    waiter?.unsubscribe?.();
    return waiter;
  }

  #sweepSoon(): void {
    if (this.#sweep !== undefined) return;
    const sinceMs = this.#clock.monotonicMs();
    this.#sweep = this.#timers.after(SWEEP_INTERVAL_MS, () => {
      this.#sweep = undefined;
      const nowMs = this.#clock.monotonicMs();
      if (nowMs - sinceMs > STALL_MS)
        this.#graceUntilMs = Math.max(this.#graceUntilMs, nowMs + STALL_MS);
      const late: Waiter[] = [];
      for (const waiter of this.#waiters.values()) {
        if (waiter.deadlineMs > nowMs) continue;
        const graceEndMs = Math.min(this.#graceUntilMs, waiter.deadlineMs + GRACE_MS_MAX);
        if (waiter.isDefault && graceEndMs > nowMs) continue;
        waiter.deadlineMs = Infinity;
        if (waiter.isDefault) this.#timeOut(waiter);
        else late.push(waiter);
      }
      if (late.length > 0) void this.#expireAtNode(late);
      if (this.#waiters.size > 0) this.#sweepSoon();
    });
  }

  /** CL-2: the outcome is unknown unless the node refuses the write now. */
  async #expireAtNode(late: readonly Waiter[]): Promise<void> {
    await this.#expire?.(late.map(({ call }) => call)).catch(() => {});
    for (const waiter of late) this.#timeOut(waiter);
  }

  #timeOut({ call, timeoutMs }: Waiter): void {
    this.reject(call, unknown(`no answer within ${Math.round(timeoutMs) / 1_000} s`));
  }
}

function unknown(reason: string, cause?: Error): ReplicationError {
  return new ReplicationError(
    "COMMIT_UNKNOWN",
    `the write may or may not take effect: ${reason}`,
    { reason: "unconfirmed", hint: "retry with the same request id: it is applied once" },
    cause && { cause },
  );
}

/**
 * Whether a node at `applied` has yet to apply an acknowledged write. A write that is still missing
 * in a later term was lost in a failover, and never arrives.
 */
export function lacksWrite(applied: Position, write: Position): boolean {
  return applied.index < write.index && applied.term <= write.term;
}
