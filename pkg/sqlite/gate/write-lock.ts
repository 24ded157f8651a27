import { type Deferred, deferred } from "../../base/index.js";
import type { Cancel, RuntimeDeps } from "../../runtime/index.js";
import type { Remote } from "../../threads/thread-calls.js";
import type { GateHandlers } from "../handlers.js";
import { SQLITE_LIMITS } from "../limits.js";
import {
  type BeginRequest,
  type BeginResponse,
  lockedError,
  lostTransaction,
  type StatementRequest,
  type StatementResponse,
} from "./protocol.js";
import type { WriterCalls } from "./writer-calls.js";

interface Waiter {
  readonly request: BeginRequest;
  readonly response: Deferred<BeginResponse>;
  readonly cancelTimeout: Cancel;
  heardMs: number;
}

export interface WriteLockDeps extends Pick<RuntimeDeps, "clock" | "timers"> {
  readonly writer: Remote<GateHandlers>;
  readonly calls: WriterCalls;
}

/** The lock of the one interactive transaction that may write. It exists only on the leader. */
export class WriteLock {
  holder: BeginRequest | undefined;
  readonly #deps: WriteLockDeps;
  readonly #waiters = new Map<string, Waiter>();
  #activeMs = 0;
  /** When the holder's node was last heard. A grant does not count: that node may have failed. */
  #heardMs = 0;
  /** A write has had to wait since the holder's last statement. */
  #isContended = false;

  constructor(deps: WriteLockDeps) {
    this.#deps = deps;
  }

  get hasWaiters(): boolean {
    return this.#waiters.size > 0;
  }

  acquire(request: BeginRequest): Promise<BeginResponse> {
    if (this.#waiters.size >= SQLITE_LIMITS.waitingCallsMax) throw lockedError();
    const response = deferred<BeginResponse>();
    const expire = (): void => this.#take(request.id)?.response.reject(lockedError());
    const cancelTimeout = this.#deps.timers.after(request.waitMs, expire);
    const heardMs = this.#deps.clock.monotonicMs();
    this.#waiters.set(request.id, { request, response, cancelTimeout, heardMs });
    this.#isContended = true;
    return response.promise;
  }

  /** Grants the lock to the oldest waiter. Call when the whole log is applied. */
  grant(): void {
    const { request, response, heardMs } = this.#take(
      this.#waiters.keys().next().value as string,
    ) as Waiter;
    this.holder = request;
    this.#heardMs = heardMs;
    const call = this.#deps.writer.call("begin", [request]);
    this.#watch(request, call).then(response.resolve, response.reject);
  }

  async execute(request: StatementRequest): Promise<StatementResponse> {
    const { writer, calls } = this.#deps;
    if (this.holder?.id !== request.id || calls.isBusy) throw lostTransaction();
    this.keepAlive(request.id);
    return this.#watch(this.holder, writer.call("statement", [request]));
  }

  /** @returns false if the transaction neither has the lock nor waits for it */
  keepAlive(id: string): boolean {
    const nowMs = this.#deps.clock.monotonicMs();
    const waiter = this.#waiters.get(id);
    if (waiter !== undefined) waiter.heardMs = nowMs;
    else if (this.holder?.id === id) this.#heardMs = nowMs;
    else return false;
    return true;
  }

  rollBack(id: string): void {
    this.#take(id)?.response.reject(lostTransaction("its connection was closed"));
    if (this.holder?.id !== id) return;
    this.holder = undefined;
    this.#deps.writer.tell("discard", []);
  }

  /** Takes the lock from a holder that is idle, or whose node has failed. */
  expire(hasWaitingWrites: boolean): void {
    const { clock, calls } = this.#deps;
    if (this.holder === undefined || calls.isBusy) return;
    this.#isContended ||= hasWaitingWrites;
    const limitMs = this.#isContended ? SQLITE_LIMITS.contendedIdleMs : SQLITE_LIMITS.idleMs;
    const nowMs = clock.monotonicMs();
    const isSilent = this.#isContended && nowMs - this.#heardMs >= SQLITE_LIMITS.silentMs;
    if (isSilent || nowMs - this.#activeMs >= Math.max(limitMs, this.holder.timeoutMs))
      this.rollBack(this.holder.id);
  }

  refuseWaiters(error: Error): void {
    for (const id of this.#waiters.keys()) this.#take(id)?.response.reject(error);
  }

  #watch<T>({ id, timeoutMs }: BeginRequest, call: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const onResponse = (response: T): void => {
        this.#activeMs = this.#deps.clock.monotonicMs();
        this.#isContended = this.hasWaiters;
        resolve(response);
      };
      this.#deps.calls.watch(call, timeoutMs, onResponse, (error) => {
        this.rollBack(id);
        reject(error);
      });
    });
  }

  #take(id: string): Waiter | undefined {
    const waiter = this.#waiters.get(id);
    this.#waiters.delete(id);
    waiter?.cancelTimeout();
    return waiter;
  }
}
