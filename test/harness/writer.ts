import { type Dispatcher, getGlobalDispatcher, request } from "undici";
import { until } from "./until.js";

/** One client that always writes, to whichever node takes it; it keeps its longest wait. */
export class Writer {
  acknowledged = 0;
  longestMs = 0;
  /** How often writes ended with which code; each was sent again, to the next node. */
  readonly failures = new Map<string, number>();
  #stopping = false;
  readonly #urls: readonly string[];
  #token: string;
  readonly #connections: Dispatcher;
  readonly #name: string;
  readonly #done: Promise<void>;

  /** @param name - what its nodes begin with; writers of the same data have different ones */
  constructor(
    urls: readonly string[],
    token: string,
    { name = "w", connections = getGlobalDispatcher() } = {},
  ) {
    this.#urls = urls;
    this.#token = token;
    this.#connections = connections;
    this.#name = name;
    this.#done = this.#run();
  }

  /** From its next write on. */
  signIn(token: string): void {
    this.#token = token;
  }

  /** Some writes that begin from now on are acknowledged. */
  async more(): Promise<void> {
    const before = this.acknowledged;
    await until("writes go on", async () => this.acknowledged > before + 20);
  }

  stop(): Promise<void> {
    this.#stopping = true;
    return this.#done;
  }

  async #run(): Promise<void> {
    let sinceMs = performance.now();
    let at = 0;
    while (!this.#stopping) {
      const failure = await this.#write(this.#urls[at % this.#urls.length] as string);
      if (failure !== undefined) {
        this.failures.set(failure, (this.failures.get(failure) ?? 0) + 1);
        at += 1;
        continue;
      }
      const nowMs = performance.now();
      this.longestMs = Math.max(this.longestMs, Math.round(nowMs - sinceMs));
      sinceMs = nowMs;
      this.acknowledged += 1;
    }
  }

  /** @returns the code with which it failed */
  async #write(url: string): Promise<string | undefined> {
    try {
      const { statusCode, body } = await request(`${url}/nodes/${this.#name}${this.acknowledged}`, {
        method: "PUT",
        headers: { authorization: `Bearer ${this.#token}`, "content-type": "application/json" },
        body: '{"labels":["W"]}',
        dispatcher: this.#connections,
      });
      const answer = await body.text();
      return statusCode < 300 ? undefined : String(JSON.parse(answer).code);
    } catch (error) {
      return (error as NodeJS.ErrnoException).code ?? String(error);
    }
  }
}
