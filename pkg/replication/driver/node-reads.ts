import type { Position } from "../../base/index.js";
import type { Clock } from "../../runtime/index.js";
import { ReplicationError } from "../errors.js";
import { type CoreView, lagOf } from "./effects.js";
import type { SettleRead } from "./mode.js";
import { lagging, type ReadRequest, WaitingReads } from "./waiting-reads.js";

export interface NodeReadsDeps {
  readonly clock: Clock;
  readonly pendingReadsMax: number;
  view(): CoreView;
  applied(): Position;
  /**
   * Immediately applies the committed entries that were being delayed to form a larger batch.
   * Returns undefined if there are none.
   */
  catchUp(): Promise<void> | undefined;
  /**
   * Requests from the replication mode, such as Raft, the log position that must be applied before
   * the read runs (its read index).
   */
  requestPosition(request: ReadRequest, settle: SettleRead): void;
  respond(call: number, outcome: Position | ReplicationError): void;
}

/** Tracks each read from its arrival until this node has applied the log up to the read index. */
export class NodeReads {
  readonly #deps: NodeReadsDeps;
  /**
   * Number of reads for which the replication mode has not yet determined the required log
   * position.
   */
  #unsettledCount = 0;
  readonly #waiting: WaitingReads;

  constructor(deps: NodeReadsDeps) {
    this.#deps = deps;
    this.#waiting = new WaitingReads(deps.pendingReadsMax);
  }

  /**
   * Starts a read. Delayed entries are applied first, so that the read sees every entry that this
   * node knew to be committed when the read arrived (DR-13).
   */
  begin(call: number, request: ReadRequest): void {
    const caughtUp = this.#deps.catchUp();
    if (caughtUp === undefined) this.#begin(call, request);
    else void caughtUp.then(() => this.#begin(call, request));
  }

  /** True while any read is pending. */
  get hasPending(): boolean {
    return this.#unsettledCount > 0 || this.#waiting.size > 0;
  }

  #begin(call: number, request: ReadRequest): void {
    const failure = this.#lagError(request);
    if (failure !== undefined) {
      this.#deps.respond(call, failure);
      return;
    }
    this.#unsettledCount += 1;
    this.#deps.requestPosition(request, (outcome) => this.#settled(call, request, outcome));
  }

  #lagError({ level, maxLagEntries }: ReadRequest): ReplicationError | undefined {
    if (level !== "ONE" || maxLagEntries === null) return undefined;
    const lag = lagOf(this.#deps.view());
    if (lag <= maxLagEntries) return undefined;
    return new ReplicationError("LAGGING", `this node is ${lag} entries behind`, {
      retryAfterMs: 100,
    });
  }

  /** Continues a read once the replication mode has determined its read index. */
  #settled(call: number, request: ReadRequest, outcome: Position | ReplicationError): void {
    const { respond, applied, clock } = this.#deps;
    this.#unsettledCount -= 1;
    if (outcome instanceof ReplicationError) {
      respond(call, outcome);
      return;
    }
    const requiredIndex = Math.max(outcome.index, request.after);
    if (requiredIndex <= applied().index) {
      respond(call, applied());
      return;
    }
    const deadlineMs = clock.monotonicMs() + request.timeoutMs;
    const refused = this.#waiting.add(call, requiredIndex, deadlineMs);
    if (refused !== undefined) respond(call, refused);
  }

  /**
   * Completes the reads whose read index has been applied. Called after each event (such as a
   * message or timer tick) that the replication protocol handles.
   */
  release(): void {
    const applied = this.#deps.applied();
    for (const call of this.#waiting.reached(applied.index)) this.#deps.respond(call, applied);
  }

  /** Fails the reads whose deadline has passed. Call periodically. */
  expire(): void {
    for (const call of this.#waiting.expired(this.#deps.clock.monotonicMs())) {
      this.#deps.respond(call, lagging(this.#deps.applied()));
    }
  }
}
