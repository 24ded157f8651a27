import { MessageChannel, type MessagePort, type Worker } from "node:worker_threads";
import { TransientMap } from "../base/index.ts";
import { ReplicationError } from "../replication/index.ts";
import type { RuntimeDeps } from "../runtime/index.ts";
import { WIDE_THREAD_LIMITS } from "../runtime/node/thread-limits.ts";
import { startThread } from "../runtime/node/threads.ts";
import type { PoolLimits } from "./limits.ts";
import {
  CALL,
  type Call,
  COUNTER,
  type Message,
  ONE_WAY,
  type Reply,
  type SharedState,
  type WorkerData,
} from "./protocol.ts";
import { deserializeError } from "./thread-calls.ts";

/** The lease of a request. */
export interface Caller {
  readonly engine: string;
  readonly owner: number;
  readonly cancelFlag: Int32Array | undefined;
  readonly isMovable: boolean;
  isAbandoned: boolean;
  moveTo(thread: PoolThread): void;
}

export interface Request {
  readonly lease: Caller;
  readonly method: string;
  readonly args: readonly unknown[];
  readonly resolve: (value: unknown) => void;
  readonly reject: (reason: unknown) => void;
  /** When the monitor first saw the cancel flag set. */
  canceledMs?: number | undefined;
  /** How often it has left a worker that was silent without running any call. */
  silentMoves?: number | undefined;
}

/** A request that was sent to this worker. The times are those of the monitor's observations. */
export interface PendingCall {
  readonly id: number;
  readonly request: Request;
  readonly mayNest: boolean;
  queuedMs: number | undefined;
  startedMs: number | undefined;
  isAbandoned: boolean;
}

export interface PoolThreadDeps extends RuntimeDeps {
  readonly program: URL;
  readonly settings: unknown;
  readonly slot: number;
  readonly preload: readonly string[];
  readonly limits: PoolLimits;
  readonly heapBytes?: number | undefined;
  readonly canceledError: () => Error;
  readonly onCall: () => void;
  readonly onExit: (thread: PoolThread) => void;
}

/** The pool's side of one worker: its pending calls, and what the shared state says about them. */
export class PoolThread {
  /** The engines that it has loaded or is loading. */
  readonly engines: Set<string>;
  readonly slot: number;
  readonly loaded = new Set<string>();
  readonly pending = new TransientMap<number, PendingCall>();
  /** The sum of `held` over its leases. */
  held = 0;
  /** Set by every call, and cleared by the pool's search for idle workers. */
  wasUsed = true;
  /** How long its oldest running call had run at the last `observe`. */
  busyMs = 0;
  readonly #deps: PoolThreadDeps;
  readonly #worker: Worker;
  readonly #port: MessagePort;
  readonly #shared: SharedState;
  readonly #exited: Promise<void>;
  #outbox: Call[] = [];
  #isFlushScheduled = false;
  #isLateFlushScheduled = false;
  #lastId = 0;
  #heartbeat = 0;
  /** When the heartbeat was last seen to change; undefined without pending calls. */
  #heartbeatMs: number | undefined;
  #isPinged = false;
  #failure: Error | undefined;

  constructor(deps: PoolThreadDeps) {
    const { program, settings, slot, preload, limits, logger } = deps;
    const { port1, port2 } = new MessageChannel();
    this.#deps = deps;
    this.slot = slot;
    this.#port = port1;
    this.engines = new Set(preload);
    this.#shared = {
      counters: new Int32Array(new SharedArrayBuffer(4 * Object.keys(COUNTER).length)),
      calls: new Uint8Array(new SharedArrayBuffer(limits.callsMax + 1)),
    };
    const workerData: WorkerData = {
      ...this.#shared,
      port: port2,
      slot,
      preload,
      limits,
      settings,
    };
    this.#worker = startThread(program, {
      workerData,
      transferList: [port2],
      name: "query",
      resourceLimits: {
        ...WIDE_THREAD_LIMITS,
        ...(deps.heapBytes === undefined
          ? {}
          : { maxOldGenerationSizeMb: deps.heapBytes / 2 ** 20 }),
      },
    });
    port1.on("message", (reply: Reply) => this.#onReply(reply));
    // The port closes before the worker exits, and only after its last reply.
    const closed = new Promise((resolve) => port1.once("close", resolve));
    port1.once("close", () => {
      this.#failure ??= workerLost();
    });
    let isOutOfMemory = false;
    this.#worker.on("error", (error: NodeJS.ErrnoException) => {
      isOutOfMemory = error.code === "ERR_WORKER_OUT_OF_MEMORY";
      logger.log("error", "query_thread_lost", `[query] Worker thread failed: ${error.message}`);
    });
    this.#exited = new Promise((resolve) => this.#worker.once("exit", () => resolve()));
    void this.#exited.then(() => deps.onExit(this));
    // Pending calls wait for the exit, because only then is its cause known.
    void Promise.all([closed, this.#exited]).then(() => {
      const running = this.#runningAtExit();
      if (isOutOfMemory && running !== undefined) this.#remove(running)?.reject(outOfMemory());
      this.#fail(workerLost());
    });
  }

  get isLost(): boolean {
    return this.#failure !== undefined;
  }

  /** How long it has had pending calls without a checkpoint or an event loop turn. */
  silentMs(nowMs: number): number {
    return nowMs - (this.#heartbeatMs ?? nowMs);
  }

  /** Must precede the engine's first call, unless it was preloaded. */
  load(engine: string): void {
    this.engines.add(engine);
    this.#post({ load: engine });
  }

  send(request: Request, mayNest: boolean): void {
    const { lease, method, args, reject } = request;
    if (this.isLost || lease.isAbandoned) {
      reject(this.#failure ?? leaseAbandoned());
      return;
    }
    const id = this.#allocateId();
    if (id === undefined) {
      reject(tooManyCalls(this.#deps.limits.callsMax));
      return;
    }
    const times = { queuedMs: undefined, startedMs: undefined };
    this.pending.set(id, { id, request, mayNest, isAbandoned: false, ...times });
    this.#enqueue({ id, owner: lease.owner, engine: lease.engine, method, args, mayNest });
    this.#deps.onCall();
  }

  sendOneWay({ owner, engine }: Caller, method: string, args: readonly unknown[]): void {
    if (this.isLost) return;
    this.wasUsed = true;
    this.#outbox.push({ id: ONE_WAY, owner, engine, method, args, mayNest: true });
    // Waking a worker costs more than most such calls, so they travel with the next request.
    if (this.#isLateFlushScheduled) return;
    this.#isLateFlushScheduled = true;
    this.#deps.timers.after(this.#deps.limits.monitorMs, () => {
      this.#isLateFlushScheduled = false;
      this.#flush();
    });
  }

  /** @returns false if the call has started */
  withdraw({ id }: PendingCall): boolean {
    const state = Atomics.compareExchange(this.#shared.calls, id, CALL.queued, CALL.withdrawn);
    return state === CALL.queued && this.pending.delete(id);
  }

  /** Reads the shared state, and enforces the cancel flags that the engines have not obeyed. */
  observe(nowMs: number): void {
    // Withdrawn calls prove nothing about the worker, so it keeps its last assessment.
    if (
      this.pending.size === 0 &&
      Atomics.load(this.#shared.counters, COUNTER.heartbeat) !== this.#heartbeat
    )
      this.#markIdle();
    if (this.pending.size === 0) return;
    const { counters, calls } = this.#shared;
    const heartbeat = Atomics.load(counters, COUNTER.heartbeat);
    if (heartbeat !== this.#heartbeat || this.#heartbeatMs === undefined) {
      this.#heartbeat = heartbeat;
      this.#heartbeatMs = nowMs;
      this.#isPinged = false;
    } else if (!this.#isPinged) {
      // A worker whose calls all wait for timers has no heartbeat of its own.
      this.#isPinged = true;
      this.#post([]);
    }
    // A one-way call is not tracked, but it can occupy the worker too.
    const silentMs = this.loaded.size === this.engines.size ? this.silentMs(nowMs) : 0;
    this.busyMs = silentMs >= this.#deps.limits.longCallMs ? silentMs : 0;
    for (const call of this.pending.values()) {
      const state = Atomics.load(calls, call.id);
      if (state === CALL.free) continue;
      if (state === CALL.queued) call.queuedMs ??= nowMs;
      else {
        call.startedMs ??= nowMs;
        this.busyMs = Math.max(this.busyMs, nowMs - call.startedMs);
      }
      this.#enforceCancel(call, nowMs);
    }
  }

  /** Fails all calls. Resolves when the worker has exited, or after `exitMs`. */
  terminate(reason: Error = workerLost()): Promise<void> {
    const { timers, limits } = this.#deps;
    this.#fail(reason);
    void this.#worker.terminate();
    return new Promise((resolve) => {
      const cancel = timers.after(limits.exitMs, () => {
        this.#worker.unref();
        this.#port.close();
        resolve();
      });
      void this.#exited.then(cancel).then(resolve);
    });
  }

  #enforceCancel(call: PendingCall, nowMs: number): void {
    const { limits, logger } = this.#deps;
    const { counters, calls } = this.#shared;
    const { request, id } = call;
    if (call.isAbandoned) {
      const current = Atomics.load(counters, COUNTER.current);
      // A call below the innermost one cannot reach a checkpoint, and uses no CPU time.
      if (current !== id && current !== 0) return;
      const sinceMs = nowMs - (request.canceledMs ?? nowMs) - limits.cancelMs;
      if (Math.min(sinceMs, this.silentMs(nowMs)) < limits.terminateMs) return;
      const message = "[query] Terminating a worker thread: a canceled statement did not stop";
      logger.log("warn", "query_thread_lost", message);
      void this.terminate();
      return;
    }
    const { cancelFlag } = request.lease;
    const isCanceled = cancelFlag !== undefined && Atomics.load(cancelFlag, 0) !== 0;
    request.canceledMs = isCanceled ? (request.canceledMs ?? nowMs) : undefined;
    if (request.canceledMs === undefined || nowMs - request.canceledMs < limits.cancelMs) return;
    if (!this.withdraw(call)) {
      if (Atomics.compareExchange(calls, id, CALL.running, CALL.abandoned) !== CALL.running) return;
      call.isAbandoned = true;
      request.lease.isAbandoned = true;
    }
    request.reject(this.#deps.canceledError());
  }

  /** No call is current between time slices, so one is then identified only if no other has started. */
  #runningAtExit(): number | undefined {
    const { counters, calls } = this.#shared;
    const current = Atomics.load(counters, COUNTER.current);
    if (current !== 0) return current;
    const started = [...this.pending.values()].filter(
      ({ id }) => Atomics.load(calls, id) !== CALL.queued,
    );
    return started.length === 1 ? started[0]?.id : undefined;
  }

  #allocateId(): number | undefined {
    const { callsMax } = this.#deps.limits;
    for (let tries = 0; tries < callsMax; tries += 1) {
      const id = (this.#lastId % callsMax) + 1;
      this.#lastId = id;
      if (this.pending.has(id)) continue;
      const state = Atomics.compareExchange(this.#shared.calls, id, CALL.free, CALL.queued);
      if (state === CALL.free) return id;
    }
    return undefined;
  }

  #enqueue(call: Call): void {
    this.wasUsed = true;
    this.#outbox.push(call);
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    this.#deps.timers.soon(() => {
      this.#isFlushScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    const calls = this.#outbox;
    if (calls.length === 0 || this.isLost) return;
    this.#outbox = [];
    try {
      this.#post(calls);
    } catch {
      // One call has arguments that cannot be cloned. The others must not fail with it.
      for (const call of calls) {
        try {
          this.#post([call]);
        } catch (error) {
          Atomics.store(this.#shared.calls, call.id, CALL.free);
          this.#reject(call.id, error as Error);
        }
      }
    }
  }

  #post(message: Message): void {
    this.#port.postMessage(message);
    Atomics.add(this.#shared.counters, COUNTER.sent, 1);
  }

  #onReply(reply: Reply): void {
    if ("loaded" in reply) this.loaded.add(reply.loaded);
    else if ("error" in reply) this.#reject(reply.id, deserializeError(reply.error));
    else this.#remove(reply.id)?.resolve(reply.value);
  }

  #reject(id: number, error: Error): void {
    if (id !== ONE_WAY) this.#remove(id)?.reject(error);
    else this.#deps.logger.log("error", "query_call_failed", `[query] ${error.message}`);
  }

  #remove(id: number): Request | undefined {
    const call = this.pending.get(id);
    this.pending.delete(id);
    if (this.pending.size === 0) this.#markIdle();
    return call?.request;
  }

  #markIdle(): void {
    this.busyMs = 0;
    this.#heartbeatMs = undefined;
  }

  #fail(reason: Error): void {
    this.#failure ??= reason;
    for (const { request } of this.pending.values()) request.reject(this.#failure);
    this.pending.clear();
  }
}

function workerLost(): ReplicationError {
  const message =
    "the transaction's worker thread has ended, because another statement on it ran out of memory or could not be canceled; the transaction was rolled back";
  return new ReplicationError("OVERLOADED", message, { hint: "retry the transaction" });
}

/** Not retryable: a retry would end another worker, and the transactions on it. */
function outOfMemory(): ReplicationError {
  const message =
    "the statement exhausted the heap of its worker thread; the transaction was rolled back";
  const hint =
    "process fewer rows at once, or raise the heap limit (--max-old-space-size, or NORNICDB_MEMORY_BYTES); keep NORNICDB_QUERY_MEMORY_BYTES well below it";
  return new ReplicationError("TOO_LARGE", message, { hint });
}

function leaseAbandoned(): ReplicationError {
  const message = "the transaction was rolled back, because a canceled statement did not stop";
  return new ReplicationError("OVERLOADED", message, { hint: "retry the transaction" });
}

function tooManyCalls(callsMax: number): ReplicationError {
  const message = `${callsMax} calls are waiting for a worker thread; the statement did not run`;
  return new ReplicationError("OVERLOADED", message, { hint: "retry with fewer clients" });
}
