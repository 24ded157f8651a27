import { invariant } from "../base/index.ts";
import type { Cancel, Clock, Timers } from "../runtime/index.ts";
import { EventQueue } from "./event-queue.ts";
import { NodeTime } from "./node-time.ts";
import { settle } from "./settle.ts";
import { TraceHash } from "./trace-hash.ts";

/** 2026-01-01T00:00:00Z: where simulated wall clocks start by default. */
const WALL_START_MS = 1_767_225_600_000;

export interface ClockOptions {
  /**
   * Clock drift relative to the simulation's reference time, in parts per million; negative is
   * slower.
   */
  readonly ratePpm?: number;
  /** How far the wall clock is off at the start, in milliseconds. */
  readonly skewMs?: number;
}

export interface RunLimit {
  /** Maximum events to run. The run fails if it needs more. */
  readonly ticksMax: number;
}

/**
 * The virtual time of a simulation: a queue of events with integer microsecond timestamps, run one
 * at a time, with ties in scheduling order. This class is the reference clock, without drift;
 * `clock` creates node clocks that drift. After each event the microtask queue is drained (see
 * `settle`), so code that awaits simulated I/O takes the same path in every run.
 */
export class VirtualTime implements Clock, Timers {
  /** The hash of all events so far, including simulated disk and network events. */
  readonly trace = new TraceHash();
  readonly #queue = new EventQueue();
  readonly #wallStartMs: number;
  readonly #settle: () => Promise<void>;
  #nowUs = 0;
  #order = 0;

  /** @param options.settle - awaited after each event; by default it drains the microtask queue */
  constructor(
    options: { readonly wallStartMs?: number; readonly settle?: () => Promise<void> } = {},
  ) {
    this.#wallStartMs = options.wallStartMs ?? WALL_START_MS;
    this.#settle = options.settle ?? settle;
  }

  get nowUs(): number {
    return this.#nowUs;
  }

  monotonicMs(): number {
    return this.#nowUs / 1000;
  }

  wallMs(): number {
    return this.#wallStartMs + Math.floor(this.#nowUs / 1000);
  }

  after(delayMs: number, run: () => void): Cancel {
    return this.at(this.#nowUs + toUs(delayMs), run);
  }

  soon(run: () => void): Cancel {
    return this.at(this.#nowUs, run);
  }

  /** Schedules `run` at a reference time in microseconds. A time in the past counts as now. */
  at(atUs: number, run: () => void): Cancel {
    this.#order += 1;
    const event = { atUs: Math.max(atUs, this.#nowUs), order: this.#order, run, cancelled: false };
    this.#queue.push(event);
    return () => {
      event.cancelled = true;
    };
  }

  /**
   * Creates the clock and timers of one node. They can drift, be skewed, and pause or halt with the
   * node's process.
   */
  clock(options: ClockOptions = {}): NodeTime {
    return new NodeTime(this, options);
  }

  /** The number of events waiting to run. */
  pending(): number {
    return this.#queue.pending();
  }

  /** Runs the next event and nothing else, for code without promises. @returns false when none is left */
  step(): boolean {
    const event = this.#queue.shift();
    if (!event) return false;
    this.#nowUs = event.atUs;
    this.trace.note("event", event.atUs, event.order);
    event.run();
    return true;
  }

  /**
   * Runs all events due within the next `ms` milliseconds, and advances the reference time by `ms`.
   */
  async advance(ms: number): Promise<void> {
    const endUs = this.#nowUs + toUs(ms);
    await this.#settle();
    for (let next = this.#queue.peek(); next && next.atUs <= endUs; next = this.#queue.peek()) {
      this.step();
      await this.#settle();
    }
    this.#nowUs = endUs;
  }

  /**
   * Runs events until the condition holds.
   * @throws Error after `ticksMax` events, or if the queue runs empty
   */
  async runUntil(condition: () => boolean, { ticksMax }: RunLimit): Promise<void> {
    await this.#settle();
    for (let ticks = 0; !condition(); ticks += 1) {
      if (ticks >= ticksMax) throw this.#stuck(`after ${ticks} events`);
      if (!this.step()) throw this.#stuck("and no event is left");
      await this.#settle();
    }
  }

  /**
   * Runs events until the promise settles. Fails like `runUntil` if the event limit is reached or
   * the queue runs empty.
   */
  async run<T>(promise: Promise<T>, limit: RunLimit): Promise<T> {
    let done = false;
    const end = () => {
      done = true;
    };
    promise.then(end, end);
    await this.runUntil(() => done, limit);
    return promise;
  }

  #stuck(where: string): Error {
    return new Error(`the condition did not come true ${where}, at ${this.monotonicMs()} ms`);
  }
}

/** Converts milliseconds to integer microseconds, rounding up so that a timer never fires early. */
export function toUs(ms: number): number {
  invariant(!Number.isNaN(ms), "a delay is a number");
  return Math.min(Math.max(Math.ceil(ms * 1000), 0), Number.MAX_SAFE_INTEGER / 2);
}
