import { Agent, get } from "node:http";
import { BLOCKED_MS } from "../../pkg/replication/client/application-status.ts";

/** Long enough that a saturated application, which responds late, is not restarted. */
const TIMEOUT_MS = 30_000;
/** How long an observation waits for its request, so that a quick result needs no further interval. */
const WAIT_MS = 200;

/**
 * Requests `--health-path`. As in Kubernetes, 200 to 399 pass.
 *
 * Each request has a new connection, so that a server that refuses them fails. But Node.js accepts
 * one connection per turn of its event loop, and a busy server can take minutes to reach it. While it
 * waits, the previous connection is asked instead.
 */
export class HealthCheck {
  readonly #port: number;
  readonly #path: string;
  #failure: string | undefined = "has not responded yet";
  /** The start of the first request since the last result. */
  #waitingSinceMs: number | undefined;
  /** Each agent has one connection, and at most one request. */
  #newest: Agent | undefined;
  #previous: Agent | undefined;
  readonly #busy = new Set<Agent>();

  constructor(port: number, path: string) {
    this.#port = port;
    this.#path = path;
  }

  /** @returns why the check fails */
  async poll(host: string): Promise<string | undefined> {
    this.#newest ??= new Agent({ keepAlive: true });
    const agent = [this.#newest, this.#previous].find((one) => one && !this.#busy.has(one));
    this.#waitingSinceMs ??= performance.now();
    if (agent !== undefined)
      await new Promise((resolve) => {
        setTimeout(resolve, WAIT_MS);
        void this.#request(host, agent).then(resolve);
      });
    if (performance.now() - (this.#waitingSinceMs ?? Infinity) >= BLOCKED_MS)
      this.#failure = "does not respond";
    return this.#failure && `the application's health check ${this.#path} ${this.#failure}`;
  }

  /** An application that stops may wait for its open connections. */
  disconnect(): void {
    this.#newest?.destroy();
    this.#newest = undefined;
    this.#previous?.destroy();
  }

  async #request(host: string, agent: Agent): Promise<void> {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const options = { host, port: this.#port, path: this.#path, agent, signal };
    this.#busy.add(agent);
    const result = await new Promise<number | NodeJS.ErrnoException>((resolve) => {
      get(options, (response) => {
        response.on("error", () => {}).resume();
        resolve(response.statusCode ?? 0);
      }).on("error", resolve);
    });
    this.#busy.delete(agent);
    const isNewest = agent === this.#newest;
    if (typeof result !== "number") {
      // A server may close an idle connection at any time.
      if (isNewest && !signal.aborted) this.#record(`fails with ${result.code}`);
      return;
    }
    this.#record(result >= 200 && result < 400 ? undefined : `responds with status ${result}`);
    if (!isNewest) return;
    this.#previous?.destroy();
    this.#previous = agent;
    this.#newest = undefined;
  }

  #record(failure: string | undefined): void {
    this.#failure = failure;
    this.#waitingSinceMs = undefined;
  }
}
