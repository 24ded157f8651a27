/** In the node's thread: begins and ends the held output of an instance, and reports on it. */

import { PROBLEM_KINDS, problemIf } from "../../replication/catalogue.ts";
import type { AnyReplicator } from "../../replication/client/index.ts";
import type { HealthProblem } from "../../replication/problem.ts";
import { systemRandom } from "../../runtime/node/random.ts";
import { OUTPUT_LIMITS } from "../output/limits.ts";
import { OUTPUT_VARIABLE } from "../output/protocol.ts";
import { OutputState } from "../thread/output-state.ts";
import type { FilesThread } from "../thread/start-thread.ts";

export interface OutputDeps {
  readonly calls: FilesThread["calls"];
  readonly replicator: AnyReplicator;
  readonly socketFile: string;
}

/** The held output of one instance. */
export class OutputService {
  /** For the instance's processes. */
  readonly env: Readonly<Record<string, string>>;
  readonly #deps: OutputDeps;
  readonly #token = Buffer.from(systemRandom.bytes(12)).toString("hex");
  readonly #state = new OutputState();
  /** The program that listens, if no thread with held output does. It outlasts the instance. */
  #unheldProgram: string | undefined;

  /** @param term - of the leadership in which the instance starts */
  constructor(deps: OutputDeps, term: number) {
    this.#deps = deps;
    this.env = { [OUTPUT_VARIABLE]: `${this.#token} ${deps.socketFile}` };
    deps.calls.tell("beginOutput", [{ token: this.#token, term, memory: this.#state.memory }]);
  }

  /** Whether a thread whose output is held has listened. */
  get hasListener(): boolean {
    return this.#state.hasListener;
  }

  /** RN-9: whether output has been waiting for a cut, or for the cluster. */
  get isWaiting(): boolean {
    return this.#state.waitedMs >= OUTPUT_LIMITS.waitingMs;
  }

  /**
   * HO-5: standalone, such a server is only reported.
   * @param program - one that listens in the instance
   * @returns why the instance must not serve
   */
  judgeServer(program: string | undefined): string | undefined {
    const wasHeld = this.#unheldProgram === undefined;
    this.#unheldProgram = this.hasListener ? undefined : program;
    if (wasHeld && this.#unheldProgram !== undefined) this.#deps.calls.tell("noteUnheldServer", []);
    if (this.#deps.replicator.mode() === "standalone") return undefined;
    return this.problems()[0]?.message.concat("; ", PROBLEM_KINDS.files_unheld.remedy);
  }

  problems(): HealthProblem[] {
    const program = this.#unheldProgram;
    const cause = `${program} listens without the preload, so its responses cannot wait for its files, and a failover can lose what they have acknowledged`;
    return problemIf("files_unheld", program !== undefined && cause);
  }

  /** HO-2: no output of the instance is released from now on. */
  end(): void {
    this.#state.fence();
    this.#deps.calls.tell("endOutput", [this.#token]);
  }
}
