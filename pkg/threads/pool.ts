import type { Method } from "../base/methods.ts";
import { ReplicationError } from "../replication/index.ts";
import type { Cancel, RuntimeDeps } from "../runtime/index.ts";
import { type Lease, PoolLease } from "./lease.ts";
import { POOL_LIMITS, type PoolLimits } from "./limits.ts";
import { type PendingCall, PoolThread } from "./pool-thread.ts";

export interface WorkerPoolDeps<Settings> extends RuntimeDeps {
  /** Locates the script that calls `serveEngines`. Not called before the first worker starts. */
  readonly program: () => URL;
  readonly settings: Settings;
  /** Creates the error of a canceled call that the pool withdraws or abandons. */
  readonly canceledError: () => Error;
  readonly limits?: Partial<PoolLimits> | undefined;
  /** The heap limit of each worker. The default is that of the process. */
  readonly heapBytes?: number | undefined;
  /** Called when a worker has exited, before its `EngineContext.slot` is reused. */
  readonly onWorkerExit?: ((slot: number) => void) | undefined;
}

/** Places leases on workers, and starts and ends workers. The first one starts with the first call. */
export class WorkerPool<Engines, Settings> {
  readonly #deps: WorkerPoolDeps<Settings>;
  readonly #limits: PoolLimits;
  /** Oldest first. A terminated worker stays until it exits, since it may still use a core. */
  #threads: readonly PoolThread[] = [];
  /** The engines in use. Every worker loads them in advance, since an occupied one cannot. */
  readonly #engines = new Set<string>();
  readonly #owners = new WeakMap<Int32Array, number>();
  #lastOwner = 0;
  /** Limits the restarts of workers that fail, such as for lack of memory. */
  #growAfterMs = 0;
  #cancelMonitor: Cancel | undefined;
  #cancelShrink: Cancel | undefined;
  #isClosed = false;

  constructor(deps: WorkerPoolDeps<Settings>) {
    this.#deps = deps;
    this.#limits = { ...POOL_LIMITS, ...deps.limits };
  }

  get size(): number {
    return this.#threads.length;
  }

  /**
   * @param cancelFlag - the session's shared flag. While it is not 0, the pool ends calls that the
   * engine does not end itself. Leases with the same flag never nest inside each other.
   * @throws ReplicationError `CLOSED`
   */
  lease<Name extends keyof Engines & string>(
    engine: Name,
    cancelFlag?: Int32Array,
  ): Lease<Engines[Name]> {
    if (this.#isClosed) throw closed();
    return this.#newLease(engine, cancelFlag) as Lease<Engines[Name]>;
  }

  /**
   * Calls a method on every worker that has the engine, while no other call is running there. A
   * worker that stays busy for `broadcastMs` is terminated instead.
   */
  async broadcast<Name extends keyof Engines & string>(
    engine: Name,
    method: Method<Engines[Name]>,
  ): Promise<void> {
    const callOn = async (thread: PoolThread) => {
      const lease = this.#newLease(engine, undefined);
      lease.pinTo(thread);
      const cancel = this.#deps.timers.after(this.#limits.broadcastMs, () => thread.terminate());
      try {
        await new Promise((resolve, reject) => {
          thread.send({ lease, method, args: [], resolve, reject }, false);
        });
      } catch (error) {
        if (!thread.isLost) throw error;
        await thread.terminate();
      } finally {
        cancel();
      }
    };
    await Promise.all(this.#threads.filter(({ engines }) => engines.has(engine)).map(callOn));
  }

  /** @returns why no worker can serve a new call and none can be started; otherwise null */
  stuckReason(): string | null {
    const { workersMax, stuckMs } = this.#limits;
    const nowMs = this.#deps.clock.monotonicMs();
    const live = this.#live();
    if (live.length === 0 && this.#threads.length < workersMax) return null;
    for (const thread of live) thread.observe(nowMs);
    if (live.some((thread) => thread.silentMs(nowMs) < stuckMs)) return null;
    return `no query worker has responded for ${stuckMs / 1_000} s: terminate the running statements, or restart the node`;
  }

  /** Fails all pending calls and terminates the workers. Idempotent. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelMonitor?.();
    this.#cancelShrink?.();
    await Promise.all(this.#threads.map((thread) => thread.terminate(closed())));
  }

  #newLease(engine: string, cancelFlag: Int32Array | undefined): PoolLease {
    let owner = cancelFlag && this.#owners.get(cancelFlag);
    if (owner === undefined) {
      this.#lastOwner += 1;
      owner = this.#lastOwner;
      if (cancelFlag !== undefined) this.#owners.set(cancelFlag, owner);
    }
    return new PoolLease({ engine, owner, cancelFlag, chooseThread: this.#chooseThread });
  }

  #live(): readonly PoolThread[] {
    return this.#threads.filter(({ isLost }) => !isLost);
  }

  #isFree(thread: PoolThread): boolean {
    return !thread.isLost && thread.busyMs < this.#limits.occupiedMs;
  }

  /** If all workers are occupied, the call is queued on any of them and `#rebalance` moves it. */
  readonly #chooseThread = (engine: string): PoolThread => {
    if (this.#isClosed) throw closed();
    if (!this.#engines.has(engine)) {
      this.#engines.add(engine);
      for (const thread of this.#live()) thread.load(engine);
    }
    const thread = this.#threads.find((one) => this.#isFree(one)) ?? this.#live()[0];
    if (thread !== undefined) return thread;
    if (this.#threads.length < this.#limits.workersMax) return this.#startThread();
    const message = "all query workers are stuck in canceled statements; the statement did not run";
    throw new ReplicationError("OVERLOADED", message, { hint: "retry, or restart the node" });
  };

  #startThread(): PoolThread {
    let slot = 1;
    while (this.#threads.some((thread) => thread.slot === slot)) slot += 1;
    const thread = new PoolThread({
      ...this.#deps,
      slot,
      program: this.#deps.program(),
      limits: this.#limits,
      preload: [...this.#engines],
      onCall: () => this.#scheduleMonitor(),
      onExit: (exited) => {
        this.#deps.onWorkerExit?.(slot);
        this.#threads = this.#threads.filter((one) => one !== exited);
        if (exited.loaded.size === 0) this.#delayGrowth();
      },
    });
    this.#threads = [...this.#threads, thread];
    this.#scheduleShrink();
    return thread;
  }

  #delayGrowth(): void {
    this.#growAfterMs = this.#deps.clock.monotonicMs() + RESTART_DELAY_MS;
  }

  #scheduleMonitor(): void {
    this.#cancelMonitor ??= this.#deps.timers.after(this.#limits.monitorMs, () => {
      this.#cancelMonitor = undefined;
      const nowMs = this.#deps.clock.monotonicMs();
      for (const thread of this.#live()) thread.observe(nowMs);
      this.#rebalance(nowMs);
      if (this.#threads.some(({ pending }) => pending.size > 0)) this.#scheduleMonitor();
    });
  }

  /** Moves the calls that wait behind long ones, and starts a worker if none is free. */
  #rebalance(nowMs: number): void {
    const { longCallMs, workersMax } = this.#limits;
    const live = this.#live();
    const waiting = live.flatMap((from) =>
      [...from.pending.values()]
        .filter((call) => this.#isWaiting(call, from))
        .map((call) => ({ call, from })),
    );
    for (const { call, from } of waiting) {
      // A silent worker that runs no call may be deserializing this one, as the next worker would.
      const { silentMoves = 0 } = call.request;
      const mayBeReading = from.busyMs > 0 && runningCalls(from).length === 0;
      const backoffMs = longCallMs * (SILENT_BACKOFF ** silentMoves - 1);
      if (mayBeReading && nowMs - (call.queuedMs as number) < backoffMs) continue;
      const to = this.#destination(call, from, nowMs);
      if (to === undefined || !from.withdraw(call)) continue;
      if (mayBeReading) call.request.silentMoves = silentMoves + 1;
      call.request.lease.moveTo(to);
      to.send(call.request, !this.#isFree(to));
    }
    if (live.length === 0 || live.some((thread) => this.#isFree(thread))) return;
    if (this.#threads.length >= workersMax || nowMs < this.#growAfterMs) return;
    if (waiting.length === 0 && live.some(({ busyMs }) => busyMs < longCallMs)) return;
    try {
      this.#startThread();
    } catch (error) {
      const message = `[query] Cannot start a worker thread: ${(error as Error).message}`;
      this.#deps.logger.log("error", "query_thread_lost", message);
      this.#delayGrowth();
    }
  }

  /** Whether the call could run anywhere, and its worker is occupied or still starting. */
  #isWaiting({ request, queuedMs, startedMs }: PendingCall, thread: PoolThread): boolean {
    const { isMovable, engine } = request.lease;
    if (!isMovable || queuedMs === undefined || startedMs !== undefined) return false;
    return !this.#isFree(thread) || !thread.loaded.has(engine);
  }

  /** @returns a better worker for a waiting call, or its own if it may now nest there */
  #destination(
    { request: { lease }, mayNest }: PendingCall,
    from: PoolThread,
    nowMs: number,
  ): PoolThread | undefined {
    const { longCallMs, nestingMax } = this.#limits;
    const canNest = (thread: PoolThread) =>
      thread.busyMs >= longCallMs &&
      thread.silentMs(nowMs) < longCallMs &&
      runningCalls(thread).length < nestingMax &&
      runningCalls(thread).every(({ request }) => request.lease.owner !== lease.owner);
    const ready = this.#live().filter(({ loaded }) => loaded.has(lease.engine));
    const free = ready.filter((thread) => this.#isFree(thread));
    // These calls are being served where they are. Moved together, they would wait for each other.
    if (mayNest && canNest(from)) return free.find(({ pending }) => pending.size === 0);
    const [shortestQueue] = ready.filter(canNest).sort((a, b) => a.pending.size - b.pending.size);
    const starting = this.#isFree(from) ? undefined : this.#live().find((one) => this.#isFree(one));
    return free[0] ?? shortestQueue ?? starting;
  }

  #scheduleShrink(): void {
    if (this.#live().length <= 1) return;
    this.#cancelShrink ??= this.#deps.timers.after(this.#limits.idleMs, () => {
      this.#cancelShrink = undefined;
      for (const thread of [...this.#live()].reverse()) {
        const isIdle = !thread.wasUsed && thread.held === 0 && thread.pending.size === 0;
        const isSurplus = this.#threads.some((other) => other !== thread && this.#isFree(other));
        thread.wasUsed = thread.pending.size > 0;
        if (isIdle && isSurplus) void thread.terminate();
      }
      this.#scheduleShrink();
    });
  }
}

const RESTART_DELAY_MS = 1_000;
const SILENT_BACKOFF = 16;

function runningCalls({ pending }: PoolThread): readonly PendingCall[] {
  return [...pending.values()].filter(({ startedMs }) => startedMs !== undefined);
}

function closed(): ReplicationError {
  return new ReplicationError("CLOSED", "the query engines have been closed");
}
