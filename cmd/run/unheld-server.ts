import path from "node:path";
import { PortWatch } from "../../pkg/runtime/node/listening-port.ts";
import { argumentsOf } from "../../pkg/runtime/node/processes.ts";

/** A search reads the system's tables of sockets, and a worker may never listen. */
const INTERVAL = { msMax: 3_000, shareOfAge: 1 / 8 };

/** HO-5: finds a listener of an instance in which the preload holds none. */
export class UnheldServer {
  readonly #watch: PortWatch;
  readonly #startMs = performance.now();
  #dueMs = 0;
  #program: string | undefined;

  constructor(pids: () => readonly number[] | undefined) {
    this.#watch = new PortWatch("any", pids);
  }

  /**
   * @param isListening - the instance is known to listen
   * @returns the name of the server's program
   */
  async find(isListening: boolean): Promise<string | undefined> {
    const ageMs = performance.now() - this.#startMs;
    if (isListening || ageMs >= this.#dueMs) {
      this.#dueMs = ageMs + Math.min(ageMs * INTERVAL.shareOfAge, INTERVAL.msMax);
      const pid = (await this.#watch.find())?.pid;
      this.#program = pid === undefined ? undefined : path.basename(argumentsOf(pid)[0] ?? "");
    }
    return this.#program;
  }
}
