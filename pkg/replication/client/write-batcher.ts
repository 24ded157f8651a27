import type { RequestId } from "../../base/index.ts";
import type { Cancel, Clock, Timers } from "../../runtime/index.ts";
import type { Command } from "../command.ts";
import type { ReplicationLimits } from "../limits.ts";
import type { Write } from "../mode/tickets.ts";
import { PayloadPacker } from "../payload.ts";
import type { WriteRouting } from "../write-routing.ts";
import type { ToNode } from "./channel.ts";

/** A write before its command is encoded as a payload. */
interface UnencodedWrite
  extends Command,
    Pick<Write, "durability" | "routing" | "claim" | "deadlineMs"> {
  readonly requestId: RequestId;
  readonly attempt?: string | undefined;
  readonly timestamp: string;
}

/**
 * Batches writes from the client to the node. Writes of one event loop iteration share one message.
 * Each message costs a log append, an fsync and a round trip on every node. While several messages
 * are in flight, new writes therefore wait for the next response, or until the batch reaches its
 * time or size limit.
 */
export class WriteBatcher {
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #limits: ReplicationLimits;
  readonly #send: (message: ToNode) => void;
  readonly #packer = new PayloadPacker();
  #firstCall = 0;
  #routings: [number, WriteRouting][] | undefined;
  #deadlines: [number, number][] | undefined;
  /** Messages sent since the last response. */
  #inFlight = 0;
  #isScheduled = false;
  #cancelTimer: Cancel | undefined;

  constructor(
    clock: Clock,
    timers: Timers,
    limits: ReplicationLimits,
    send: (message: ToNode) => void,
  ) {
    this.#clock = clock;
    this.#timers = timers;
    this.#limits = limits;
    this.#send = send;
  }

  /**
   * Adds a write to the current batch.
   * @param call - the request number, which matches the write to its response. The writes of one
   * batch must have consecutive numbers.
   */
  add(call: number, write: UnencodedWrite): void {
    const { type, data, timestamp, requestId, durability, routing, claim, deadlineMs } = write;
    const at = this.#packer.count;
    if (at === 0) this.#firstCall = call;
    this.#packer.add(type, data, timestamp, requestId, durability, write.attempt);
    if (claim !== undefined) this.#packer.claim(claim);
    if (routing !== undefined) {
      this.#routings ??= [];
      this.#routings.push([at, routing]);
    }
    if (deadlineMs !== undefined) {
      this.#deadlines ??= [];
      this.#deadlines.push([at, deadlineMs]);
    }
    this.#scheduleFlush();
  }

  #scheduleFlush(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#timers.soon(() => {
      this.#isScheduled = false;
      if (this.#packer.count === 0) return;
      if (this.#shouldFlush()) this.flush();
      else this.#cancelTimer ??= this.#timers.after(this.#limits.gatherMsMax, () => this.flush());
    });
  }

  #shouldFlush(): boolean {
    const { messagesUnderWayMax, gatheredWritesMax, gatheredBytesMax } = this.#limits;
    return (
      this.#inFlight < messagesUnderWayMax ||
      this.#packer.count >= gatheredWritesMax ||
      this.#packer.byteLength >= gatheredBytesMax
    );
  }

  /** Sends the current batch, so that any later request is ordered after it. */
  flush(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    const routings = this.#routings;
    this.#routings = undefined;
    const timeouts = this.#deadlines?.map(
      ([at, deadlineMs]) => [at, Math.max(0, deadlineMs - this.#clock.monotonicMs())] as const,
    );
    this.#deadlines = undefined;
    if (this.#packer.count === 0) return;
    this.#inFlight += 1;
    this.#send({
      kind: "propose",
      firstCall: this.#firstCall,
      packed: this.#packer.take(),
      routings,
      timeouts,
    });
  }

  /**
   * Called when a response arrives. Sends the batch at the end of this event loop turn, so that it
   * includes the writes that callers submit in reaction to the response.
   */
  onResponse(): void {
    this.#inFlight = 0;
    if (this.#packer.count > 0) this.#scheduleFlush();
  }

  /** Drops the unsent batch and returns the request numbers of its writes. */
  discard(): number[] {
    const { ends } = this.#packer.take();
    this.flush();
    return Array.from(ends, (_, at) => this.#firstCall + at);
  }
}
