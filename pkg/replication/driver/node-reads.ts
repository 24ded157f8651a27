import type { Position } from "../../base/index.js";
import type { Clock } from "../../runtime/index.js";
import { ReplicationError } from "../errors.js";
import { type CoreView, lagOf } from "./effects.js";
import type { SettleRead } from "./mode.js";
import { lagging, type ReadRequest, WaitingReads } from "./waiting-reads.js";

export interface NodeReadsParts {
  readonly clock: Clock;
  readonly pendingReadsMax: number;
  view(): CoreView;
  applied(): Position;
  /** Applies the entries delayed for batching. Returns undefined if there are none. */
  catchUp(): Promise<void> | undefined;
  /** Asks the mode for the position that the read must see. */
  ask(request: ReadRequest, settle: SettleRead): void;
  answer(call: number, outcome: Position | ReplicationError): void;
}

/** Tracks each read from its arrival until this node has applied the position it must see. */
export class NodeReads {
  readonly #parts: NodeReadsParts;
  /** Reads that the mode has not settled yet. */
  #askedCount = 0;
  readonly #waiting: WaitingReads;

  constructor(parts: NodeReadsParts) {
    this.#parts = parts;
    this.#waiting = new WaitingReads(parts.pendingReadsMax);
  }

  /** DR-13: every read sees the entries that this node knew to be committed when it arrived. */
  begin(call: number, request: ReadRequest): void {
    const caughtUp = this.#parts.catchUp();
    if (caughtUp === undefined) this.#begin(call, request);
    else void caughtUp.then(() => this.#begin(call, request));
  }

  /** True while any read is pending. */
  get areOpen(): boolean {
    return this.#askedCount > 0 || this.#waiting.size > 0;
  }

  #begin(call: number, request: ReadRequest): void {
    const failure = this.#lagError(request);
    if (failure !== undefined) {
      this.#parts.answer(call, failure);
      return;
    }
    this.#askedCount += 1;
    this.#parts.ask(request, (outcome) => this.#settled(call, request, outcome));
  }

  #lagError({ level, maxLagEntries }: ReadRequest): ReplicationError | undefined {
    if (level !== "ONE" || maxLagEntries === null) return undefined;
    const lag = lagOf(this.#parts.view());
    if (lag <= maxLagEntries) return undefined;
    return new ReplicationError("LAGGING", `this node is ${lag} entries behind`, {
      retryAfterMs: 100,
    });
  }

  /** Continues a read once the mode has determined its position. */
  #settled(call: number, request: ReadRequest, outcome: Position | ReplicationError): void {
    const { answer, applied, clock } = this.#parts;
    this.#askedCount -= 1;
    if (outcome instanceof ReplicationError) {
      answer(call, outcome);
      return;
    }
    const wanted = Math.max(outcome.index, request.after);
    if (wanted <= applied().index) {
      answer(call, applied());
      return;
    }
    const deadlineMs = clock.monotonicMs() + request.timeoutMs;
    const refused = this.#waiting.add(call, wanted, deadlineMs);
    if (refused !== undefined) answer(call, refused);
  }

  /** Called after every step. */
  release(): void {
    const applied = this.#parts.applied();
    for (const call of this.#waiting.reached(applied.index)) this.#parts.answer(call, applied);
  }

  /** Fails the reads whose deadline has passed. Call periodically. */
  expire(): void {
    for (const call of this.#waiting.expired(this.#parts.clock.monotonicMs())) {
      this.#parts.answer(call, lagging(this.#parts.applied()));
    }
  }
}
