/** In the node's thread: decides when the threads of an instance may release their output. */

import type { Socket } from "node:net";
import path from "node:path";
import { messageOf } from "../../base/message-of.js";
import { PROBLEM_KINDS, problemIf } from "../../replication/catalogue.js";
import type { AnyReplicator } from "../../replication/client/index.js";
import type { HealthProblem } from "../../replication/problem.js";
import { delay } from "../../runtime/index.js";
import { canonicalPath } from "../../runtime/node/canonical-path.js";
import { systemRandom } from "../../runtime/node/random.js";
import { repeatInBackground, systemClock, systemTimers } from "../../runtime/node/time.js";
import type { ListedPaths } from "../listed-paths.js";
import { OUTPUT_LIMITS } from "../output/limits.js";
import {
  encodeLine,
  lineDecoder,
  type NodeMessage,
  OUTPUT_VARIABLE,
  type ThreadMessage,
} from "../output/protocol.js";
import type { FileService } from "./service.js";

export interface OutputDeps {
  readonly files: Pick<FileService, "barrier" | "stage">;
  readonly paths: ListedPaths;
  readonly replicator: AnyReplicator;
  readonly socketFile: string;
  /** Whether the cluster has the format level of held output. */
  hasLevel(): boolean;
}

/** The held output of one instance. */
export class OutputService {
  /** For the instance's processes. */
  readonly env: Readonly<Record<string, string>>;
  readonly #deps: OutputDeps;
  readonly #term: number;
  readonly #token = Buffer.from(systemRandom.bytes(12)).toString("hex");
  readonly #links = new Map<Socket, { isListening: boolean }>();
  /** The barriers without a response, oldest first. */
  readonly #waits = new Set<{ readonly sinceMs: number }>();
  #isHolding: boolean;
  #isEnded = false;
  /** The program that listens, if no thread with held output does. It outlasts the instance. */
  #unheldProgram: string | undefined;
  readonly #cancelPolls: (() => void) | undefined;

  /** @param term - of the leadership in which the instance starts */
  constructor(deps: OutputDeps, term: number) {
    this.#deps = deps;
    this.#term = term;
    this.env = { [OUTPUT_VARIABLE]: `${this.#token} ${deps.socketFile}` };
    this.#isHolding = deps.hasLevel();
    if (!this.#isHolding)
      this.#cancelPolls = repeatInBackground(OUTPUT_LIMITS.pollMs, () => this.#checkLevel());
  }

  /** Whether a thread whose output is held has listened. */
  get hasListener(): boolean {
    return [...this.#links.values()].some(({ isListening }) => isListening);
  }

  /** RN-9: whether output has been waiting for a cut, or for the cluster. */
  get isWaiting(): boolean {
    const [oldest] = this.#waits;
    const waitedMs = oldest === undefined ? 0 : systemClock.monotonicMs() - oldest.sinceMs;
    return waitedMs >= OUTPUT_LIMITS.waitingMs;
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

  /** Takes a paused link. */
  accept(socket: Socket): void {
    const decode = lineDecoder<ThreadMessage>((message) => this.#onMessage(socket, message));
    socket.read(1);
    socket.on("close", () => this.#links.delete(socket));
    socket.setEncoding("utf8").on("data", (text: string) => {
      try {
        decode(text);
      } catch {
        socket.destroy();
      }
    });
    socket.resume();
  }

  /** HO-2: no output of the instance is released from now on. */
  end(): void {
    this.#isEnded = true;
    this.#cancelPolls?.();
    for (const socket of this.#links.keys()) socket.destroy();
  }

  get #isReplicated(): boolean {
    return this.#deps.replicator.mode() !== "standalone";
  }

  #refusal(): string | undefined {
    return this.problems()[0]?.message.concat("; ", PROBLEM_KINDS.files_unheld.remedy);
  }

  #onMessage(socket: Socket, message: ThreadMessage): void {
    const link = this.#links.get(socket);
    if (link === undefined) {
      if (this.#isEnded || message[1] !== this.#token) throw new Error("its instance has ended");
      this.#links.set(socket, { isListening: false });
      if (!this.#isHolding) send(socket, ["holds", false]);
    } else if (message[0] === "listening") link.isListening = true;
    else if (message[0] === "barrier") void this.#pass(socket, message[1]);
    else if (message[0] === "stage") {
      const respond = (): void => send(socket, ["stage", message[1]]);
      this.#stage(message[2], message[3]).then(respond, respond);
    }
  }

  async #pass(socket: Socket, ticket: number): Promise<void> {
    if (!this.#isHolding) return send(socket, ["barrier", ticket, null]);
    const wait = { sinceMs: systemClock.monotonicMs() };
    this.#waits.add(wait);
    try {
      await this.#deps.files.barrier();
      // If the leadership does not return, the supervisor ends the instance.
      while (!socket.destroyed && !(await this.#leads()))
        await delay(systemTimers, OUTPUT_LIMITS.pollMs);
      send(socket, ["barrier", ticket, null]);
    } catch (error) {
      send(socket, ["barrier", ticket, messageOf(error)]);
    } finally {
      this.#waits.delete(wait);
    }
  }

  /** HO-2: a follower can serve the read too, but only at a position of a later term. */
  #leads(): Promise<boolean> {
    const { replicator } = this.#deps;
    return replicator.read("LEADER").then(
      ({ term }) => term <= this.#term && replicator.isLeader(),
      () => false,
    );
  }

  async #stage(file: string, destination: string): Promise<void> {
    const { files, paths } = this.#deps;
    const target = path.join(canonicalPath(path.dirname(destination)), path.basename(destination));
    if (paths.isListed(target) && !paths.isLeftOut(target)) await files.stage(canonicalPath(file));
  }

  #checkLevel(): void {
    if (!this.#deps.hasLevel()) return;
    this.#isHolding = true;
    this.#cancelPolls?.();
    for (const socket of this.#links.keys()) send(socket, ["holds", true]);
  }
}

function send(socket: Socket, message: NodeMessage): void {
  if (socket.writable) socket.write(encodeLine(message));
}
