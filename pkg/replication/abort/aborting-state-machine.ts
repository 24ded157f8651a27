import { type Awaitable, isPromiseLike, type Position } from "../../base/index.js";
import { ReplicationError } from "../errors.js";
import { ForwardingStateMachine } from "../ports/forwarding-state-machine.js";
import {
  type ApplyResult,
  type Entry,
  LogError,
  type StateMachine,
  StateMachineError,
} from "../ports/index.js";
import type { SkipList } from "../skip/skip-list.js";
import { isAbortable } from "./abort-entry.js";
import { AbortMember, type AbortMemberDeps } from "./abort-member.js";

const REPLAY_BYTES_MAX = 256 * 1024;

type Results = readonly ApplyResult[];

export interface AbortingDeps extends AbortMemberDeps {
  readonly skips: Pick<SkipList, "filter">;
}

interface Batch {
  readonly entries: readonly Entry[];
  readonly reportProgress: (() => void) | undefined;
  /** The results of the batch before it. */
  readonly previous: PromiseLike<Results> | undefined;
}

/**
 * SM-25: replaces aborted commands. If a command throws, it has the state rebuilt, awaits the
 * cluster's decision, and submits the batch and those behind it again.
 */
export class AbortingStateMachine extends ForwardingStateMachine {
  readonly member: AbortMember;
  readonly #deps: AbortingDeps;
  #newest: PromiseLike<Results> | undefined;
  /** The batches that wait for a decision, or for a batch that does. */
  #delayed = 0;
  #hasDelayed = false;
  #isRebuilding = false;
  /** The end of the last batch that has returned. */
  #returned: Position;

  constructor(inner: StateMachine, deps: AbortingDeps, applied: Position) {
    super(inner);
    this.#deps = deps;
    this.#returned = applied;
    this.member = new AbortMember(deps, applied);
  }

  /** Returns applied entries of the log as the state machine received them. */
  filter(entries: readonly Entry[]): readonly Entry[] {
    return this.#deps.aborts.filter(this.#deps.skips.filter(entries));
  }

  override applyBatch(entries: readonly Entry[], reportProgress?: () => void): Awaitable<Results> {
    const { aborts, log } = this.#deps;
    const last = entries.at(-1) as Entry;
    // A marker always ends its batch, so the entries before the last hold no abort.
    if (last.kind === "marker" || last.index < log.last.index) aborts.scan(last.index);
    const batch = { entries, reportProgress, previous: this.#newest };
    const mustWait = this.#delayed > 0 || (!aborts.isEmpty && this.#undecided(entries));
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
    this.member.onApplied(this.#returned);
    return this.#returned;
  }

  override close(): Awaitable<void> {
    this.member.stop();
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

  #undecided(entries: readonly Entry[]): Entry | undefined {
    return entries.find(({ index }) => this.member.abortOf(index) === "logged");
  }

  #submit(batch: Batch): Awaitable<Results> {
    try {
      const results = this.inner.applyBatch(
        this.#deps.aborts.filter(batch.entries),
        batch.reportProgress,
      );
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
    this.#returned = entries.at(-1) as Entry;
    this.member.onApplied(this.#returned);
    return results;
  }

  /** @param firstError - undefined if the batch has not been submitted */
  async #delay(batch: Batch, firstError?: unknown): Promise<Results> {
    const { entries, reportProgress, previous } = batch;
    this.#delayed += 1;
    this.#hasDelayed = true;
    try {
      await previous;
      for (let error = firstError; ; ) {
        if (error !== undefined) await this.#recover(batch, error);
        for (let open = this.#undecided(entries); open; open = this.#undecided(entries)) {
          const state = await this.member.awaitCommit(open.index);
          if (state === "superseded") throw superseded(open);
          if (state === "stopped") throw new ReplicationError("CLOSED", "the node has stopped");
        }
        try {
          const filtered = this.#deps.aborts.filter(entries);
          return this.#onApplied(batch, await this.inner.applyBatch(filtered, reportProgress));
        } catch (thrown) {
          error = thrown;
        }
      }
    } catch (error) {
      if (!(error instanceof StateMachineError)) this.member.stop();
      throw error;
    } finally {
      this.#delayed -= 1;
    }
  }

  /** Returns once the batch can be submitted again. */
  async #recover({ entries, reportProgress }: Batch, error: unknown): Promise<void> {
    if (!(error instanceof ReplicationError)) throw error;
    const { message, details } = error;
    const command = entries.find(({ index }) => index === details.index);
    if (command !== undefined) this.member.onThrown(command);
    if (!isAbortable(error)) throw error;
    // The batch was only pipelined behind the one that threw.
    if (command === undefined) return;
    const [state] = await Promise.all([
      this.member.decide(command, message),
      this.#rebuild(command, reportProgress),
    ]);
    if (state === "superseded") throw superseded(command);
    if (state !== "aborted") {
      const hint = `the command was not aborted, because a member may have applied it; ${details.hint}`;
      throw new ReplicationError(
        "STORAGE_FAILED",
        message,
        { ...details, hint },
        { cause: error.cause },
      );
    }
    reportProgress?.();
    const text = `[replication] A command failed and changed nothing: ${message}`;
    this.#deps.logger.log("error", "command_failed", text, {
      index: command.index,
      stack: details.stack,
    });
  }

  async #rebuild(command: Entry, reportProgress: Batch["reportProgress"]): Promise<void> {
    this.#isRebuilding = true;
    try {
      for (let next = await this.inner.rebuildAfterException?.(); next !== undefined; ) {
        reportProgress?.();
        next = await this.inner.rebuildAfterException?.(this.#read(next, command.index - 1));
      }
    } finally {
      this.#isRebuilding = false;
    }
  }

  /** @returns no entries if the log lacks them, which makes the state machine fail */
  #read(from: Entry["index"], to: number): readonly Entry[] {
    try {
      return this.filter(this.#deps.log.read(from, to as Entry["index"], REPLAY_BYTES_MAX));
    } catch (error) {
      if (error instanceof LogError) return [];
      throw error;
    }
  }
}

/** A snapshot is installed only between batches, so the waiting batch gives up the state. */
function superseded({ index }: Entry): StateMachineError {
  const message = `the command of entry ${index} threw, and the leader's log no longer holds the decision`;
  return new StateMachineError("STORAGE_DAMAGED", message);
}
