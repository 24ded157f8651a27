/** Decides when the threads of an instance may release their output. */

import type { Socket } from "node:net";
import path from "node:path";
import { messageOf } from "../../base/message-of.ts";
import { ReadLease } from "../../replication/driver/read-lease.ts";
import { delay } from "../../runtime/index.ts";
import { canonicalPath } from "../../runtime/node/canonical-path.ts";
import { nextTurn, processMs, systemClock, systemTimers } from "../../runtime/node/time.ts";
import type { ListedPaths } from "../listed-paths.ts";
import { OUTPUT_LIMITS } from "../output/limits.ts";
import {
  type Claim,
  encodeLine,
  lineDecoder,
  type NodeMessage,
  type ThreadMessage,
} from "../output/protocol.ts";
import type { FilesHost, OutputSetup } from "../protocol.ts";
import type { FileMember } from "./member.ts";
import { OutputState } from "./output-state.ts";

export interface OutputLinksDeps {
  readonly member: Pick<FileMember, "barrier" | "stage" | "onEdited">;
  readonly paths: ListedPaths;
  readonly host: Pick<FilesHost, "confirmLeadership">;
}

/** The links of one instance. They end in this thread, so that a response wakes no other one. */
export class OutputLinks {
  readonly token: string;
  readonly #deps: OutputLinksDeps;
  readonly #term: number;
  readonly #state: OutputState;
  readonly #links = new Set<Socket>();
  readonly #claims: Claim[] = [];
  #acceptedCount = 0;
  /** The barriers without a response, oldest first. */
  readonly #waits = new Set<{ readonly sinceMs: number }>();
  #lease: ReadLease | undefined;

  constructor(deps: OutputLinksDeps, { token, term, memory }: OutputSetup) {
    this.token = token;
    this.#deps = deps;
    this.#term = term;
    this.#state = new OutputState(memory);
  }

  accept(socket: Socket): void {
    const decode = lineDecoder<ThreadMessage>((message) => this.#onMessage(socket, message));
    this.#acceptedCount += 1;
    socket.on("close", () => this.#links.delete(socket));
    socket.setEncoding("utf8").on("data", (text: string) => {
      try {
        decode(text);
      } catch {
        socket.destroy();
      }
    });
  }

  /** @returns every claim that a thread has sent before this call, once */
  async takeClaims(): Promise<Claim[]> {
    // Each turn accepts one waiting link, and the next one reads it.
    for (let count = -1; count !== this.#acceptedCount;) {
      count = this.#acceptedCount;
      await nextTurn().then(nextTurn);
    }
    return this.#claims.splice(0);
  }

  /** WR-5: precedes the response to every barrier that has seen the write. */
  reset(cause: string): void {
    for (const socket of this.#links) this.#send(socket, ["reset", cause]);
  }

  end(): void {
    this.#state.fence();
    for (const socket of this.#links) socket.destroy();
  }

  #onMessage(socket: Socket, message: ThreadMessage): void {
    if (!this.#links.has(socket)) {
      if (this.#state.isFenced || message[1] !== this.token)
        throw new Error("its instance has ended");
      this.#links.add(socket);
    } else if (message[0] === "claim") this.#claims.push(message[1]);
    else if (message[0] === "barrier") void this.#pass(socket, message[1]);
    else if (message[0] === "edited") this.#deps.member.onEdited(message[1]);
    else if (message[0] === "stage") {
      const respond = (): void => this.#send(socket, ["stage", message[1]]);
      this.#stage(message[2], message[3]).then(respond, respond);
    }
  }

  async #pass(socket: Socket, ticket: number): Promise<void> {
    const wait = { sinceMs: processMs() };
    this.#waits.add(wait);
    this.#publishWait();
    try {
      await this.#deps.member.barrier("response");
      // If the leadership does not return, the supervisor ends the instance.
      while (!socket.destroyed && !this.#hasLease && !(await this.#confirmLeadership()))
        await delay(systemTimers, OUTPUT_LIMITS.pollMs);
      this.#send(socket, ["barrier", ticket, null]);
    } catch (error) {
      this.#send(socket, ["barrier", ticket, messageOf(error)]);
    } finally {
      this.#waits.delete(wait);
      this.#publishWait();
    }
  }

  #publishWait(): void {
    const [oldest] = this.#waits;
    this.#state.publishWait(oldest?.sinceMs);
  }

  /** HO-2: the check by which the node's thread passes a `LEADER` read without a message. */
  get #hasLease(): boolean {
    const position = this.#lease?.leaderPosition(systemClock.monotonicMs(), false);
    return position !== undefined && position.term <= this.#term;
  }

  async #confirmLeadership(): Promise<boolean> {
    const sentMs = systemClock.monotonicMs();
    const confirmed = await this.#deps.host.confirmLeadership(this.#term);
    const { memory, lent } = confirmed ?? {};
    this.#lease = memory && new ReadLease(memory);
    if (lent !== undefined) this.#lease?.accept(lent.grant, "LEADER", sentMs, lent.leftMs);
    return confirmed !== undefined;
  }

  async #stage(file: string, destination: string): Promise<void> {
    const { member, paths } = this.#deps;
    const target = path.join(canonicalPath(path.dirname(destination)), path.basename(destination));
    if (paths.isListed(target) && !paths.isLeftOut(target)) await member.stage(canonicalPath(file));
  }

  /** HO-2: the fence takes effect before its message has reached this thread. */
  #send(socket: Socket, message: NodeMessage): void {
    if (socket.writable && !this.#state.isFenced) socket.write(encodeLine(message));
  }
}
