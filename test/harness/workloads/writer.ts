import { type Dispatcher, getGlobalDispatcher, request } from "undici";
import { scaled } from "../../support/lane-sampling.ts";
import { until } from "../until.ts";
import { pace } from "./pace.ts";

/**
 * A client that writes continuously, fails over to the next server, and records its longest
 * latency.
 */
export class Writer {
  acknowledged = 0;
  longestMs = 0;
  /** Failed attempts by error code. Each was retried on the next server. */
  readonly failures = new Map<string, number>();
  #stopping = false;
  readonly #urls: readonly string[];
  #token: string;
  readonly #connections: Dispatcher;
  readonly #name: string;
  readonly #done: Promise<void>;

  /**
   * @param name - the prefix of the ids that it writes; must be unique within a replication group
   */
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

  /** Uses this token from the next write on. */
  signIn(token: string): void {
    this.#token = token;
  }

  /** Waits for several more acknowledged writes. */
  async more(): Promise<void> {
    const before = this.acknowledged;
    await until(
      "more writes are acknowledged",
      async () => this.acknowledged > before + scaled(4, 20),
    );
  }

  stop(): Promise<void> {
    this.#stopping = true;
    return this.#done;
  }

  async #run(): Promise<void> {
    let sinceMs = performance.now();
    let at = 0;
    while (!this.#stopping) {
      await pace();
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

  /** @returns the error code, or undefined on success */
  async #write(url: string): Promise<string | undefined> {
    try {
      const { statusCode, body } = await request(`${url}/nodes/${this.#name}${this.acknowledged}`, {
        method: "PUT",
        headers: { authorization: `Bearer ${this.#token}`, "content-type": "application/json" },
        body: '{"labels":["W"]}',
        dispatcher: this.#connections,
      });
      const response = await body.text();
      return statusCode < 300 ? undefined : String(JSON.parse(response).code);
    } catch (error) {
      return (error as NodeJS.ErrnoException).code ?? String(error);
    }
  }
}
