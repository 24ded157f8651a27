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

/** The writer comes back after so long. */
const REST_MS = 10_000;
/** Each further time it takes twice as long, up to this. */
const REST_MS_MAX = 640_000;

type Results = readonly ApplyResult[];

interface Place extends Writing {
  leave(): Promise<void>;
}

interface OwnPlace extends Place {
  applyIfShort(entries: readonly Entry[]): Results | Slices<Results> | undefined;
}

/** Where the writer may be; each is made anew, and not open. */
export interface Places {
  here(): OwnPlace;
  apart(): Place;
  /** @param commit - of the writer, wherever it is */
  reading(commit: () => Awaitable<Position>): Pick<Reading, "content" | "snapshot">;
  readonly timers: Timers;
  /** Runs once nothing is left that only waits for its turn on this thread. */
  later(run: () => void): void;
}

type Ask<T> = (writing: Writing) => Awaitable<T>;

/**
 * The writer of a thread that has other things to do. A large batch is applied in slices. Before
 * anything longer it moves to a thread of its own, and comes back later. Calls wait for slices and for
 * a move, and keep their order. What keeps it from moving is told to the call that asked for it.
 */
export class MovableWriting implements Writing {
  readonly machine: StateMachine;
  readonly #places: Places;
  #here: OwnPlace | undefined;
  #apart: Place | undefined;
  #isShared = false;
  /** A move, or a batch in slices. Never rejects. */
  #busy: Promise<void> | undefined;
  /** Calls that have not ended: the writer stays where it is. */
  #running = 0;
  #idle: Deferred<void> | undefined;
  /** Of them, those that others need not wait for. */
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

  /** From now on something else waits for this thread. */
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

  /** What the thread has to send or to write to the log comes first: others wait for that. */
  async #applySoon(entries: readonly Entry[]): Promise<Results> {
    if (this.#isShared) await new Promise<void>((resolve) => this.#places.later(resolve));
    // In this one function, so that batches that waited differently long still end in order.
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

  /** @returns a promise that settles before those do that wait for it */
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
