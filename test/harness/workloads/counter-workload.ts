import { setTimeout as sleep } from "node:timers/promises";
import { httpRequest } from "../http-request.ts";
import { until } from "../until.ts";
import { pace } from "./pace.ts";

const PAUSE_MS = 20;

/**
 * Concurrent writers that increment one property of one node. An increment with an unknown outcome
 * is retried with its idempotency key, so each is applied exactly once.
 */
export class CounterWorkload {
  readonly #urls: () => readonly string[];
  readonly #node: string;
  readonly #writing: readonly Promise<void>[];
  readonly #steps: number[];
  #isRunning = true;

  /** @param urls - returns the servers that are currently available */
  constructor(urls: () => readonly string[], node: string, writers: number) {
    this.#urls = urls;
    this.#node = node;
    this.#steps = Array.from({ length: writers }, () => 0);
    this.#writing = this.#steps.map((_, at) => this.#write(at));
  }

  total(): number {
    return this.#steps.reduce((sum, steps) => sum + steps, 0);
  }

  waitForMore(more: number): Promise<unknown> {
    const count = this.total() + more;
    return until("more increments are acknowledged", async () => this.total() >= count);
  }

  /** @returns the number of increments, all of which are acknowledged */
  async stop(): Promise<number> {
    this.#isRunning = false;
    await Promise.all(this.#writing);
    return this.total();
  }

  async #write(at: number): Promise<void> {
    for (let step = 0; this.#isRunning; step += 1) {
      await this.#count(`${this.#node}-${at}-${step}`);
      this.#steps[at] = step + 1;
      await pace();
    }
  }

  async #count(key: string): Promise<void> {
    for (let tries = 0; ; tries += 1) {
      const urls = this.#urls();
      const url = `${urls[tries % urls.length]}/nodes/${this.#node}/increment`;
      const headers = { "idempotency-key": key };
      const response = await httpRequest(url, "POST", { property: "n", by: 1 }, headers).catch(
        () => null,
      );
      if (response?.status === 200) return;
      if (response?.status === 400) throw new Error(response.text);
      await sleep(PAUSE_MS);
    }
  }
}
