import { receiveMessageOnPort } from "node:worker_threads";
import type { Cancel } from "../runtime/index.ts";
import { systemClock, systemTimers } from "../runtime/node/time.ts";
import {
  CALL,
  type Call,
  COUNTER,
  type Message,
  ONE_WAY,
  type Reply,
  type WorkerData,
} from "./protocol.ts";
import { serializeError } from "./thread-calls.ts";

type Engine = Readonly<Record<string, (...args: readonly unknown[]) => unknown>>;

/** A callback of `soon`, and the call that scheduled it. */
interface Continuation {
  readonly call: Call | undefined;
  readonly resume: () => void;
}

/** A call or a continuation on the stack. */
interface Frame {
  /** Undefined for code that has resumed from `await`. */
  readonly call: Call | undefined;
  readonly parent: Frame | undefined;
  readonly depth: number;
  /** Checkpoints that it has passed while other work waited. */
  checkpoints: number;
  /** The time of the first of them. */
  waitedSinceMs: number | undefined;
  /** The end of its time slice, once it has been preempted. */
  sliceEndMs: number | undefined;
}

/**
 * A preempted call resumes only when the nested ones have returned, which may be never. Elapsed time
 * alone would expose a short statement to that whenever the system deschedules its thread. After
 * `longCallMs`, the time suffices.
 */
const CHECKPOINTS_BEFORE_PREEMPTION = 16;

/** The share of a preempted call between two rounds of nested work. */
const SLICE_MS = 2;

/** Runs the calls of one worker: from the event loop, or nested in a checkpoint of a long call. */
export class Scheduler {
  readonly #data: WorkerData;
  readonly #load: (engine: string) => Promise<unknown>;
  readonly #engines = new Map<string, Engine>();
  /** Calls that have not started. */
  readonly #queue: Call[] = [];
  readonly #continuations = new Set<Continuation>();
  /** Calls that have returned a promise that is still pending. */
  readonly #suspended = new Set<Call>();
  /** The promises of `deferResult`, and the call that has returned each. */
  readonly #deferredResults = new WeakMap<Promise<unknown>, Call | undefined>();
  #frame: Frame = newFrame(undefined, undefined);
  #received = 0;
  #heartbeat = 0;
  #isTurnScheduled = false;

  constructor(data: WorkerData, load: (engine: string) => Promise<unknown>) {
    this.#data = data;
    this.#load = load;
  }

  start(): void {
    this.#require(this.#data.preload);
    this.#data.port.on("message", (message: Message) => {
      this.#receive(message);
      this.#turn();
    });
  }

  readonly checkpoint = (): void => {
    this.#beat();
    this.#throwIfAbandoned();
    if (this.#hasWork() || this.#hasMessages()) this.#preempt();
  };

  readonly soon = (resume: () => void): Cancel => {
    const continuation: Continuation = { call: this.#frame.call, resume };
    this.#continuations.add(continuation);
    this.#scheduleTurn();
    return () => void this.#continuations.delete(continuation);
  };

  readonly deferResult = <T>(): PromiseWithResolvers<T> => {
    const { promise, resolve, reject } = Promise.withResolvers<T>();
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

  #hasWork(): boolean {
    return this.#queue.length > 0 || this.#continuations.size > 0;
  }

  #hasMessages(): boolean {
    return Atomics.load(this.#data.counters, COUNTER.sent) !== this.#received;
  }

  #preempt(): void {
    const frame = this.#frame;
    if (frame.depth >= this.#data.limits.nestingMax || !this.#isDue(frame)) return;
    this.#runRound(this.#ownersOnStack());
    frame.sliceEndMs = systemClock.monotonicMs() + SLICE_MS;
    this.#throwIfAbandoned();
  }

  #isDue(frame: Frame): boolean {
    const { preemptMs, longCallMs } = this.#data.limits;
    const nowMs = systemClock.monotonicMs();
    if (frame.sliceEndMs !== undefined) return nowMs >= frame.sliceEndMs;
    frame.waitedSinceMs ??= nowMs;
    frame.checkpoints += 1;
    const waitedMs = nowMs - frame.waitedSinceMs;
    if (waitedMs < preemptMs) return false;
    return frame.checkpoints >= CHECKPOINTS_BEFORE_PREEMPTION || waitedMs >= longCallMs;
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

  #receive(message: Message): void {
    this.#received = (this.#received + 1) | 0;
    if ("load" in message) this.#require([message.load]);
    else for (const call of message) this.#queue.push(call);
  }

  /**
   * The engines become available together, since a long call of one would keep the others from
   * loading. A failure is an unhandled rejection, which ends the worker and fails its calls.
   */
  #require(names: readonly string[]): void {
    void Promise.all(names.map((name) => this.#load(name))).then((engines) => {
      for (const [at, name] of names.entries()) {
        this.#engines.set(name, engines[at] as Engine);
        this.#post({ loaded: name });
      }
      this.#scheduleTurn();
    });
  }

  #scheduleTurn(): void {
    if (this.#isTurnScheduled) return;
    this.#isTurnScheduled = true;
    systemTimers.soon(() => {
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
   * Runs the waiting calls, and each continuation that is scheduled now. New calls go ahead of
   * continuations, which belong to statements that have already used a time slice.
   * @param busyOwners - the owners of the calls on the stack; undefined if the stack is empty
   */
  #runRound(busyOwners: ReadonlySet<number> | undefined): void {
    const continuations = [...this.#continuations];
    this.#runCalls(busyOwners);
    for (const continuation of continuations) {
      const { call, resume } = continuation;
      if (call !== undefined && busyOwners?.has(call.owner)) continue;
      // A nested round may have run it already.
      if (!this.#continuations.delete(continuation)) continue;
      this.#runInFrame(call, resume);
      this.#runCalls(busyOwners);
    }
    // The port emits no event for the messages that `#runCalls` took, and their calls may be left.
    if (busyOwners !== undefined && this.#hasWork()) this.#scheduleTurn();
  }

  #runCalls(busyOwners: ReadonlySet<number> | undefined): void {
    while (this.#hasMessages()) {
      const next = receiveMessageOnPort(this.#data.port);
      if (next === undefined) break;
      this.#receive(next.message as Message);
    }
    for (;;) {
      const call = this.#take(busyOwners);
      if (call === undefined) return;
      this.#runInFrame(call, () => this.#invoke(call));
    }
  }

  #runInFrame(call: Call | undefined, run: () => void): void {
    const { counters } = this.#data;
    const parent = this.#frame;
    this.#frame = newFrame(call, parent);
    Atomics.store(counters, COUNTER.current, call?.id ?? 0);
    this.#beat();
    run();
    this.#frame = parent;
    this.#beat();
    Atomics.store(counters, COUNTER.current, parent.call?.id ?? 0);
  }

  /** Removes the first call that can start now from the queue, and marks it as running. */
  #take(busyOwners: ReadonlySet<number> | undefined): Call | undefined {
    const { calls } = this.#data;
    let skippedOwners: Set<number> | undefined;
    for (let at = 0; at < this.#queue.length;) {
      const call = this.#queue[at] as Call;
      const { id, owner, engine, mayNest } = call;
      const mustWait =
        !this.#engines.has(engine) ||
        skippedOwners?.has(owner) ||
        (busyOwners !== undefined && (!mayNest || busyOwners.has(owner)));
      if (mustWait && Atomics.load(calls, id) !== CALL.withdrawn) {
        skippedOwners ??= new Set();
        skippedOwners.add(owner);
        at += 1;
        continue;
      }
      this.#queue.splice(at, 1);
      if (id === ONE_WAY) return call;
      if (Atomics.compareExchange(calls, id, CALL.queued, CALL.running) === CALL.queued)
        return call;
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
  return { call, parent, depth, checkpoints: 0, waitedSinceMs: undefined, sliceEndMs: undefined };
}
