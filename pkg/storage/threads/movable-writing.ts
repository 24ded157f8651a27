import { type Awaitable, type Deferred, deferred, type Position } from "../../base/index.js";
import {
  type ApplyResult,
  type Entry,
  type StateMachine,
  StateMachineError,
} from "../../replication/ports/index.js";
import type { Cancel, Timers } from "../../runtime/index.js";
import type { DecodedCommand } from "../graph/commands.js";
import type { OperationResult } from "../graph/graph.js";
import type { Slices } from "../slices.js";
import { APPLY_AHEAD_MAX } from "./state-machine-port.js";
import type { Reading, Writing } from "./writing.js";

/** Time after which the writer migrates back to the shared thread. */
const REST_MS = 10_000;
/** The delay doubles with each migration, up to this limit. */
const REST_MS_MAX = 640_000;

type Results = readonly ApplyResult[];

interface Place extends Writing {
  leave(): Promise<void>;
}

interface OwnPlace extends Place {
  applyIfShort(entries: readonly Entry[]): Results | Slices<Results> | undefined;
}

/** Creates writers for either thread. Each call returns a new, unopened writer. */
export interface Places {
  here(): OwnPlace;
  apart(): Place;
  /** @param commit - commits the active writer, in whichever thread it runs */
  reading(commit: () => Awaitable<Position>): Pick<Reading, "content" | "snapshot">;
  readonly timers: Timers;
  /** Runs a callback after the thread's other queued work. */
  later(run: () => void): void;
}

type Ask<T> = (writing: Writing) => Awaitable<T>;

/**
 * A writer that shares its thread with latency-sensitive work. Short batches run inline and large
 * ones in slices. For anything longer the writer migrates to a worker thread, and returns later.
 * Calls wait in order for slices and migrations. A failed migration fails the call that required
 * it.
 */
export class MovableWriting implements Writing {
  readonly machine: StateMachine;
  readonly #places: Places;
  #here: OwnPlace | undefined;
  #apart: Place | undefined;
  #isShared = false;
  /** The migration or sliced batch in progress. Never rejects. */
  #busy: Promise<void> | undefined;
  /** Calls in flight. The writer does not migrate until they finish. */
  #running = 0;
  #idle: Deferred<void> | undefined;
  /** Long calls in flight. They postpone the return, so that other calls need not wait for them. */
  #long = 0;
  #restMs = REST_MS;
  #cancelReturn: Cancel | undefined;

  constructor(places: Places) {
    this.#places = places;
    this.#here = places.here();
    this.machine = this.#toMachine();
  }

  open(): Awaitable<void> {
    return this.#here?.open();
  }

  /** Marks the thread as shared, which enables slicing and migration. */
  share(): void {
    this.#isShared = true;
  }

  commit(): Awaitable<Position> {
    return this.#run((writing) => writing.commit());
  }

  write(command: DecodedCommand): Awaitable<OperationResult> {
    return this.#run((writing) => writing.write(command));
  }

  conflictNews(after: number): Awaitable<unknown> {
    return this.#run((writing) => writing.conflictNews(after));
  }

  setPosition(position: Position): Awaitable<void> {
    return this.#run((writing) => writing.setPosition(position));
  }

  async close(): Promise<void> {
    this.#isShared = false;
    await this.#run((writing) => writing.close());
    this.#cancelReturn?.();
  }

  #toMachine(): StateMachine {
    const reading = this.#places.reading(() => this.commit());
    const run = <T>(ask: (machine: StateMachine) => Awaitable<T>) =>
      this.#run((writing) => ask(writing.machine));
    const runLong = <T>(ask: (machine: StateMachine) => Awaitable<T>) =>
      this.#runLong((writing) => ask(writing.machine));
    return {
      applyAheadMax: APPLY_AHEAD_MAX,
      content: {
        ...reading.content,
        repair: (records, proof) =>
          runLong(({ content }) => content?.repair(records, proof) as Awaitable<Position>),
        mend: (found) => runLong(async ({ content }) => (await content?.mend?.(found)) ?? []),
      },
      applyBatch: (entries) => this.#applySoon(entries),
      getWALPosition: () => run((machine) => machine.getWALPosition()),
      format: () => run((machine) => machine.format?.()),
      durablePosition: () => run((machine) => machine.durablePosition()),
      flush: () => run((machine) => machine.flush()),
      reusableBytes: () => run((machine) => machine.reusableBytes?.() ?? 0),
      digest: () => run((machine) => machine.digest()),
      snapshot: () => reading.snapshot(),
      restore: (chunks) => runLong((machine) => machine.restore(chunks)),
      close: () => run((machine) => machine.close()),
    };
  }

  /**
   * Lets the thread's pending sends and log writes run first, because peers are waiting for them.
   */
  async #applySoon(entries: readonly Entry[]): Promise<Results> {
    if (this.#isShared) await new Promise<void>((resolve) => this.#places.later(resolve));
    // Wait in this function only, so that batches finish in order however long each waited.
    while (this.#busy !== undefined) await this.#busy;
    const ask: Ask<Results> = ({ machine }) => machine.applyBatch(entries);
    if (!this.#isShared || this.#here === undefined) return this.#ask(ask);
    const applied = this.#here.applyIfShort(entries);
    if (applied === undefined) return this.#runLong(ask);
    return "next" in applied ? await this.#exclusively(() => this.#slice(applied)) : applied;
  }

  async #slice(slices: Slices<Results>): Promise<Results> {
    for (;;) {
      await new Promise<void>((resolve) => void this.#places.timers.soon(resolve));
      const next = slices.next();
      if (next.done) return next.value;
    }
  }

  #run<T>(ask: Ask<T>): Awaitable<T> {
    return this.#busy === undefined ? this.#ask(ask) : this.#busy.then(() => this.#run(ask));
  }

  async #runLong<T>(ask: Ask<T>): Promise<T> {
    while (this.#busy !== undefined) await this.#busy;
    if (this.#isShared && this.#here !== undefined) await this.#exclusively(() => this.#leave());
    this.#long += 1;
    try {
      return await this.#ask(ask);
    } finally {
      this.#long -= 1;
    }
  }

  #ask<T>(ask: Ask<T>): Awaitable<T> {
    const writing = this.#here ?? this.#apart;
    if (writing === undefined) {
      throw new StateMachineError("STORAGE_FAILED", "the writer could not change threads");
    }
    const answer = ask(writing);
    return answer instanceof Promise ? this.#whileRunning(answer) : answer;
  }

  async #whileRunning<T>(answer: Promise<T>): Promise<T> {
    this.#running += 1;
    try {
      return await answer;
    } finally {
      this.#running -= 1;
      if (this.#running === 0) this.#idle?.resolve();
    }
  }

  /**
   * Runs `task` with all other calls blocked. The result settles before the blocked calls resume.
   */
  #exclusively<T>(go: () => Promise<T>): Promise<T> {
    const done = this.#whenIdle().then(go);
    const end = () => {
      this.#busy = undefined;
    };
    this.#busy = done.catch(() => {}).then(end);
    return done;
  }

  async #whenIdle(): Promise<void> {
    if (this.#running === 0) return;
    this.#idle = deferred();
    await this.#idle.promise;
    this.#idle = undefined;
  }

  async #leave(): Promise<void> {
    await this.#here?.leave();
    this.#here = undefined;
    const apart = this.#places.apart();
    await apart.open();
    this.#apart = apart;
    this.#returnLater();
    this.#restMs = Math.min(2 * this.#restMs, REST_MS_MAX);
  }

  #returnLater(): void {
    this.#cancelReturn = this.#places.timers.after(this.#restMs, () => {
      const mayGo = this.#long === 0 && this.#busy === undefined;
      if (mayGo) this.#exclusively(() => this.#comeBack()).catch(() => this.#returnLater());
      else this.#returnLater();
    });
  }

  async #comeBack(): Promise<void> {
    await this.#apart?.leave();
    this.#apart = undefined;
    const here = this.#places.here();
    await here.open();
    this.#here = here;
  }
}
