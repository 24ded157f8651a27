import type { RequestId } from "../../base/index.js";
import type { Cancel, Timers } from "../../runtime/index.js";
import type { Command } from "../command.js";
import type { ReplicationLimits } from "../limits.js";
import { PayloadPacker } from "../payload.js";
import type { Durability } from "../replicator.js";
import type { ToNode } from "./channel.js";

/** A command with all that the log will hold of it. */
export interface Write extends Command {
  readonly requestId: RequestId;
  readonly timestamp: string;
  readonly durability: Durability | undefined;
}

/**
 * Writes on their way to the node. Those of one turn of the event loop travel in one message. Each
 * message costs every node of a cluster a chain of work, so while enough of them are under way,
 * what comes gathers until the next answers, or until it is old or large enough.
 */
export class GatheredWrites {
  readonly #timers: Timers;
  readonly #limits: ReplicationLimits;
  readonly #send: (message: ToNode) => void;
  readonly #packer = new PayloadPacker();
  #firstCall = 0;
  /** Messages sent since the last answers. */
  #underWay = 0;
  #turnEnds = false;
  #cancelLatest: Cancel | undefined;

  constructor(timers: Timers, limits: ReplicationLimits, send: (message: ToNode) => void) {
    this.#timers = timers;
    this.#limits = limits;
    this.#send = send;
  }

  /** @param call - the one after that of the write before, unless `flush` was called since */
  add(call: number, { type, data, timestamp, requestId, durability }: Write): void {
    if (this.#packer.count === 0) this.#firstCall = call;
    this.#packer.add(type, data, timestamp, requestId, durability);
    this.#lookSoon();
  }

  #lookSoon(): void {
    if (this.#turnEnds) return;
    this.#turnEnds = true;
    this.#timers.soon(() => {
      this.#turnEnds = false;
      if (this.#packer.count === 0) return;
      if (this.#mayGo()) this.flush();
      else this.#cancelLatest ??= this.#timers.after(this.#limits.gatherMsMax, () => this.flush());
    });
  }

  #mayGo(): boolean {
    const { messagesUnderWayMax, gatheredWritesMax, gatheredBytesMax } = this.#limits;
    return (
      this.#underWay < messagesUnderWayMax ||
      this.#packer.count >= gatheredWritesMax ||
      this.#packer.byteLength >= gatheredBytesMax
    );
  }

  /** Sends what there is: whatever is asked of the node next comes after it. */
  flush(): void {
    this.#cancelLatest?.();
    this.#cancelLatest = undefined;
    if (this.#packer.count === 0) return;
    this.#underWay += 1;
    this.#send({ kind: "propose", firstCall: this.#firstCall, packed: this.#packer.take() });
  }

  /** What has gathered goes at the end of this turn, with the writes that the answers lead to. */
  onAnswers(): void {
    this.#underWay = 0;
    if (this.#packer.count > 0) this.#lookSoon();
  }

  /** @returns the calls of writes that were not sent, and never will be */
  discard(): number[] {
    const { ends } = this.#packer.take();
    this.flush();
    return Array.from(ends, (_, at) => this.#firstCall + at);
  }
}
