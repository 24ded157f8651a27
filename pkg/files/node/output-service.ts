/** In the node's thread: begins and ends the held output of an instance, and reports on it. */

import { PROBLEM_KINDS, problemIf } from "../../replication/catalogue.js";
import type { AnyReplicator } from "../../replication/client/index.js";
import type { HealthProblem } from "../../replication/problem.js";
import { systemRandom } from "../../runtime/node/random.js";
import { OUTPUT_LIMITS } from "../output/limits.js";
import { OUTPUT_VARIABLE } from "../output/protocol.js";
import { OutputState } from "../thread/output-state.js";
import type { FilesThread } from "../thread/start-thread.js";

export interface OutputDeps {
  readonly calls: FilesThread["calls"];
  readonly replicator: AnyReplicator;
  readonly socketFile: string;
  /** Whether the cluster has the format level of held output. */
  hasLevel(): boolean;
  /** Called after each batch of entries. */
  readonly applyListeners: Set<() => void>;
}

/** The held output of one instance. */
export class OutputService {
  /** For the instance's processes. */
  readonly env: Readonly<Record<string, string>>;
  readonly #deps: OutputDeps;
  readonly #token = Buffer.from(systemRandom.bytes(12)).toString("hex");
  readonly #state = new OutputState();
  #isHolding: boolean;
  /** The program that listens, if no thread with held output does. It outlasts the instance. */
  #unheldProgram: string | undefined;

  /** @param term - of the leadership in which the instance starts */
  constructor(deps: OutputDeps, term: number) {
    this.#deps = deps;
    this.env = { [OUTPUT_VARIABLE]: `${this.#token} ${deps.socketFile}` };
    this.#isHolding = deps.hasLevel();
    const { memory } = this.#state;
    const setup = { token: this.#token, term, isHolding: this.#isHolding, memory };
    deps.calls.tell("beginOutput", [setup]);
    if (!this.#isHolding) deps.applyListeners.add(this.#checkLevel);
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
   * HO-5: standalone, and below the format level, such a server is only reported.
   * @param program - one that listens in the instance
   * @returns why the instance must not serve
   */
  judgeServer(program: string | undefined): string | undefined {
    this.#unheldProgram = this.hasListener ? undefined : program;
    return this.#isHolding && this.#isReplicated ? this.#refusal() : undefined;
  }

  problems(): HealthProblem[] {
    const program = this.#unheldProgram;
    const cause = `${program} listens without the preload, so its responses cannot wait for its files, and a failover can lose what they have acknowledged`;
    return problemIf("files_unheld", program !== undefined && cause);
  }

  /** What the next format level would refuse. */
  upgradeObstacle(): string | undefined {
    return !this.#isHolding && this.#isReplicated ? this.#refusal() : undefined;
  }

  /** HO-2: no output of the instance is released from now on. */
  end(): void {
    this.#state.fence();
    this.#deps.applyListeners.delete(this.#checkLevel);
    this.#deps.calls.tell("endOutput", [this.#token]);
  }

  get #isReplicated(): boolean {
    return this.#deps.replicator.mode() !== "standalone";
  }

  #refusal(): string | undefined {
    return this.problems()[0]?.message.concat("; ", PROBLEM_KINDS.files_unheld.remedy);
  }

  /** It runs with the raise, so that output is held when `upgrade finish` returns. */
  readonly #checkLevel = (): void => {
    if (!this.#deps.hasLevel()) return;
    this.#isHolding = true;
    this.#deps.applyListeners.delete(this.#checkLevel);
    this.#deps.calls.tell("holdOutput", []);
  };
}
