import {
  type Awaitable,
  invariant,
  isPromiseLike,
  type LogIndex,
  type Position,
  toLogIndex,
  toTerm,
} from "../../base/index.ts";
import { delay } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import { ForwardingStateMachine } from "../ports/forwarding-state-machine.ts";
import {
  type ApplyResult,
  type Entry,
  LogError,
  type StateMachine,
  StateMachineError,
} from "../ports/index.ts";
import type { ReplayResult } from "../ports/state-machine.ts";
import { type SkipList, skipOf } from "../skip/skip-list.ts";
import { exceptionKindOf, isAbortable } from "./abort-entry.ts";
import type { LoggedAbort } from "./abort-index.ts";
import { AbortMember, type AbortMemberDeps } from "./abort-member.ts";
import { ABORT_RULES } from "./core.ts";
import { Overruling } from "./overruling.ts";

const REPLAY_BYTES_MAX = 256 * 1024;
/** How long a stopping leader waits for the batches in flight. */
const LEAVE_WAIT_MS = 1_000;
const LEAVE_POLL_MS = 10;

type Results = readonly ApplyResult[];

export interface AbortingDeps extends AbortMemberDeps {
  readonly skips: Pick<SkipList, "filter">;
  /** The highest index that an earlier process of this node has applied. */
  readonly appliedBeforeStart: number;
}

interface Batch {
  readonly entries: readonly Entry[];
  readonly reportProgress: (() => void) | undefined;
  /** The results of the batch before it. */
  readonly previous: PromiseLike<Results> | undefined;
}

/**
 * SM-25: replaces aborted commands. If a command throws, it has the state rebuilt, awaits the
 * cluster's decision, and submits the batch and those behind it again. SM-26: it also undoes a
 * command that this node executed before it learned of the abort.
 */
export class AbortingStateMachine extends ForwardingStateMachine {
  readonly member: AbortMember;
  readonly overruling: Overruling;
  readonly #deps: AbortingDeps;
  #newest: PromiseLike<Results> | undefined;
  /** The batches that wait for a decision, or for a batch that does. */
  #delayed = 0;
  #hasDelayed = false;
  #isRebuilding = false;
  /** The end of the last batch that has returned. */
  #returned: Position;
  /** The index of the snapshot from which this process has executed the log. */
  #loaded: number;
  /** The last entry that the state machine may execute without a further call. */
  #submitted = 0;
  #isLeaving = false;

  constructor(inner: StateMachine, deps: AbortingDeps, applied: Position) {
    super(inner);
    this.#deps = deps;
    this.#returned = applied;
    this.#loaded = applied.index;
    this.member = new AbortMember(deps, applied);
    this.overruling = new Overruling({
      clock: deps.clock,
      codeId: deps.codeId,
      newestTimeline: () => this.member.evidence.history.current().timelines.at(-1),
    });
  }

  /** Returns applied entries of the log as the state machine received them. */
  filter(entries: readonly Entry[]): readonly Entry[] {
    return this.#deps.aborts.filter(this.#deps.skips.filter(entries), "all");
  }

  /** VF-25: has the state machine replay the log on a second state. */
  async replay(verifiedIndex: number, upTo: LogIndex): Promise<Exclude<ReplayResult, LogIndex>> {
    const range = { firstIndex: this.#deps.log.firstIndex, verifiedIndex, upTo };
    let result = await this.inner.replayDigest?.(range);
    while (typeof result === "number") {
      // On a single thread, heartbeats and clients need the event loop.
      await delay(this.#deps.timers, 0);
      const entries = this.member.phase === "stopped" ? [] : this.#readApplied(result, upTo);
      result = await this.inner.replayDigest?.(range, entries);
    }
    return result;
  }

  /** Whether the entry lies between a command and its abort. */
  isInsideAbort(index: number): boolean {
    return this.#deps.aborts.spans(index);
  }

  get undecided(): string | undefined {
    return this.member.undecided;
  }

  /** Why this node, even as leader, could not return the result of a new command. */
  get writeRefusal(): string | undefined {
    return this.member.phase === "lost" ? "the leader's state awaits a snapshot" : this.undecided;
  }

  /** Ends applying if this process leaves entries of its own behind, and reports how far it got. */
  async leave(): Promise<void> {
    const { evidence } = this.member;
    if (!evidence.timelinesFrom(evidence.applied.index + 1).some((one) => evidence.isOwn(one)))
      return;
    this.#isLeaving = true;
    const isBusy = (): boolean =>
      this.member.phase === "applying" && evidence.applied.index < this.#submitted;
    for (let waitedMs = 0; waitedMs < LEAVE_WAIT_MS && isBusy(); waitedMs += LEAVE_POLL_MS)
      await delay(this.#deps.timers, LEAVE_POLL_MS);
    await this.member.announceBound(Math.max(evidence.applied.index, this.#submitted));
  }

  override applyBatch(entries: readonly Entry[], reportProgress?: () => void): Awaitable<Results> {
    const { aborts, log } = this.#deps;
    const last = entries.at(-1) as Entry;
    // A marker always ends its batch, so the entries before the last hold no abort.
    if (last.kind === "marker" || last.index < log.last.index) aborts.scan(last.index);
    const batch = { entries, reportProgress, previous: this.#newest };
    // The node learns that the state is lost only after the overruled batch has returned.
    const isBlocked = this.#delayed > 0 || this.member.isDeciding || this.overruling.isActive;
    const mustWait = isBlocked || this.#isLeaving || aborts.pending(last.index).length > 0;
    let results = mustWait ? this.#delay(batch) : this.#submit(batch);
    if (!isPromiseLike(results)) {
      if (!this.#hasDelayed) return results;
      // A synchronous result must not overtake that of a delayed batch.
      const ready = results;
      results = Promise.resolve(batch.previous).then(() => ready);
    }
    this.#newest = results;
    return results;
  }

  override async durablePosition(): Promise<Position> {
    return this.#compactable(await super.durablePosition());
  }

  override async flush(): Promise<Position> {
    return this.#compactable(await super.flush());
  }

  override async restore(
    chunks: AsyncIterable<Uint8Array>,
    expected?: Position,
  ): Promise<Position> {
    // The backup may need aborts among the entries that a lost state has passed over.
    this.#deps.aborts.scan(this.#returned.index + 1);
    this.#returned = await super.restore(chunks, expected);
    this.#newest = undefined;
    this.#loaded = this.#returned.index;
    this.overruling.onRestored();
    this.member.onRestored(this.#returned);
    return this.#returned;
  }

  override close(): Awaitable<void> {
    this.member.phase = "stopped";
    return super.close();
  }

  protected invoke<T>(_method: string, call: () => Awaitable<T>): Awaitable<T> {
    return call();
  }

  /** A rebuild needs the log, and the node does not know that part of a delayed batch is applied. */
  #compactable(durable: Position): Position {
    if (this.#isRebuilding) return this.#deps.log.base;
    const { index, term } = this.#returned;
    return this.#delayed > 0 && durable.index > index ? { index, term } : durable;
  }

  #execute({ entries, reportProgress }: Batch): Awaitable<Results> {
    invariant(!this.member.isDeciding, "no batch is applied while a decision is open");
    invariant(!this.overruling.isActive, "an overruled state applies nothing");
    this.#submitted = (entries.at(-1) as Entry).index;
    return this.inner.applyBatch(this.#deps.aborts.filter(entries, "settled"), reportProgress);
  }

  #submit(batch: Batch): Awaitable<Results> {
    try {
      const results = this.#execute(batch);
      if (!isPromiseLike(results)) return this.#onApplied(batch, results);
      return results.then(
        (ready) => this.#onApplied(batch, ready),
        (error: unknown) => this.#delay(batch, error),
      );
    } catch (error) {
      return this.#delay(batch, error);
    }
  }

  #onApplied({ entries }: Batch, results: Results): Results {
    const last = entries.at(-1) as Entry;
    invariant(last.index > this.#returned.index, "batches return in log order");
    this.#returned = last;
    this.member.evidence.applied = this.#returned;
    return results;
  }

  /** @param firstError - undefined if the batch has not been submitted */
  async #delay(batch: Batch, firstError?: unknown): Promise<Results> {
    const { member } = this;
    this.#delayed += 1;
    this.#hasDelayed = true;
    try {
      await batch.previous;
      for (let error = firstError; ;) {
        if (error !== undefined) await this.#recover(batch, error);
        await this.#settleAborts(batch, error);
        while (this.#isLeaving) await member.pause(-Infinity);
        try {
          return this.#onApplied(batch, await this.#execute(batch));
        } catch (thrown) {
          error = thrown;
        }
      }
    } catch (error) {
      if (member.phase !== "stopped")
        member.phase = error instanceof StateMachineError ? "lost" : "stopped";
      throw error;
    } finally {
      this.#delayed -= 1;
    }
  }

  /** Returns once the batch can be submitted again. */
  async #recover({ entries, reportProgress }: Batch, error: unknown): Promise<void> {
    if (!isAbortable(error)) this.#rethrow(error);
    const { message, details, cause } = error;
    const command = entries.find(({ index }) => index === details.index);
    // The batch was only pipelined behind the one that threw.
    if (command === undefined) return;
    const index = toLogIndex(command.index - 1);
    this.member.evidence.applied = { index, term: this.#deps.log.termAt(index) ?? toTerm(0) };
    this.#submitted = index;
    const exception = { kind: exceptionKindOf(error), reason: JSON.stringify(details.exception) };
    const deciding = this.member.decide(command, exception, reportProgress);
    const rebuilding = this.#rebuild(reportProgress);
    // Even if the rebuild fails, the abort spares the next start this exception.
    await Promise.allSettled([deciding, rebuilding]);
    const [state] = await Promise.all([deciding, rebuilding]);
    if (state === "retry") return;
    this.#logException("A command threw on this node, and is not aborted", error);
    if (state === "overruled") throw this.#overruled(command.index);
    const hint = `${this.undecided}; start the release that logged it, or one that applies it`;
    throw new ReplicationError("STORAGE_FAILED", message, { ...details, hint }, { cause });
  }

  /** Waits until the aborts up to the batch's end are committed or truncated, and follows them. */
  async #settleAborts({ entries, reportProgress }: Batch, error: unknown): Promise<void> {
    const { member } = this;
    const { aborts, clock } = this.#deps;
    const startMs = clock.monotonicMs();
    const upTo = (entries.at(-1) as Entry).index;
    const applied = member.evidence.applied.index;
    const isOpen = ({ marker }: LoggedAbort): boolean => !member.isCommitted(marker);
    for (; aborts.pending(upTo).some(isOpen); await member.pause(startMs))
      if (member.isSnapshotWaiting) throw this.#overruled(applied + 1);
    const due = aborts.pending(upTo);
    for (const abort of due) {
      invariant(member.isCommitted(abort.marker), "only a committed abort takes effect");
      aborts.settle(abort);
      if (isAbortable(error) && error.details.index === abort.index)
        this.#logException("A command failed and changed nothing", error);
      else if (abort.marker.index > applied) this.#reportIfAcknowledged(abort);
    }
    reportProgress?.();
    const executed = due.find(({ index }) => ABORT_RULES.mustUndo(index, this.#loaded, applied));
    if (executed === undefined) return;
    const text = "[replication] Undoing a command that threw on the leader, but not on this node";
    this.#deps.logger.log("warn", "command_undone", text, { index: executed.index });
    await this.#rebuild(reportProgress, executed.index).catch((cause) => this.#rethrow(cause));
  }

  #logException(summary: string, { message, details: { index, stack } }: ReplicationError): void {
    const text = `[replication] ${summary}: ${message}`;
    this.#deps.logger.log("error", "command_failed", text, { index, stack });
  }

  #reportIfAcknowledged({ index, marker }: LoggedAbort): void {
    const { log, logger, appliedBeforeStart } = this.#deps;
    if (index < log.firstIndex || log.termAt(index) === marker.term) return;
    const [command] = log.read(index, index, 1);
    if (!command || !this.member.evidence.mayHaveAcknowledged(command, appliedBeforeStart)) return;
    const text = `[replication] This node applied entry ${index} as leader and may have acknowledged it, but it threw on the other members, which aborted it`;
    logger.log("error", "acknowledged_command_aborted", text, {
      index,
      requestId: skipOf(command).request_id,
      hint: "send the command again; unless an operator gave it up, apply depends on something outside its code, so change NORNICDB_CLUSTER_RELEASE_ID whenever that changes",
    });
  }

  async #rebuild(reportProgress: Batch["reportProgress"], undone?: LogIndex): Promise<void> {
    this.#isRebuilding = true;
    try {
      for (let next = await this.inner.rebuildAfterException?.([], undone); next !== undefined;) {
        reportProgress?.();
        next = await this.inner.rebuildAfterException?.(this.#readApplied(next));
      }
    } finally {
      this.#isRebuilding = false;
    }
  }

  /** @returns no entries if the log lacks them, which makes the state machine fail */
  #readApplied(from: LogIndex, upTo = this.member.evidence.applied.index): readonly Entry[] {
    const { log, aborts, skips } = this.#deps;
    if (from < log.firstIndex) return [];
    try {
      const entries = log.read(from, upTo, REPLAY_BYTES_MAX);
      return aborts.filter(skips.filter(entries), "settled");
    } catch (error) {
      if (error instanceof LogError) return [];
      throw error;
    }
  }

  /** A snapshot is installed only between batches, so the waiting batch gives up the state. */
  #overruled(index: number): StateMachineError {
    const cause = `this node cannot repeat the leader's outcome of entry ${index}`;
    this.overruling.begin(cause, { isBehind: true });
    return new StateMachineError("STORAGE_DAMAGED", cause);
  }

  /** The state machine gives up its state if its own snapshot holds an aborted command. */
  #rethrow(error: unknown): never {
    if (error instanceof StateMachineError && error.code === "STORAGE_DAMAGED")
      this.overruling.begin(error.message, { isBehind: false });
    throw error;
  }
}
