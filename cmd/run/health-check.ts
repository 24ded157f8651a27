import { get } from "node:http";
import { BLOCKED_MS } from "../../pkg/replication/client/application-status.js";

/** Long enough that a saturated application, which responds late, is not restarted. */
const TIMEOUT_MS = 30_000;
/** How long an observation waits for its request, so that a quick result needs no further interval. */
const WAIT_MS = 200;

/** Requests `--health-path`, one request at a time. As in Kubernetes, 200 to 399 pass. */
export class HealthCheck {
  readonly #port: number;
  readonly #path: string;
  #failure: string | undefined = "has not responded yet";
  #pendingSinceMs: number | undefined;

  constructor(port: number, path: string) {
    this.#port = port;
    this.#path = path;
  }

  /** @returns why the check fails */
  async poll(host: string): Promise<string | undefined> {
    if (this.#pendingSinceMs === undefined) await this.#request(host);
    else if (performance.now() - this.#pendingSinceMs >= BLOCKED_MS)
      this.#failure = "does not respond";
    return this.#failure && `the application's health check ${this.#path} ${this.#failure}`;
  }

  #request(host: string): Promise<void> {
    this.#pendingSinceMs = performance.now();
    return new Promise((resolve) => {
      setTimeout(resolve, WAIT_MS);
      let hasEnded = false;
      const end = (failure: string | undefined): void => {
        if (hasEnded) return;
        hasEnded = true;
        this.#failure = failure;
        this.#pendingSinceMs = undefined;
        resolve();
      };
      const signal = AbortSignal.timeout(TIMEOUT_MS);
      const options = { host, port: this.#port, path: this.#path, agent: false, signal };
      get(options, (response) => {
        const status = response.statusCode ?? 0;
        response.on("error", () => {}).resume();
        end(status >= 200 && status < 400 ? undefined : `responds with status ${status}`);
      }).on("error", ({ code }: NodeJS.ErrnoException) =>
        end(signal.aborted ? "does not respond" : `fails with ${code}`),
      );
    });
  }
}
