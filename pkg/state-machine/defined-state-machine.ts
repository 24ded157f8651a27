import { type Awaitable, type LogIndex, type Position, toLogIndex } from "../base/index.ts";
import { ABORT_LEVEL, toAbortable } from "../replication/abort/abort-entry.ts";
import { problemIf } from "../replication/catalogue.ts";
import { ReplicationError } from "../replication/errors.ts";
import { warnOnce } from "../replication/options/checker.ts";
import type { OutcomeLog } from "../replication/outcomes/outcome-log.ts";
import type {
  ApplyResult,
  Digest,
  Entry,
  SnapshotReader,
  StateMachine,
} from "../replication/ports/index.ts";
import {
  type ReplayRange,
  type ReplayResult,
  StateMachineError,
} from "../replication/ports/state-machine.ts";
import type { HealthProblem } from "../replication/problem.ts";
import type { Cancel, RuntimeDeps } from "../runtime/index.ts";
import type { AnyDefinition } from "./application-state.ts";
import { ApplyBarrier } from "./capture/apply-barrier.ts";
import { hasMoreValues } from "./capture/inspect.ts";
import { runAtOnce, runInSteps } from "./capture/steps.ts";
import { CheckReplay } from "./check-replay.ts";
import { CommandFeed } from "./command-feed.ts";
import { decodeLoggedCommand } from "./decode-entry.ts";
import { EXPECTED_ERRORS_HINT, Quarantine } from "./exceptions/quarantine.ts";
import { Rebuild, sharedObjectError } from "./exceptions/rebuild.ts";
import { Trials } from "./exceptions/trials.ts";
import { InitialFields } from "./initial-fields.ts";
import { hashIfPossible, InitialState } from "./initial-state.ts";
import { MACHINE_LIMITS } from "./limits.ts";
import { type MachineImage, MachineState } from "./machine-state.ts";
import { decodeImage, encodeImage, toStream, totalBytes } from "./snapshot-codec.ts";
import {
  isSnapshotDue,
  isSnapshotTurn,
  type MemberRank,
  type SnapshotSettings,
  turnIntervalMs,
} from "./snapshot-schedule.ts";
import type { SnapshotStore } from "./snapshot-store.ts";
import { AsyncCommandError, CommandException, isExhaustion } from "./user-error.ts";
import type { VersionedFormat } from "./versions.ts";

export interface DefinedStateMachineDeps extends RuntimeDeps {
  readonly store: SnapshotStore;
  /** Omit it where no client gets the results, as in a restore. */
  readonly outcomes?: OutcomeLog | undefined;
  readonly settings: SnapshotSettings;
  readonly clusterId: string;
  readonly nodeId: string;
  readonly memberRank?: (() => Promise<MemberRank>) | undefined;
  readonly onClosed?: (() => void) | undefined;
}

/** A batch that is applied up to a command that threw. It resumes when it is submitted again. */
interface InterruptedBatch {
  readonly first: LogIndex | undefined;
  readonly results: readonly ApplyResult[];
  readonly command: Entry;
  readonly error: ReplicationError;
}

/** How long health reports an aborted command. */
const ABORT_REPORTED_MS = 5 * 60_000;

/**
 * The `StateMachine` built from a `defineStateMachine` definition. It keeps the state in memory and
 * persists it in snapshots.
 */
export class DefinedStateMachine<State extends object> implements StateMachine {
  /**
   * Maximum number of batches in flight to this state machine. It applies them synchronously, so
   * queueing several hides the message latency between the replication thread and the application's
   * thread.
   */
  readonly applyAheadMax = 4;
  readonly feed: CommandFeed;
  readonly quarantine: Quarantine;
  readonly #barrier = new ApplyBarrier();
  readonly definition: AnyDefinition<State>;
  readonly #deps: DefinedStateMachineDeps;
  #state: MachineState<State>;
  /** Position of the newest snapshot on disk. */
  #saved: Position;
  /** The durable position: the log may be truncated up to this entry. */
  #durable: Position;
  #stateBytes: number;
  /**
   * The log index and time of the last attempt to save a snapshot, and the bytes of commands
   * applied since then.
   */
  #backlog: {
    readonly index: number;
    readonly sinceMs: number;
    commandBytes: number;
    dueSinceMs?: number;
  };
  /**
   * True if commands were applied since the state was last verified by a round trip through
   * `snapshot` and `restore`.
   */
  #isUnchecked = false;
  #snapshotDefect: string | undefined;
  /** The states before migrations that are not on disk yet, by the version that replaced them. */
  readonly #unmigrated = new Map<number, MachineImage>();
  /**
   * The tail of the queue that serializes snapshot saves, restores and `close`. This promise never
   * rejects.
   */
  #queue: Promise<unknown> = Promise.resolve();
  /**
   * Progress callback of the last batch. It is called while a snapshot is taken, so that batches
   * waiting for the snapshot do not count as stalled.
   */
  #reportProgress = () => {};
  readonly #initial: InitialState<State>;
  readonly #fields: InitialFields<State>;
  readonly #trials: Trials<State>;
  #interrupted: InterruptedBatch | undefined;
  /** Set while `#state` holds the partial change of a command, which nothing may read. */
  #rebuild: Rebuild<State> | undefined;
  /** The aborted command that `#rebuild` undoes, if it did not throw on this node. */
  #undone: LogIndex | undefined;
  /** When an exception that no trial had predicted last caused a rebuild. */
  #rebuiltAtMs = -Infinity;
  #digestCostMs = 0;
  #replay: CheckReplay<State> | undefined;
  /** The index of the snapshot from which this process has executed the log. */
  #loadedIndex: number;
  #timer: Cancel | undefined;
  #failure: Error | undefined;
  #closing: Promise<void> | undefined;

  private constructor(
    definition: AnyDefinition<State>,
    deps: DefinedStateMachineDeps,
    image: MachineImage | undefined,
  ) {
    this.definition = definition;
    this.#deps = deps;
    this.#initial = new InitialState(definition);
    this.#state = new MachineState(definition, image ?? this.#initial);
    this.#trials = new Trials(definition, deps.clock);
    this.quarantine = new Quarantine(deps.clock);
    this.#fields = new InitialFields(definition, deps.logger);
    if (image !== undefined) this.#fields.onLoaded(this.#state);
    this.#saved = this.#state.position;
    this.#durable = this.#saved;
    this.#loadedIndex = this.#saved.index;
    this.feed = new CommandFeed(this.#saved, this.#state.lastCommand.index);
    this.#stateBytes = image?.stateBytes ?? 0;
    this.#backlog = this.#emptyBacklog();
    this.#scheduleCheck();
  }

  /** Loads the newest valid snapshot; the replicator replays the log from there. */
  static async open<State extends object>(
    definition: AnyDefinition<State>,
    deps: DefinedStateMachineDeps,
  ): Promise<DefinedStateMachine<State>> {
    return new DefinedStateMachine(definition, deps, await deps.store.load());
  }

  /** @throws ReplicationError after `apply` has thrown: the state may be half changed */
  get state(): State {
    return this.#validState().application.read();
  }

  /** Defined while `state` cannot be read, because it is being rebuilt. It never rejects. */
  get rebuilding(): Promise<void> | undefined {
    return this.#rebuild?.ended.promise;
  }

  /** The mistakes in the definition that do not stop the node. */
  problems(): readonly HealthProblem[] {
    const { timestampMs = -Infinity, index } = this.#state.lastAborted ?? {};
    const isRecent = this.#deps.clock.wallMs() - timestampMs < ABORT_REPORTED_MS;
    const aborted =
      isRecent &&
      `the command of entry ${index} threw and changed nothing; the leader's log event command_failed has the exception`;
    return [
      ...problemIf("snapshot_incomplete", this.#snapshotDefect),
      ...problemIf("state_field_missing", this.#fields.defect),
      ...problemIf("command_failed", aborted),
    ];
  }

  /** @throws ReplicationError `INVALID` while a command could compute with a missing field */
  checkFields(): void {
    if (this.#fields.defect === undefined) return;
    // A command that was already logged may have assigned the field.
    this.#fields.review(this.#state);
    const { defect } = this.#fields;
    if (defect) throw new ReplicationError("INVALID", `the command was not sent: ${defect}`);
  }

  applyBatch(
    entries: readonly Entry[],
    reportProgress = () => {},
  ): Awaitable<readonly ApplyResult[]> {
    this.#reportProgress = reportProgress;
    return this.#barrier.run(() => this.#applyBatch(entries, reportProgress));
  }

  #applyBatch(batch: readonly Entry[], reportProgress: () => void): readonly ApplyResult[] {
    const resumed = this.#interrupted;
    if (resumed !== undefined && resumed.first !== batch[0]?.index) throw resumed.error;
    const state = this.#validState();
    const entries = resumed ? batch.filter(({ index }) => index > state.position.index) : batch;
    const results: ApplyResult[] = [];
    let predicted: CommandException | undefined;
    try {
      for (const entry of entries) {
        const isTried = this.#trials.budget > 0;
        predicted = isTried ? this.#trials.run(state, entry) : undefined;
        if (predicted !== undefined) throw predicted;
        const unmigrated = state.isMigratedBy(entry) ? this.#captureUnmigrated() : undefined;
        const result = state.apply(entry, reportProgress);
        const aborted = state.lastAborted?.index === entry.index ? state.lastAborted : undefined;
        if (isTried && this.#trials.isConfirming(entry) && !aborted) this.#endTrials(entry);
        if (aborted && resumed?.command.index !== entry.index)
          this.quarantine.onSkipped(aborted.reason, aborted.timestampMs);
        if (unmigrated !== undefined) {
          this.#unmigrated.set(state.format.version, unmigrated);
          void this.#inBackground(() => this.#saveUnmigrated());
        }
        if (entry.kind === "level") this.#fields.review(state);
        if (result === undefined) continue;
        this.#deps.outcomes?.record(entry, result);
        results.push(result);
        this.#backlog.commandBytes += entry.payload.length;
        this.#isUnchecked = true;
        reportProgress();
      }
      this.#deps.outcomes?.write();
    } catch (error) {
      // A peer's snapshot can still replace a state that holds an aborted command.
      if (error instanceof StateMachineError) throw error;
      const count = entries.findIndex(({ index }) => index > state.position.index);
      const command = entries[count] as Entry;
      if (!(error instanceof CommandException && this.#mayAbort(command))) {
        this.#failure = error as Error;
        throw error;
      }
      const isReal = error !== predicted;
      if (isReal) this.#beginRebuild(error.cause);
      const fields = isReal ? this.quarantine.onException(state.callOf(command)?.[0]) : undefined;
      const kind = isExhaustion(error.cause) ? "exhausted" : "repeatable";
      const done = [...(resumed?.results ?? []), ...results];
      this.#interrupted = {
        first: batch[0]?.index,
        results: done,
        command,
        error: toAbortable(error, isReal ? kind : "predicted", fields),
      };
      this.#deps.outcomes?.write();
      this.feed.publish(entries.slice(0, count), results);
      throw this.#interrupted.error;
    }
    this.#interrupted = undefined;
    this.feed.publish(entries, results);
    const mistake = state.application.findings?.returnedState;
    if (mistake !== undefined) warnOnce(this.#deps.logger, "state_returned", mistake);
    return resumed ? [...resumed.results, ...results] : results;
  }

  /** Only its request id shows later whether a replica has applied a command. */
  #mayAbort(command: Entry): boolean {
    if (this.definition.onException === "stop" || this.#state.format.level < ABORT_LEVEL)
      return false;
    return Boolean(decodeLoggedCommand(command)?.requestId);
  }

  #endTrials({ index }: Entry): void {
    this.#trials.onContradicted();
    const text =
      "A command threw on a copy of the state, but not on the state itself, so recent calls may have failed wrongly. Each exception now rebuilds the state";
    this.#deps.logger.log("error", "trial_contradicted", text, {
      index,
      hint: EXPECTED_ERRORS_HINT,
    });
  }

  #beginRebuild(thrown?: unknown): void {
    const { position, application } = this.#state;
    // Hashing a large state twice would lengthen the pause by a third.
    const isChecked = application.findings !== undefined || !this.#isLarge();
    const discarded = isChecked && !(thrown instanceof AsyncCommandError) ? application : undefined;
    const next = toLogIndex(position.index + 1);
    this.#rebuild = new Rebuild(this.definition, this.#initial, this.#deps, next, discarded);
  }

  /** Call through the queue, so that no snapshot with the command's effect is being saved. */
  async #beginUndo(index: LogIndex): Promise<void> {
    if (this.#saved.index >= index) throw cannotUndo(index);
    this.#undone = index;
    this.#trials.onReplaced();
    this.#beginRebuild();
  }

  async rebuildAfterException(
    entries: readonly Entry[] = [],
    undone?: LogIndex,
  ): Promise<LogIndex | undefined> {
    if (undone !== undefined) await this.#enqueue(() => this.#beginUndo(undone));
    const rebuild = this.#rebuild;
    if (rebuild === undefined) return undefined;
    try {
      const next = await rebuild.advance(entries, this.#reportProgress);
      if (typeof next === "number") return next;
      this.#state = next;
    } catch (error) {
      // A failed undo leaves no partial change, so a peer's snapshot can replace the state.
      const failure = this.#undone === undefined ? (error as Error) : cannotUndo(this.#undone);
      if (failure === error) this.#failure = failure;
      this.#endRebuild();
      throw failure;
    }
    if (this.#undone !== undefined) this.feed.reset(this.#state.position);
    else if (this.#interrupted !== undefined) this.#onRebuilt(this.#interrupted, rebuild.bytes);
    this.#endRebuild();
    return undefined;
  }

  #onRebuilt({ error, command }: InterruptedBatch, bytes: number): void {
    const { clock, logger } = this.#deps;
    this.quarantine.onRebuilt(this.#trials.onRebuilt(this.#state, command, error.cause, bytes));
    if (this.#trials.isConfirming(command)) return;
    const text = `Exceptions have repeatedly paused this node to rebuild its state: ${EXPECTED_ERRORS_HINT}`;
    if (clock.monotonicMs() - this.#rebuiltAtMs < ABORT_REPORTED_MS)
      warnOnce(logger, "rebuilds_repeated", text);
    this.#rebuiltAtMs = clock.monotonicMs();
  }

  #endRebuild(): void {
    this.#rebuild?.ended.resolve();
    this.#rebuild = undefined;
    this.#undone = undefined;
  }

  async replayDigest(range: ReplayRange, entries?: readonly Entry[]): Promise<ReplayResult> {
    if (entries === undefined) {
      const { definition } = this;
      const deps = { definition, initial: this.#initial, store: this.#deps.store };
      this.#replay = undefined;
      // The queue keeps a save from removing the snapshot while it is read.
      this.#replay = await this.#enqueue(() =>
        CheckReplay.begin({ ...deps, loadedIndex: this.#loadedIndex }, range),
      );
    }
    const replay = this.#replay;
    if (replay?.upTo !== range.upTo) return undefined;
    this.#replay = undefined;
    if (entries?.length === 0) return undefined;
    const result = this.#withoutChange(() => replay.advance(entries ?? [], this.#reportProgress));
    if (typeof result === "number") this.#replay = replay;
    return result;
  }

  /** SM-30: stops the node if the replay applies commands to an object that the state shares. */
  #withoutChange<T>(replay: () => T): T {
    const { application } = this.#state;
    if (application.findings === undefined && this.#isLarge()) return replay();
    const hash = (): number => {
      application.invalidateHash();
      return hashIfPossible(application);
    };
    const before = hash();
    const result = replay();
    if (Object.is(before, hash())) return result;
    this.#failure = sharedObjectError("for verification");
    throw this.#failure;
  }

  lastTimestampMs(): number {
    return this.#state.lastCommand.timestampMs;
  }

  format(): VersionedFormat {
    return this.#state.format;
  }

  getWALPosition(): Position {
    return this.#state.position;
  }

  durablePosition(): Position {
    return this.#durable;
  }

  flush(): Promise<Position> {
    return this.#enqueue(async () => {
      if (this.#state.position.index !== this.#saved.index) await this.#save();
      this.#durable = this.#saved;
      return this.#durable;
    });
  }

  digest(): Awaitable<Digest> {
    if (this.rebuilding) return this.rebuilding.then(() => this.digest());
    const state = this.#validState();
    if (this.#isLarge()) return this.#barrier.run(() => this.#digestInSteps());
    // The application may have changed an object that it kept from an earlier read.
    this.invalidateDigest();
    if (this.#isUnchecked) {
      try {
        this.#onSerialized(runAtOnce(state.serializeApplication()).length);
      } catch (error) {
        // The state's hash can still be compared between replicas.
        this.#reportDefect(error as Partial<ReplicationError>);
      }
    }
    return runAtOnce(state.digest());
  }

  /** SM-36: the event loop runs between the steps, and commands wait at the barrier. */
  async #digestInSteps(): Promise<Digest> {
    const { clock } = this.#deps;
    if (this.rebuilding) await this.rebuilding;
    let busyMs = -clock.monotonicMs();
    let isComputed = false;
    const digest = await runInSteps(this.#validState().digest(), async () => {
      isComputed = true;
      busyMs += clock.monotonicMs();
      await this.#pause();
      busyMs -= clock.monotonicMs();
    });
    // A cached hash says nothing about the cost of the next one.
    if (isComputed) this.#digestCostMs = busyMs + clock.monotonicMs();
    return { ...digest, costMs: this.#digestCostMs };
  }

  #pause(): Promise<void> {
    this.#reportProgress();
    return new Promise((resolve) => this.#deps.timers.soon(resolve));
  }

  invalidateDigest(): void {
    this.#state.application.invalidateHash();
  }

  async snapshot(): Promise<SnapshotReader> {
    const image = await this.#capture();
    const parts = await this.#encode(image);
    return {
      position: image.position,
      sizeBytes: totalBytes(parts),
      chunks: () => toStream(parts),
      close: async () => {},
    };
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<Position> {
    const image = await decodeImage(chunks);
    return this.#enqueue(async () => {
      this.#validState();
      const state = new MachineState(this.definition, image);
      // Retain only the snapshot being restored: older ones may hold a diverged state or the
      // effects of discarded log entries.
      await this.#deps.store.save(image.position.index, await this.#encode(image), 1);
      this.#deps.outcomes?.clear(image.position.index);
      this.#state = state;
      this.#interrupted = undefined;
      this.#trials.onReplaced();
      this.#fields.onLoaded(state);
      this.feed.reset(image.position);
      this.#saved = image.position;
      this.#durable = image.position;
      this.#loadedIndex = image.position.index;
      this.#stateBytes = image.stateBytes;
      this.#backlog = this.#emptyBacklog();
      return image.position;
    });
  }

  close(): Promise<void> {
    this.#timer?.();
    this.feed.close();
    this.#closing ??= this.#enqueue(async () => {
      this.#deps.outcomes?.close();
      this.#deps.onClosed?.();
    });
    this.#endRebuild();
    return this.#closing;
  }

  #validState(): MachineState<State> {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#rebuild !== undefined)
      throw new ReplicationError("LAGGING", "the state is being rebuilt");
    if (this.#closing === undefined) return this.#state;
    throw new ReplicationError("CLOSED", "the state machine is closed");
  }

  #emptyBacklog() {
    const { index } = this.#state.position;
    return { index, sinceMs: this.#deps.clock.monotonicMs(), commandBytes: 0 };
  }

  #scheduleCheck(): void {
    if (this.#closing !== undefined || this.#failure !== undefined) return;
    this.#timer = this.#deps.timers.after(MACHINE_LIMITS.snapshotCheckMs, () => {
      void this.#inBackground(() => this.#saveIfDue()).then(() => this.#scheduleCheck());
    });
  }

  async #saveIfDue(): Promise<void> {
    if (await this.#shouldSave()) await this.#save();
  }

  async #inBackground(save: () => Promise<void>): Promise<void> {
    const { logger } = this.#deps;
    try {
      await this.#enqueue(save);
    } catch (error) {
      // No warning is needed: a failure of the application's `snapshot` or `restore` is already
      // logged, and a closed state machine needs no snapshot.
      if (error instanceof ReplicationError) return;
      const text = "[snapshot] A snapshot could not be saved; the log is kept until one is";
      logger.log("warn", "snapshot_failed", text, { reason: String(error) });
    }
  }

  #isLarge(): boolean {
    const { smallStateBytes, smallStateValues } = MACHINE_LIMITS;
    if (this.#stateBytes > smallStateBytes) return true;
    return hasMoreValues(this.#state.application.value, smallStateValues);
  }

  async #shouldSave(): Promise<boolean> {
    const { clock, settings, memberRank } = this.#deps;
    const { index, sinceMs, commandBytes } = this.#backlog;
    const stateBytes = this.#stateBytes + this.#state.archiveBytes;
    const entries = this.#state.position.index - index;
    const backlog = { entries, commandBytes, elapsedMs: clock.monotonicMs() - sinceMs, stateBytes };
    const isDue = (nextTurnMs: number) => isSnapshotDue(backlog, settings, nextTurnMs);
    // The checks below walk the state and query the members, so rule out the common case first.
    if (!isDue(Number.POSITIVE_INFINITY)) return false;
    if (memberRank === undefined || !this.#isLarge()) return isDue(0);
    const member = await memberRank();
    if (!isDue(turnIntervalMs(member, stateBytes))) return false;
    if (isDue(0)) this.#backlog.dueSinceMs ??= clock.monotonicMs();
    const waitedMs = clock.monotonicMs() - (this.#backlog.dueSinceMs ?? clock.monotonicMs());
    return isSnapshotTurn(member, { wallMs: clock.wallMs(), waitedMs, stateBytes });
  }

  async #save(): Promise<void> {
    const { store, settings, clock, logger } = this.#deps;
    const startMs = clock.monotonicMs();
    this.#backlog = this.#emptyBacklog();
    const image = await this.#capture();
    const { index } = image.position;
    const parts = await this.#encode(image);
    // SM-16: until this snapshot exists, a replay of the log captures those states again.
    await this.#saveUnmigrated();
    await store.save(index, parts, settings.snapshotsRetained);
    // Retain the log back to the previous snapshot, in case the new one becomes corrupt.
    const hasFallback = settings.snapshotsRetained > 1 && this.#saved.index > 0;
    this.#durable = hasFallback ? this.#saved : image.position;
    this.#saved = image.position;
    this.#deps.outcomes?.compact(this.#durable.index);
    logger.log("info", "snapshot_saved", "[snapshot] Saved a snapshot", {
      index,
      sizeBytes: totalBytes(parts),
      durationMs: Math.round(clock.monotonicMs() - startMs),
    });
  }

  /** A state that cannot be saved does not prevent the migration, which may be what repairs it. */
  #captureUnmigrated(): MachineImage | undefined {
    try {
      return runAtOnce(this.#state.toImage(this.#fields.removedFrom(this.#state)));
    } catch (error) {
      const text = "[snapshot] The state before the migration cannot be kept";
      this.#deps.logger.log("error", "snapshot_incomplete", text, { reason: String(error) });
      return undefined;
    } finally {
      this.#reportProgress();
    }
  }

  async #saveUnmigrated(): Promise<void> {
    const { store, logger } = this.#deps;
    for (const [version, image] of this.#unmigrated) {
      const file = await store.keep(version, await this.#encode(image));
      this.#unmigrated.delete(version);
      const text = `[snapshot] Kept the state before the migration to version ${version}`;
      logger.log("info", "snapshot_kept", text, { index: image.position.index, file });
    }
  }

  /**
   * Serializes the state at one log position. For a large state this takes several turns of the
   * event loop, during which reads are served and commands wait.
   */
  #capture(): Awaitable<MachineImage> {
    const pause = (): Promise<void> => this.#pause();
    return this.#barrier.run(async () => {
      if (this.rebuilding) await this.rebuilding;
      const state = this.#validState();
      this.#fields.review(state);
      // VF-25: the next comparison vouches for this snapshot, so it must not use an older hash.
      this.invalidateDigest();
      const steps = state.toImage(this.#fields.removedFrom(state));
      try {
        const image = this.#isLarge() ? await runInSteps(steps, pause) : runAtOnce(steps);
        this.#onSerialized(image.stateBytes);
        return image;
      } catch (error) {
        this.#reportDefect(error as Partial<ReplicationError>);
        throw error;
      }
    });
  }

  #onSerialized(stateBytes: number): void {
    this.#isUnchecked = false;
    this.#stateBytes = stateBytes;
    this.#snapshotDefect = undefined;
  }

  #reportDefect({ message, details }: Partial<ReplicationError>): void {
    this.#isUnchecked = false;
    if (message === this.#snapshotDefect) return;
    this.#snapshotDefect = message;
    const text = `[snapshot] No snapshot is saved and the log grows: ${message}`;
    this.#deps.logger.log("error", "snapshot_incomplete", text, {
      index: this.#state.position.index,
      stack: details?.stack,
      hint: "snapshot() and restore() must preserve the whole state, with its order and shared objects, or digest() must exclude the rest; fix them and restart",
    });
  }

  #encode(image: MachineImage): Promise<readonly Uint8Array[]> {
    const { clusterId, nodeId, clock } = this.#deps;
    return encodeImage(image, { clusterId, nodeId, createdAt: clock.wallMs() });
  }

  #enqueue<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(task);
    this.#queue = result.catch(() => {});
    return result;
  }
}

function cannotUndo(index: LogIndex): StateMachineError {
  const message = `this node cannot undo entry ${index}, which threw on the leader and was aborted`;
  return new StateMachineError("STORAGE_DAMAGED", message);
}
