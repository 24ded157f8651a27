import { invariant, type LogIndex, type Position } from "../../base/index.ts";
import type { Cancel, Clock, Timers } from "../../runtime/index.ts";
import type { Input } from "../core/effects.ts";
import type { ReplicationLimits } from "../limits.ts";
import {
  type ApplyResult,
  type Entry,
  type LogStore,
  type StateMachine,
  StateMachineError,
} from "../ports/index.ts";
import type { FailedRange } from "../skip/apply-progress.ts";
import type { FormatLevelCache } from "../upgrade/format-level-cache.ts";
import { ApplyBatchSize } from "./apply-batch-size.ts";

export interface WalApplierDeps {
  readonly log: LogStore;
  readonly stateMachine: StateMachine;
  readonly limits: ReplicationLimits;
  readonly clock: Clock;
  readonly timers: Timers;
  /** True if a request is waiting for entries to be applied on this node. */
  readonly isAwaited: () => boolean;
  /** See `WriteGate.groupEnd`. */
  readonly groupEnd?: (() => number | undefined) | undefined;
  /**
   * Called when a verification marker was applied. Later entries wait until the promise resolves.
   */
  readonly atMarker?: ((marker: Entry) => Promise<void>) | undefined;
  /** Undefined if the state machine has no format levels. */
  readonly level?: FormatLevelCache | undefined;
  /** Entries that failed as a batch before this start. Applying them singly identifies the cause. */
  readonly suspects?: FailedRange | undefined;
}

/** The applier's callbacks into the driver. */
interface ApplierHost {
  input(input: Input): void;
  hasFailed(): boolean;
  fail(error: unknown): void;
}

/**
 * Applies committed entries to the state machine in log order, in every mode. It reads batches from
 * the WAL and keeps up to `applyAheadMax` of them in flight. It pauses after a barrier entry: a
 * replica verification marker or a format level change. After a full disk it resumes from the
 * position that the state machine reports.
 */
export class WalApplier {
  readonly #deps: WalApplierDeps;
  readonly #host: ApplierHost;
  readonly #batchSize: ApplyBatchSize;
  #applied: Position;
  /** The last index submitted to the state machine; at least `#applied`. */
  #submitted: LogIndex;
  /** The log index up to which the replication protocol has requested entries to be applied. */
  #applyUpTo: LogIndex;
  /** DR-13: set while entries that no request waits for are delayed to form a larger batch. */
  #batchTimer: Cancel | undefined;
  /** Resolves when the entries delayed for batching, and any requested meanwhile, are applied. */
  #catchingUp: PromiseWithResolvers<void> | undefined;
  #applyCalls = 0;
  /**
   * The last submitted batch ends in a verification marker or a format level change, so nothing
   * more is submitted until that entry is handled.
   */
  #atBarrier = false;
  /**
   * A batch ran out of disk space, so nothing more is submitted until the state machine has
   * reported its applied position.
   */
  #applyRefused = false;
  #results: readonly ApplyResult[] = [];

  constructor(deps: WalApplierDeps, host: ApplierHost, applied: Position) {
    this.#deps = deps;
    this.#host = host;
    this.#batchSize = new ApplyBatchSize(deps.limits.applyBatchEntriesMax);
    this.#applied = applied;
    this.#submitted = applied.index;
    this.#applyUpTo = applied.index;
  }

  get applied(): Position {
    return this.#applied;
  }

  get isBusy(): boolean {
    return this.#applyCalls > 0 || this.#applyRefused;
  }

  /**
   * Detects that the state machine has fallen behind the applied index, and replays the log if so.
   * That happens when its last storage commit fails while no apply is in flight.
   */
  async detectRollback(): Promise<void> {
    const expected = this.#applied;
    if (this.isBusy || this.#host.hasFailed()) return;
    const position = await this.#deps.stateMachine.getWALPosition();
    if (this.isBusy || this.#applied !== expected || position.index >= expected.index) return;
    this.#rollBack(position);
  }

  /** Schedules the committed entries up to `upTo` to be applied. */
  apply(upTo: LogIndex): void {
    this.#applyUpTo = upTo;
    const { limits, timers, isAwaited } = this.#deps;
    const count = upTo - this.#submitted;
    const isWanted = this.#catchingUp !== undefined || isAwaited();
    if (isWanted || this.#fillsBatch(count)) this.#submitBatches();
    else if (count > 0) {
      this.#batchTimer ??= timers.after(limits.applyGatherMs, () => void this.catchUp());
    }
  }

  /** Large entries that waited would leave the log's cache, and be read from disk again. */
  #fillsBatch(count: number): boolean {
    const { log, limits } = this.#deps;
    if (count >= this.#batchSize.entries) return true;
    return count > 0 && log.bytesAfter(this.#submitted) >= limits.applyBatchBytesMax;
  }

  /**
   * Applies the entries that were delayed for batching.
   * @returns a promise that resolves when they are applied or cannot be; undefined if there were
   * none
   */
  catchUp(): Promise<void> | undefined {
    if (this.#batchTimer === undefined) return this.#catchingUp?.promise;
    const catchingUp = Promise.withResolvers<void>();
    this.#catchingUp = catchingUp;
    try {
      this.#submitBatches();
    } catch (error) {
      this.#host.fail(error);
    }
    return catchingUp.promise;
  }

  #endCatchUp(): void {
    this.#catchingUp?.resolve();
    this.#catchingUp = undefined;
  }

  /**
   * Cancels the delayed batch and releases its waiters. The entries stay unapplied until the
   * replication protocol requests them again.
   */
  cancelDelayedBatch(): void {
    this.#batchTimer?.();
    this.#batchTimer = undefined;
    this.#endCatchUp();
  }

  #submitBatches(): void {
    this.#batchTimer?.();
    this.#batchTimer = undefined;
    const { log, stateMachine, limits } = this.#deps;
    const callsMax = stateMachine.applyAheadMax ?? 1;
    while (
      this.#submitted < this.#applyUpTo &&
      this.#applyCalls < callsMax &&
      !this.#applyRefused &&
      !this.#atBarrier &&
      !this.#host.hasFailed()
    ) {
      const from = (this.#submitted + 1) as LogIndex;
      const to = Math.min(this.#applyUpTo, this.#batchEnd(from)) as LogIndex;
      const entries = this.#upToBarrier(log.read(from, to, limits.applyBatchBytesMax));
      const last = entries.at(-1);
      invariant(last !== undefined, "committed entries must be readable from the log");
      this.#atBarrier = this.#isBarrier(last);
      this.#submitted = last.index;
      this.#applyCalls += 1;
      void this.#applyBatch(entries, last);
    }
  }

  /**
   * True if applying must pause after this entry: a replica verification marker or a format level
   * change.
   */
  #isBarrier({ kind }: Entry): boolean {
    return kind === "level" || (kind === "marker" && this.#deps.atMarker !== undefined);
  }

  #batchEnd(from: LogIndex): number {
    const { suspects, groupEnd, limits } = this.#deps;
    const wanted = Math.max(from - 1 + this.#batchSize.entries, groupEnd?.() ?? 0);
    const end = Math.min(wanted, from - 1 + limits.applyBatchEntriesMax);
    if (suspects === undefined || from > suspects.to) return end;
    return Math.max(from, Math.min(end, suspects.from - 1));
  }

  #upToBarrier(entries: readonly Entry[]): readonly Entry[] {
    const at = entries.findIndex((entry) => this.#isBarrier(entry));
    return at < 0 ? entries : entries.slice(0, at + 1);
  }

  async #handleBarrier(entry: Entry): Promise<void> {
    if (entry.kind === "level") await this.#deps.level?.refresh();
    else await this.#deps.atMarker?.(entry);
  }

  async #applyBatch(entries: readonly Entry[], last: Entry): Promise<void> {
    const isBarrier = this.#isBarrier(last);
    let results: readonly ApplyResult[];
    try {
      const startMs = this.#deps.clock.monotonicMs();
      results = await this.#deps.stateMachine.applyBatch(entries);
      this.#batchSize.record(entries.length, this.#deps.clock.monotonicMs() - startMs);
      if (isBarrier) await this.#handleBarrier(last);
      // Give the barrier entry an empty result if the state machine returned none for it. It has a
      // result of its own only if it carried a command, as a format level change can.
      if (isBarrier && results.at(-1)?.index !== last.index)
        results = [...results, emptyResult(last)];
    } catch (error) {
      this.#applyCalls -= 1;
      if (isBarrier) this.#atBarrier = false;
      await this.#onApplyError(error);
      return;
    }
    this.#applyCalls -= 1;
    if (isBarrier) this.#atBarrier = false;
    if (!this.#host.hasFailed()) this.#onApplied(results, last);
  }

  #onApplied(results: readonly ApplyResult[], last: Position): void {
    try {
      invariant(!this.#applyRefused, "no batch may be applied after a refused one");
      this.#results = this.#results.length === 0 ? results : [...this.#results, ...results];
      this.#applied = { index: last.index, term: last.term };
      this.#host.input({ kind: "applied", upTo: this.#applied });
      this.apply(this.#applyUpTo);
      if (this.#applied.index >= this.#applyUpTo) this.#endCatchUp();
    } catch (error) {
      this.#host.fail(error);
    }
  }

  /**
   * Handles a failed batch. On a full disk, resumes from the state machine's own position once the
   * last batch in flight has returned. Any other error is fatal.
   */
  async #onApplyError(error: unknown): Promise<void> {
    try {
      if (!(error instanceof StateMachineError && error.code === "STORAGE_FULL")) throw error;
      this.#applyRefused = true;
      if (this.#applyCalls > 0) return;
      const position = await this.#deps.stateMachine.getWALPosition();
      this.#applyRefused = false;
      this.#rollBack(position);
    } catch (fatal) {
      this.#host.fail(fatal);
    }
  }

  #rollBack(position: Position): void {
    this.restored(position);
    this.#host.input({ kind: "apply_refused", position });
  }

  /**
   * Resets the applier after a restore or rollback moved the state machine to `position`. Call only
   * with no apply in flight.
   */
  restored(position: Position): void {
    invariant(this.#applyCalls === 0, "no apply may be in flight during a restore");
    this.#applied = position;
    this.#submitted = position.index;
    this.#applyUpTo = position.index;
    this.cancelDelayedBatch();
    // Ignore errors: a failed state machine reports them on its next batch.
    this.#deps.level?.refresh().catch(() => {});
  }

  resultAt(index: LogIndex): ApplyResult {
    const results = this.#results;
    // Indexes are consecutive, except after an entry that has no result.
    const expected = results[index - (results[0]?.index ?? 0)];
    const result =
      expected?.index === index ? expected : results.findLast((one) => one.index === index);
    invariant(result !== undefined, "an applied command must have a result");
    return result;
  }

  clearResults(): void {
    this.#results = [];
  }
}

function emptyResult({ index }: Entry): ApplyResult {
  return { index, replayed: false, ok: true, value: null };
}
