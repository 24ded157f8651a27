import { setTimeout as sleep } from "node:timers/promises";
import { sendWrite } from "./http-calls.ts";
import type { LabRegion } from "./lab-regions.ts";

const RETRY_MS = 10;
/** One write in this many goes to a key that the other region also writes. */
const SHARED_EACH = 10;

export interface RegionWritersOptions {
  /** Keeps the keys of one phase of a test apart from those of the others. */
  readonly phase: string;
  readonly writers: number;
  /** With `Infinity`, each writer sends its next write as soon as the last is acknowledged. */
  readonly writesPerSecond: number;
  /**
   * Also writes shared keys. Use it only during a partition: otherwise the writes do not conflict.
   */
  readonly shares: boolean;
}

/**
 * An open-loop workload on one region that creates new entities at a fixed total rate, catching up
 * after a stall. With `shares`, one write in ten goes to a key that the other region also writes. A
 * write with an unknown outcome is retried with its request id until it is acknowledged.
 */
export class RegionWriters {
  readonly added: string[] = [];
  /** The last acknowledged value of each shared key. */
  readonly shared = new Map<string, string>();
  acks = 0;
  retries = 0;
  readonly #region: LabRegion;
  readonly #options: RegionWritersOptions;
  readonly #writing: readonly Promise<void>[];
  readonly #startMs = performance.now();
  /** The interval between two writes of one writer. */
  readonly #everyMs: number;
  #isRunning = true;

  constructor(region: LabRegion, options: RegionWritersOptions) {
    const { writers, writesPerSecond } = options;
    this.#region = region;
    this.#options = options;
    this.#everyMs = (1_000 * writers) / writesPerSecond;
    this.#writing = Array.from({ length: writers }, (_, at) => this.#run(at));
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#writing);
  }

  async #run(at: number): Promise<void> {
    const { phase, shares } = this.#options;
    const name = `${this.#region.name}-${phase}`;
    for (let n = 0; this.#isRunning; n += 1) {
      if (this.#everyMs > 0)
        await sleep(Math.max(0, this.#startMs + n * this.#everyMs - performance.now()));
      const value = `${name}-${at}-${n}`;
      const isShared = shares && n % SHARED_EACH === 0;
      // Each writer cycles through 100 keys, which produces many conflicts with two sides each.
      const id = isShared ? `shared-${phase}-${at}-${(n / SHARED_EACH) % 100}` : value;
      await this.#write(at, id, value);
      if (isShared) this.shared.set(id, value);
      else this.added.push(id);
      this.acks += 1;
    }
  }

  async #write(at: number, id: string, value: string): Promise<void> {
    const body = { labels: [], properties: { value } };
    for (let tries = 0; ; tries += 1) {
      const running = this.#region.running();
      const node = running[(at + tries) % running.length];
      if (node !== undefined) {
        const write = { method: "PUT", id, requestId: value, body } as const;
        const reply = await sendWrite(node.pool, write);
        if (reply.kind === "done") return;
      }
      this.retries += 1;
      await sleep(RETRY_MS);
    }
  }
}
