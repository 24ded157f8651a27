/** In the node's thread: begins and ends the held output of an instance, and reports on it. */

import { problem } from "../../replication/catalogue.ts";
import type { AnyReplicator } from "../../replication/client/index.ts";
import type { HealthProblem } from "../../replication/problem.ts";
import { delay } from "../../runtime/index.ts";
import { sendSignal } from "../../runtime/node/processes.ts";
import { systemRandom } from "../../runtime/node/random.ts";
import { systemClock, systemTimers } from "../../runtime/node/time.ts";
import { OUTPUT_LIMITS } from "../output/limits.ts";
import { OUTPUT_VARIABLE } from "../output/protocol.ts";
import { OutputState } from "../thread/output-state.ts";
import type { FilesThread } from "../thread/start-thread.ts";
import { surveySockets, withVersion } from "./instance-sockets.ts";
import { Claims, type Unheld } from "./unheld.ts";

const OPT_OUT = "or accept the loss with NORNICDB_FILES_SYNC_MODE=async on every member";

export interface OutputDeps {
  readonly calls: FilesThread["calls"];
  readonly replicator: AnyReplicator;
  readonly socketFile: string;
}

export interface CheckedInstance {
  /** The variable `PORT`. */
  readonly port: number | undefined;
  /** @returns undefined without `/proc` */
  pids(): readonly number[] | undefined;
  /** Ends it as a failure. */
  fail(cause: string): void;
}

/** The held output of one instance. */
export class OutputService {
  /** For the instance's processes. */
  readonly env: Readonly<Record<string, string>>;
  readonly #deps: OutputDeps;
  readonly #token = Buffer.from(systemRandom.bytes(12)).toString("hex");
  readonly #state = new OutputState();
  readonly #claims = new Claims();
  readonly #ended = new AbortController();
  #instance: CheckedInstance | undefined;
  /** The result of the last check. It outlasts the instance. */
  #unheld: readonly Unheld[] = [];
  #lastCheck: Promise<unknown> = Promise.resolve();
  #descriptors = 0;

  /** @param term - of the leadership in which the instance starts */
  constructor(deps: OutputDeps, term: number) {
    this.#deps = deps;
    this.env = { [OUTPUT_VARIABLE]: `${this.#token} ${deps.socketFile}` };
    deps.calls.tell("beginOutput", [{ token: this.#token, term, memory: this.#state.memory }]);
  }

  /** RN-9: whether output has been waiting for a cut, or for the cluster. */
  get isWaiting(): boolean {
    return this.#state.waitedMs >= OUTPUT_LIMITS.waitingMs;
  }

  /** HO-5: checks the hold until `end`. */
  async watch(instance: CheckedInstance): Promise<void> {
    const { intervalMsMin, intervalMsMax, shareOfAge, msPerDescriptor } = OUTPUT_LIMITS.check;
    const { signal } = this.#ended;
    const startMs = systemClock.monotonicMs();
    this.#instance = instance;
    while (!signal.aborted) {
      const ofAge = (systemClock.monotonicMs() - startMs) * shareOfAge;
      const pauseMs = Math.min(intervalMsMin + ofAge, intervalMsMax);
      await delay(systemTimers, pauseMs + this.#descriptors * msPerDescriptor, signal).then(
        () => this.check(),
        () => {},
      );
    }
  }

  /**
   * Ends the instance if it is not held, except standalone. Never rejects.
   * @returns whether it may serve
   */
  check(): Promise<boolean> {
    // The next check repeats one that fails, as without free descriptors.
    const result = this.#lastCheck.then(() => this.#check()).catch(() => false);
    this.#lastCheck = result;
    return result;
  }

  problems(): HealthProblem[] {
    const unsafe = this.#unheld.find(({ kind }) => kind === "unsafe");
    const found = unsafe ?? this.#unheld.find(({ kind }) => kind === "private");
    if (found === undefined) return [];
    const text = unsafe ? `${found.remedy}, ${OPT_OUT}` : `if clients use it, ${found.remedy}`;
    const isEnded = unsafe !== undefined && this.#isReplicated;
    return [
      problem("files_unheld", causeOf(found), {
        remedy: { text },
        ...(isEnded && { severity: "degraded" }),
      }),
    ];
  }

  /** HO-2: no output of the instance is released from now on. */
  end(): void {
    this.#state.fence();
    this.#ended.abort();
    this.#deps.calls.tell("endOutput", [this.#token]);
  }

  get #isReplicated(): boolean {
    return this.#deps.replicator.mode() !== "standalone";
  }

  async #check(): Promise<boolean> {
    const isUnsafe = ({ kind }: Unheld): boolean => kind === "unsafe";
    let found = await this.#survey([]);
    const known = this.#unheld.filter(isUnsafe).map(({ pid }) => pid);
    if (found.some(({ pid }) => known.includes(pid))) return !this.#isReplicated;
    if (found.some(({ kind }) => kind !== "private")) {
      // A survey takes time, in which a process can start another program, or open a connection.
      const first = found;
      const wasFound = ({ pid }: Unheld): boolean =>
        first.some((one) => one.pid === pid && one.kind !== "private");
      const second = await this.#survey(first.map(({ pid }) => pid));
      found = second.map((one) =>
        isUnsafe(one) && !wasFound(one) ? { ...one, kind: "undecided" } : one,
      );
    }
    if (this.#state.isFenced) return false;
    const unsafe = found.find(isUnsafe);
    if (unsafe && !this.#unheld.some(isUnsafe)) this.#deps.calls.tell("noteUnheldServer", []);
    this.#unheld = found;
    if (!this.#isReplicated) return true;
    if (unsafe === undefined) return found.every(({ kind }) => kind === "private");
    // It may have left the instance's session.
    sendSignal(unsafe.pid, "SIGKILL");
    this.#instance?.fail(`${causeOf(unsafe)}: ${unsafe.remedy}, ${OPT_OUT}`);
    this.end();
    return false;
  }

  /** @param suspects - the processes whose version of Node.js is needed */
  async #survey(suspects: readonly number[]): Promise<Unheld[]> {
    const pids = this.#state.isFenced ? [] : (this.#instance?.pids() ?? []);
    const seen = await surveySockets(pids, (inode) => this.#claims.has(inode));
    this.#descriptors = seen.descriptors;
    const processes = await Promise.all(
      seen.processes.map((one) => (suspects.includes(one.pid) ? withVersion(one) : one)),
    );
    const claims = await this.#deps.calls.call("takeClaims", [this.#token]);
    const nowMs = systemClock.monotonicMs();
    this.#claims.add(claims, nowMs);
    return this.#claims.judge(processes, this.#instance?.port, nowMs);
  }
}

function causeOf({ cause }: Unheld): string {
  return `${cause}, so its output cannot wait for the files, and a failover can lose what it acknowledges`;
}
