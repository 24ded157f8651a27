import { receiveMessageOnPort } from "node:worker_threads";
import { type Deferred, deferred } from "../base/index.js";
import type { Cancel } from "../runtime/index.js";
import { serializeError } from "../storage/index.js";
import { CALL, type Call, COUNTER, ONE_WAY, type Reply, type WorkerData } from "./protocol.js";

type Engine = Readonly<Record<string, (...args: readonly unknown[]) => unknown>>;

/** A call that has not started, or a callback of `soon`. */
type Task = { readonly sequence: number } & (
  | { readonly call: Call; readonly resume?: undefined }
  | { readonly call: Call | undefined; readonly resume: () => void }
);

/** A task on the stack. */
interface Frame {
  /** Undefined for code that has resumed from `await`. */
  readonly call: Call | undefined;
  readonly parent: Frame | undefined;
  readonly depth: number;
  /** Checkpoints that it has passed while other tasks waited. */
  checkpoints: number;
  /** When it must let them run. */
  preemptAtMs: number | undefined;
}

/**
 * A preempted call resumes only when the nested ones have returned, which may be never. Elapsed time
 * alone would expose a short statement to that whenever the system deschedules its thread.
 */
const CHECKPOINTS_BEFORE_PREEMPTION = 16;

/** The share of a preempted call between two rounds of nested tasks. */
const SLICE_MS = 2;

/** Runs the calls of one worker: from the event loop, or nested in a checkpoint of a long call. */
export class Scheduler {
  readonly #data: WorkerData;
  readonly #load: (engine: string) => Promise<unknown>;
  /** Undefined while the engine is loading. */
  readonly #engines = new Map<string, Engine | undefined>();
  readonly #queue: Task[] = [];
  /** Calls that have returned a promise that is still pending. */
  readonly #suspended = new Set<Call>();
  /** The promises of `deferResult`, and the call that has returned each. */
  readonly #deferredResults = new WeakMap<Promise<unknown>, Call | undefined>();
  #frame: Frame = newFrame(undefined, undefined);
  #sequence = 0;
  #received = 0;
  #heartbeat = 0;
  #isTurnScheduled = false;

  constructor(data: WorkerData, load: (engine: string) => Promise<unknown>) {
    this.#data = data;
    this.#load = load;
  }

  start(): void {
    for (const engine of this.#data.preload) this.#require(engine);
    this.#data.port.on("message", (calls: readonly Call[]) => {
      this.#receive(calls);
      this.#turn();
    });
  }

  readonly checkpoint = (): void => {
    const { counters } = this.#data;
    this.#beat();
    this.#throwIfAbandoned();
    if (this.#queue.length > 0 || Atomics.load(counters, COUNTER.sent) !== this.#received) {
      this.#preempt();
    }
  };

  readonly soon = (resume: () => void): Cancel => {
    const task: Task = { sequence: ++this.#sequence, call: this.#frame.call, resume };
    this.#queue.push(task);
    this.#scheduleTurn();
    return () => {
      const at = this.#queue.indexOf(task);
      if (at >= 0) this.#queue.splice(at, 1);
    };
  };

  readonly deferResult = <T>(): Deferred<T> => {
    const { promise, resolve, reject } = deferred<T>();
    this.#deferredResults.set(promise, undefined);
    const settle = (reply: (call: Call) => void, otherwise: () => void) => {
      const call = this.#deferredResults.get(promise);
      this.#deferredResults.delete(promise);
      if (call === undefined) return otherwise();
      this.#suspended.delete(call);
      reply(call);
    };
    return {
      promise,
      resolve: (value) =>
        settle(
          (call) => this.#resolve(call, value),
          () => resolve(value),
        ),
      reject: (error) =>
        settle(
          (call) => this.#reject(call, error),
          () => reject(error),
        ),
    };
  };

  #beat(): void {
    this.#heartbeat = (this.#heartbeat + 1) | 0;
    this.#data.counters[COUNTER.heartbeat] = this.#heartbeat;
  }

  /** The session may have cleared its cancel flag since, so the engine would run on. */
  #throwIfAbandoned(): void {
    const { call } = this.#frame;
    if (call !== undefined && Atomics.load(this.#data.calls, call.id) === CALL.abandoned) {
      throw new Error("the call was canceled");
    }
  }

  #preempt(): void {
    const frame = this.#frame;
    const { port, limits } = this.#data;
    if (frame.depth >= limits.nestingMax) return;
    const nowMs = performance.now();
    frame.preemptAtMs ??= nowMs + limits.preemptMs;
    frame.checkpoints += 1;
    if (nowMs < frame.preemptAtMs || frame.checkpoints < CHECKPOINTS_BEFORE_PREEMPTION) return;
    for (let next = receiveMessageOnPort(port); next; next = receiveMessageOnPort(port)) {
      this.#receive(next.message as readonly Call[]);
    }
    this.#runRound(this.#ownersOnStack());
    // The port emits no event for the messages taken above, and some of their calls may be left.
    if (this.#queue.length > 0) this.#scheduleTurn();
    frame.preemptAtMs = performance.now() + SLICE_MS;
    this.#throwIfAbandoned();
  }

  #ownersOnStack(): ReadonlySet<number> {
    const owners = new Set<number>();
    for (let frame: Frame | undefined = this.#frame; frame !== undefined; frame = frame.parent) {
      if (frame.call !== undefined) owners.add(frame.call.owner);
      // Code that has resumed from `await` may belong to any suspended call.
      else if (frame.parent !== undefined || frame.checkpoints > 0) {
        for (const { owner } of this.#suspended) owners.add(owner);
      }
    }
    return owners;
  }

  #receive(calls: readonly Call[]): void {
    this.#received = (this.#received + 1) | 0;
    for (const call of calls) {
      this.#require(call.engine);
      this.#queue.push({ sequence: ++this.#sequence, call });
    }
  }

  /** A failure to load is an unhandled rejection, which ends the worker and fails its calls. */
  #require(name: string): void {
    if (this.#engines.has(name)) return;
    this.#engines.set(name, undefined);
    void this.#load(name).then((engine) => {
      this.#engines.set(name, engine as Engine);
      this.#post({ loaded: name });
      this.#scheduleTurn();
    });
  }

  #scheduleTurn(): void {
    if (this.#isTurnScheduled) return;
    this.#isTurnScheduled = true;
    setImmediate(() => {
      this.#isTurnScheduled = false;
      this.#turn();
    });
  }

  #turn(): void {
    this.#beat();
    this.#frame = newFrame(undefined, undefined);
    this.#runRound(undefined);
  }

  /**
   * Runs the tasks that are queued now. Those that they schedule wait for the next round.
   * @param busyOwners - the owners of the calls on the stack; undefined if the stack is empty
   */
  #runRound(busyOwners: ReadonlySet<number> | undefined): void {
    const last = this.#sequence;
    for (let task = this.#take(last, busyOwners); task; task = this.#take(last, busyOwners)) {
      const { counters } = this.#data;
      const parent = this.#frame;
      this.#frame = newFrame(task.call, parent);
      Atomics.store(counters, COUNTER.current, task.call?.id ?? 0);
      this.#beat();
      if (task.resume === undefined) this.#invoke(task.call);
      else task.resume();
      this.#frame = parent;
      this.#beat();
      Atomics.store(counters, COUNTER.current, parent.call?.id ?? 0);
    }
  }

  /** Removes the first task that can run now from the queue, and marks its call as running. */
  #take(last: number, busyOwners: ReadonlySet<number> | undefined): Task | undefined {
    const { calls } = this.#data;
    let skippedOwners: Set<number> | undefined;
    for (let at = 0; at < this.#queue.length; ) {
      const task = this.#queue[at] as Task;
      if (task.sequence > last) break;
      if (task.resume !== undefined) {
        if (task.call === undefined || !busyOwners?.has(task.call.owner)) {
          return this.#queue.splice(at, 1)[0];
        }
        at += 1;
        continue;
      }
      const { id, owner, engine, mayNest } = task.call;
      const mustWait =
        this.#engines.get(engine) === undefined ||
        skippedOwners?.has(owner) ||
        (busyOwners !== undefined && (!mayNest || busyOwners.has(owner)));
      if (mustWait && Atomics.load(calls, id) !== CALL.withdrawn) {
        skippedOwners ??= new Set();
        skippedOwners.add(owner);
        at += 1;
        continue;
      }
      this.#queue.splice(at, 1);
      if (id === ONE_WAY) return task;
      if (Atomics.compareExchange(calls, id, CALL.queued, CALL.running) === CALL.queued)
        return task;
      Atomics.store(calls, id, CALL.free);
    }
    return undefined;
  }

  #invoke(call: Call): void {
    try {
      const engine = this.#engines.get(call.engine) as Engine;
      const result = (engine[call.method] as Engine[string])(...call.args);
      if (result instanceof Promise) this.#suspend(call, result);
      else this.#resolve(call, result);
    } catch (error) {
      this.#reject(call, error);
    }
  }

  #suspend(call: Call, result: Promise<unknown>): void {
    this.#suspended.add(call);
    if (this.#deferredResults.has(result)) {
      this.#deferredResults.set(result, call);
      return;
    }
    void result
      .then(
        (value) => this.#resolve(call, value),
        (error: unknown) => this.#reject(call, error),
      )
      .finally(() => this.#suspended.delete(call));
  }

  /** Replies are not batched: the next call may never reach a checkpoint to send them. */
  #resolve(call: Call, value: unknown): void {
    const { id } = call;
    if (id === ONE_WAY) return;
    Atomics.store(this.#data.calls, id, CALL.free);
    try {
      this.#post({ id, value });
    } catch (error) {
      this.#reject(call, error);
    }
  }

  #reject({ id }: Call, error: unknown): void {
    Atomics.store(this.#data.calls, id, CALL.free);
    this.#post({ id, error: serializeError(error) });
  }

  #post(reply: Reply): void {
    this.#data.port.postMessage(reply);
  }
}

function newFrame(call: Call | undefined, parent: Frame | undefined): Frame {
  const depth = parent === undefined ? 0 : parent.depth + 1;
  return { call, parent, depth, checkpoints: 0, preemptAtMs: undefined };
}
