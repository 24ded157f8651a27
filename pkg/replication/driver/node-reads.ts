import type { Position } from "../../base/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { type CoreView, lagOf } from "../core/effects.ts";
import { ReplicationError } from "../errors.ts";
import type { SettleRead } from "../mode/mode.ts";
import { lagging, type ReadRequest, WaitingReads } from "../mode/waiting-reads.ts";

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

/** DR-25: the refusal of a local read whose data may be older than `cluster.max_staleness`. */
export class StaleDataError extends ReplicationError {}

/** After a start or a pause of the process, the leader confirms the data within this time. */
const STALE_WAIT_MS = 500;
const STALE_RETRY_MS = 100;
/** Further reads of stale data fail at once. */
const STALE_READS_MAX = 1_000;

interface StaleRead {
  readonly call: number;
  readonly request: ReadRequest;
  readonly retries: number;
  readonly dueMs: number;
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
  readonly #stale: StaleRead[] = [];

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

  #begin(call: number, request: ReadRequest, retries: number = 0): void {
    const failure = this.#lagError(request);
    if (failure !== undefined) {
      this.#deps.respond(call, failure);
      return;
    }
    this.#unsettledCount += 1;
    this.#deps.requestPosition(request, (outcome) => {
      this.#unsettledCount -= 1;
      if (outcome instanceof StaleDataError) this.#onStale(call, request, retries + 1, outcome);
      else this.#settled(call, request, outcome);
    });
  }

  #onStale(call: number, request: ReadRequest, retries: number, error: StaleDataError): void {
    const { applied, clock, respond } = this.#deps;
    const hasTime = retries * STALE_RETRY_MS <= Math.min(STALE_WAIT_MS, request.timeoutMs / 2);
    // A read that accepts any lag, such as an internal wait for one entry, also accepts any age.
    if (request.maxLagEntries === Number.MAX_SAFE_INTEGER) this.#settled(call, request, applied());
    else if (!hasTime || this.#stale.length >= STALE_READS_MAX) respond(call, error);
    else this.#stale.push({ call, request, retries, dueMs: clock.monotonicMs() + STALE_RETRY_MS });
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
    while (this.#stale[0] !== undefined && this.#stale[0].dueMs <= this.#deps.clock.monotonicMs()) {
      const { call, request, retries } = this.#stale.shift() as StaleRead;
      this.#begin(call, request, retries);
    }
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
