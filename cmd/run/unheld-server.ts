import path from "node:path";
import { PortWatch } from "../../pkg/runtime/node/listening-port.js";
import { argumentsOf } from "../../pkg/runtime/node/processes.js";

/** A search reads the system's tables of sockets, and a worker may never listen. */
const INTERVAL_MS = 3_000;

/** HO-5: finds a listener of an instance in which the preload holds none. */
export class UnheldServer {
  readonly #watch: PortWatch;
  #searchedAtMs = Number.NEGATIVE_INFINITY;
  #program: string | undefined;

  constructor(pids: () => readonly number[] | undefined) {
    this.#watch = new PortWatch("any", pids);
  }

  /**
   * @param isListening - the instance is known to listen
   * @returns the name of the server's program
   */
  async find(isListening: boolean): Promise<string | undefined> {
    if (isListening || performance.now() - this.#searchedAtMs >= INTERVAL_MS) {
      this.#searchedAtMs = performance.now();
      const pid = (await this.#watch.find())?.pid;
      this.#program = pid === undefined ? undefined : path.basename(argumentsOf(pid)[0] ?? "");
    }
    return this.#program;
  }
}
