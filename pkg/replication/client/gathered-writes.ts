import type { RequestId } from "../../base/index.js";
import type { Cancel, Timers } from "../../runtime/index.js";
import type { Command } from "../command.js";
import type { ReplicationLimits } from "../limits.js";
import { PayloadPacker } from "../payload.js";
import type { Durability } from "../replicator.js";
import type { ToNode } from "./channel.js";

/** A command with all the fields of its log entry. */
export interface Write extends Command {
  readonly requestId: RequestId;
  readonly timestamp: string;
  readonly durability: Durability | undefined;
}

/**
 * Batches writes from the client to the node. Writes of one event loop turn share one message. Each
 * message costs an append, a sync and a round trip on every node, so while enough messages are in
 * flight, new writes wait for the next response or for the batch's time or size limit.
 */
export class GatheredWrites {
  readonly #timers: Timers;
  readonly #limits: ReplicationLimits;
  readonly #send: (message: ToNode) => void;
  readonly #packer = new PayloadPacker();
  #firstCall = 0;
  /** Messages sent since the last response. */
  #underWay = 0;
  #turnEnds = false;
  #cancelLatest: Cancel | undefined;

  constructor(timers: Timers, limits: ReplicationLimits, send: (message: ToNode) => void) {
    this.#timers = timers;
    this.#limits = limits;
    this.#send = send;
  }

  /** @param call - must follow the previous write's number, unless `flush` was called in between */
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

  /** Sends the current batch, so that any later request is ordered after it. */
  flush(): void {
    this.#cancelLatest?.();
    this.#cancelLatest = undefined;
    if (this.#packer.count === 0) return;
    this.#underWay += 1;
    this.#send({ kind: "propose", firstCall: this.#firstCall, packed: this.#packer.take() });
  }

  /**
   * Sends the batch at the end of this turn, together with the writes that the responses trigger.
   */
  onAnswers(): void {
    this.#underWay = 0;
    if (this.#packer.count > 0) this.#lookSoon();
  }

  /** Drops the unsent batch and returns its call numbers. */
  discard(): number[] {
    const { ends } = this.#packer.take();
    this.flush();
    return Array.from(ends, (_, at) => this.#firstCall + at);
  }
}
