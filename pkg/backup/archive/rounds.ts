import type { Cancel, Timers } from "../../runtime/index.ts";

type Phase =
  | { readonly name: "sleeping"; readonly cancel: Cancel }
  | { readonly name: "running"; readonly done: Promise<void>; isWoken: boolean }
  | { readonly name: "stopped" };

/** Runs the archiver's rounds, one at a time. */
export class Rounds {
  readonly #timers: Timers;
  readonly #round: () => Promise<number>;
  #phase: Phase = { name: "sleeping", cancel: () => {} };
  #progress = Promise.withResolvers<boolean>();

  /** @param round - returns the delay before the next one, and never rejects */
  constructor(timers: Timers, round: () => Promise<number>) {
    this.#timers = timers;
    this.#round = round;
  }

  get isStopped(): boolean {
    return this.#phase.name === "stopped";
  }

  /** Runs a round now, or directly after the current one. */
  wake(): void {
    const phase = this.#phase;
    if (phase.name === "running") phase.isWoken = true;
    if (phase.name !== "sleeping") return;
    phase.cancel();
    this.#sleep(0);
  }

  /** Resolves at the next `announce`, with whether the round has uploaded the log. */
  next(): Promise<boolean> {
    return this.#progress.promise;
  }

  announce(hasUploaded: boolean): void {
    this.#progress.resolve(hasUploaded);
    this.#progress = Promise.withResolvers();
  }

  async stop(): Promise<void> {
    const phase = this.#phase;
    this.#phase = { name: "stopped" };
    if (phase.name === "sleeping") phase.cancel();
    if (phase.name === "running") await phase.done;
  }

  #sleep(delayMs: number): void {
    const cancel = this.#timers.after(delayMs, () => {
      const done = this.#round().then((nextMs) => {
        if (this.#phase.name === "running") this.#sleep(this.#phase.isWoken ? 0 : nextMs);
      });
      this.#phase = { name: "running", done, isWoken: false };
    });
    this.#phase = { name: "sleeping", cancel };
  }
}
