import type { Awaitable, Position } from "../../base/index.ts";
import { callMethod, forwardMethods } from "../../replication/ports/forwarding-state-machine.ts";
import {
  type ApplyResult,
  type Entry,
  type StateMachine,
  StateMachineError,
} from "../../replication/ports/index.ts";
import type { Cancel, Clock, Timers } from "../../runtime/index.ts";
import { APPLY_AHEAD_MAX } from "../../state-machine/state-machine-port.ts";
import type { Slices } from "../apply/slices.ts";
import type { CachedRequest } from "../apply/state-engine.ts";
import type { ConflictNotifications } from "../crdt/conflicts/notifications.ts";
import type { DecodedCommand } from "../graph/commands.ts";
import type { OperationResult } from "../graph/graph.ts";
import { hasBulkEntry } from "../sqlite/bulk-writes.ts";
import type { BackgroundReader, StorageWriter } from "./local-writer.ts";

/** Initial delay before the writer migrates back to the shared thread. */
const RETURN_DELAY_MS = 10_000;
/** The delay doubles with each migration, up to this limit. */
const RETURN_DELAY_MS_MAX = 640_000;
/** Time after which consecutive short batches yield to the event loop. */
const INLINE_MS_MAX = 10;

type Results = readonly ApplyResult[];

interface DetachableWriter extends StorageWriter {
  detach(): Promise<void>;
}

interface InlineWriter extends DetachableWriter {
  applyIfShort(entries: readonly Entry[]): Results | Slices<Results> | undefined;
}

/** Creates writers for either thread. Each call returns a new, unopened writer. */
export interface WriterFactory {
  local(): InlineWriter;
  worker(): DetachableWriter;
  /**
   * @param commit - commits the active writer's transaction, in whichever thread that writer runs
   */
  reader(commit: () => Awaitable<Position>): BackgroundReader;
  readonly timers: Timers;
  readonly clock: Pick<Clock, "monotonicMs">;
  /** Runs a callback after the thread's other queued work. */
  later(run: () => void): void;
}

type WriterCall<T> = (writer: StorageWriter) => Awaitable<T>;

/**
 * A writer that shares its thread with latency-sensitive work. Short batches of log entries are
 * applied at once, and larger ones incrementally, yielding to the event loop between steps. For
 * longer work the writer migrates to a worker thread, and migrates back after a delay. Other calls
 * queue in order behind an incremental batch or a migration. A failed migration fails the call that
 * required it.
 */
export class MigratingWriter implements StorageWriter {
  readonly machine: StateMachine;
  readonly #factory: WriterFactory;
  readonly #reader: BackgroundReader;
  #local: InlineWriter | undefined;
  #worker: DetachableWriter | undefined;
  #isShared = false;
  /** Resolves when the migration, incremental batch or yield in progress ends. Never rejects. */
  #busy: Promise<void> | undefined;
  /** Calls in flight. The writer does not migrate until they finish. */
  #callsInFlight = 0;
  #idle: PromiseWithResolvers<void> | undefined;
  /**
   * Number of long calls (repairs, restores, large batches) in flight. Migration back to the shared
   * thread does not start during one: it would wait for that call and block all others meanwhile.
   */
  #longCallsInFlight = 0;
  /** The worker has received a large entry during this delay. A migration would lose its caches. */
  #isLoading = false;
  /** Time spent on short batches since the writer last yielded. */
  #inlineMs = 0;
  #returnDelayMs = RETURN_DELAY_MS;
  #cancelReturn: Cancel | undefined;

  constructor(factory: WriterFactory) {
    this.#factory = factory;
    this.#local = factory.local();
    this.#reader = factory.reader(() => this.commit());
    this.machine = this.#toMachine();
  }

  open(): Awaitable<void> {
    return this.#local?.open();
  }

  /** From now on, large batches are applied incrementally or in a worker thread. */
  share(): void {
    this.#isShared = true;
  }

  commit(): Awaitable<Position> {
    return this.#run((writer) => writer.commit());
  }

  write(command: DecodedCommand): Awaitable<OperationResult> {
    return this.#run((writer) => writer.write(command));
  }

  conflictNews(after: number): Awaitable<ConflictNotifications> {
    return this.#run((writer) => writer.conflictNews(after));
  }

  findRequest(requestId: string): Awaitable<CachedRequest | undefined> {
    return this.#run((writer) => writer.findRequest(requestId));
  }

  usersChecksum(): Awaitable<string | undefined> {
    return this.#run((writer) => writer.usersChecksum());
  }

  setPosition(position: Position): Awaitable<void> {
    return this.#run((writer) => writer.setPosition(position));
  }

  async close(): Promise<void> {
    this.#isShared = false;
    await this.#reader.snapshots.close(() => this.#run((writer) => writer.close()));
    this.#cancelReturn?.();
  }

  #toMachine(): StateMachine {
    const reader = this.#reader;
    const runLong = <T>(call: (machine: StateMachine) => Awaitable<T>) =>
      this.#runLong((writer) => call(writer.machine));
    const overrides = {
      applyAheadMax: APPLY_AHEAD_MAX,
      content: {
        ...reader.content,
        repair: (records, proof) =>
          runLong(({ content }) => content?.repair(records, proof) as Awaitable<Position>),
        mend: (found) => runLong(async ({ content }) => (await content?.mend?.(found)) ?? []),
      },
      applyBatch: (entries) =>
        this.#applySoon(entries).then((results) => reader.snapshots.pace(results)),
      snapshot: () => reader.snapshot(),
      restore: (chunks) =>
        reader.snapshots.restore(() => runLong((machine) => machine.restore(chunks))),
      reclaimSpace: () => runLong((machine) => machine.reclaimSpace?.()),
    } satisfies Partial<StateMachine>;
    return forwardMethods(overrides, (method, args) =>
      this.#run(({ machine }) => callMethod(machine, method, args)),
    );
  }

  /**
   * Applies a batch after the thread's pending network sends and log writes, because peers are
   * waiting for those.
   */
  async #applySoon(entries: readonly Entry[]): Promise<Results> {
    if (this.#isShared) await new Promise<void>((resolve) => this.#factory.later(resolve));
    // Wait for the migration or batch in progress here, not in an async helper function: its extra
    // microtask would delay some calls and could reorder batches.
    while (this.#busy !== undefined) await this.#busy;
    const call: WriterCall<Results> = ({ machine }) => machine.applyBatch(entries);
    this.#isLoading ||= this.#local === undefined && hasBulkEntry(entries);
    if (!this.#isShared || this.#local === undefined) return this.#invoke(call);
    const startMs = this.#factory.clock.monotonicMs();
    const applied = this.#local.applyIfShort(entries);
    if (applied === undefined) return this.#runLong(call);
    if ("next" in applied) return await this.#exclusively(() => this.#slice(applied));
    this.#inlineMs += this.#factory.clock.monotonicMs() - startMs;
    if (this.#inlineMs >= INLINE_MS_MAX) this.#yield();
    return applied;
  }

  /**
   * The result of one batch triggers the next without a turn of the event loop, so a backlog would
   * otherwise delay heartbeats until all of it was applied.
   */
  #yield(): void {
    this.#inlineMs = 0;
    this.#busy = this.#nextTurn().then(() => {
      this.#busy = undefined;
    });
  }

  #nextTurn(): Promise<void> {
    return new Promise((resolve) => void this.#factory.timers.soon(resolve));
  }

  async #slice(slices: Slices<Results>): Promise<Results> {
    for (;;) {
      await this.#nextTurn();
      const next = slices.next();
      if (next.done) return next.value;
    }
  }

  #run<T>(call: WriterCall<T>): Awaitable<T> {
    return this.#busy === undefined ? this.#invoke(call) : this.#busy.then(() => this.#run(call));
  }

  async #runLong<T>(call: WriterCall<T>): Promise<T> {
    while (this.#busy !== undefined) await this.#busy;
    if (this.#isShared && this.#local !== undefined)
      await this.#exclusively(() => this.#migrateToWorker());
    this.#longCallsInFlight += 1;
    try {
      return await this.#invoke(call);
    } finally {
      this.#longCallsInFlight -= 1;
    }
  }

  #invoke<T>(call: WriterCall<T>): Awaitable<T> {
    const writer = this.#local ?? this.#worker;
    if (writer === undefined) {
      throw new StateMachineError(
        "STORAGE_FAILED",
        "the writer could not migrate to another thread",
      );
    }
    const result = call(writer);
    return result instanceof Promise ? this.#whileRunning(result) : result;
  }

  async #whileRunning<T>(result: Promise<T>): Promise<T> {
    this.#callsInFlight += 1;
    try {
      return await result;
    } finally {
      this.#callsInFlight -= 1;
      if (this.#callsInFlight === 0) this.#idle?.resolve();
    }
  }

  /** Blocks all other calls. The result settles before they resume. */
  #exclusively<T>(task: () => Promise<T>): Promise<T> {
    const done = this.#whenIdle().then(task);
    const end = () => {
      this.#busy = undefined;
    };
    this.#busy = done.catch(() => {}).then(end);
    return done;
  }

  async #whenIdle(): Promise<void> {
    if (this.#callsInFlight === 0) return;
    this.#idle = Promise.withResolvers<void>();
    await this.#idle.promise;
    this.#idle = undefined;
  }

  async #migrateToWorker(): Promise<void> {
    await this.#local?.detach();
    this.#local = undefined;
    const worker = this.#factory.worker();
    await worker.open();
    this.#worker = worker;
    this.#returnLater();
    this.#returnDelayMs = Math.min(2 * this.#returnDelayMs, RETURN_DELAY_MS_MAX);
  }

  #returnLater(): void {
    this.#isLoading = false;
    this.#cancelReturn = this.#factory.timers.after(this.#returnDelayMs, () => {
      const canMigrate =
        !this.#isLoading && this.#longCallsInFlight === 0 && this.#busy === undefined;
      if (canMigrate) this.#exclusively(() => this.#migrateBack()).catch(() => this.#returnLater());
      else this.#returnLater();
    });
  }

  async #migrateBack(): Promise<void> {
    await this.#worker?.detach();
    this.#worker = undefined;
    const local = this.#factory.local();
    await local.open();
    this.#local = local;
  }
}
