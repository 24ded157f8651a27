import { MessageChannel, type MessagePort, type Worker } from "node:worker_threads";
import { hasField } from "../../base/has-field.ts";
import {
  type Awaitable,
  closeAllInOrder,
  type LogIndex,
  NO_POSITION,
  type Position,
} from "../../base/index.ts";
import type { Arguments, Method } from "../../base/methods.ts";
import type { User } from "../../base/user-roles.ts";
import { ReplicationError } from "../../replication/errors.ts";
import {
  callMethod,
  forwardMethods,
  type StateMachineMethods,
} from "../../replication/ports/forwarding-state-machine.ts";
import {
  type ComparableContent,
  type Digest,
  type StateMachine,
  StateMachineError,
} from "../../replication/ports/index.ts";
import type { Cancel, FileLock, Logger } from "../../runtime/index.ts";
import {
  MERGE_THREAD_LIMITS,
  THREAD_LIMITS,
  WIDE_THREAD_LIMITS,
} from "../../runtime/node/thread-limits.ts";
import { startThread, threadProgram } from "../../runtime/node/threads.ts";
import {
  APPLY_AHEAD_MAX,
  connectStateMachine,
  type WriterPortSource,
} from "../../state-machine/state-machine-port.ts";
import { connectCalls, type Remote, serveCalls } from "../../threads/thread-calls.ts";
import type { CachedRequest } from "../apply/state-engine.ts";
import type { DecodedCommand } from "../graph/commands.ts";
import type {
  Change,
  EdgeQuery,
  GraphEdge,
  GraphNode,
  NodeQuery,
  OperationResult,
  Page,
} from "../graph/graph.ts";
import { checkApplied, checkPosition, toLaggingError } from "../graph/queries.ts";
import { type Connection, openConnection } from "../sqlite/connection.ts";
import { SqliteReader } from "../sqlite/graph/sqlite-reader.ts";
import { PointReads } from "../sqlite/point-reads.ts";
import type { SqliteStorage, SqliteStorageOptions } from "../sqlite/sqlite-storage.ts";
import type { OwnerCalls } from "./local-writer.ts";
import type { ReaderCalls } from "./reader-worker.ts";
import type { WriterCalls } from "./serve-writer.ts";
import { threadModel } from "./thread-models.ts";
import type {
  ReaderWorkerData,
  StoreSettings,
  WorkerLogLine,
  WriterWorkerData,
} from "./worker-messages.ts";

/** Startup timeout: time for the threads to open the file. Progress of a conversion restarts it. */
const START_MS_MAX = 600_000;

/**
 * Checks that the worker scripts exist. Call before any file is created.
 * @throws Error if a script is missing
 */
export function checkStorageThreads(): void {
  for (const name of ["writer-worker", "reader-worker"]) threadProgram(name, import.meta.url);
}

export interface WorkerStorageOptions
  extends Pick<SqliteStorageOptions, "writerProgram" | "timers" | "onFailure"> {
  readonly settings: StoreSettings;
  /** Held by this thread, because a terminated worker could not release it. */
  readonly lock: FileLock;
  readonly logger: Logger;
}

export interface WorkerStorage extends StateMachineMethods {}

/**
 * SQLite storage with three worker threads: the writer, a maintenance thread for snapshots and
 * checkpoints, and a lazily started one for scans. Point reads run in the calling thread on a
 * read-only connection.
 */
// biome-ignore lint/suspicious/noUnsafeDeclarationMerging: forwardMethods defines the methods
export class WorkerStorage extends PointReads implements SqliteStorage, WriterPortSource {
  static {
    forwardMethods(WorkerStorage.prototype, async (method, args, self) =>
      callMethod(self.live(), method, args),
    );
  }

  readonly path: string;
  readonly applyAheadMax = APPLY_AHEAD_MAX;
  readonly #options: WorkerStorageOptions;
  readonly #workers: Worker[];
  readonly #control: Remote<WriterCalls>;
  readonly #maintenance: Remote<ReaderCalls>;
  readonly #ownerPort: MessagePort;
  readonly #machine: StateMachine;
  #scans: Remote<ReaderCalls> | undefined;
  #readConnection: Connection | undefined;
  #reader: SqliteReader | undefined;
  #committed: Position = NO_POSITION;
  readonly #releaseCallbacks = new Set<() => Awaitable<void>>();
  /** Forces a commit before the next read, because offline writes do not advance the index. */
  #dirty = false;
  /** A requested commit that has not started yet. Concurrent reads share it. */
  #nextCommit: Promise<Position> | undefined;
  #lastCommit: Promise<unknown> = Promise.resolve();
  /** Blocks reads while a restore replaces the file. */
  #suspension: PromiseWithResolvers<void> | undefined;
  #failure: Error | undefined;
  /** The first uncaught error of any thread. */
  #threadError: Error | undefined;
  #closing: Promise<void> | undefined;
  /** Set while the threads open the file. */
  #cancelTimeout: Cancel | undefined;

  constructor(options: WorkerStorageOptions) {
    super();
    this.#options = options;
    this.path = options.settings.path;
    const [control, owner, maintenance, snapshots] = Array.from(
      { length: 4 },
      () => new MessageChannel(),
    ) as [MessageChannel, MessageChannel, MessageChannel, MessageChannel];
    const { settings } = options;
    this.#workers = [
      this.#start("writer", {
        settings,
        control: control.port2,
        owner: owner.port2,
        keeper: snapshots.port1,
      } satisfies WriterWorkerData),
      this.#start("reader", {
        settings,
        ports: [maintenance.port2, snapshots.port2],
      } satisfies ReaderWorkerData),
    ];
    this.#control = connectCalls(control.port1);
    this.#maintenance = connectCalls(maintenance.port1);
    this.#ownerPort = owner.port1;
    serveCalls(owner.port1, {
      suspend: () => this.#suspend(),
      resume: (position: Position) => {
        this.#committed = position;
        this.#suspension?.resolve();
        this.#suspension = undefined;
      },
    } satisfies OwnerCalls);
    this.#machine = connectStateMachine(this.writerPort(), APPLY_AHEAD_MAX);
  }

  async open(): Promise<this> {
    this.#startTimeout();
    try {
      // Confirm that the maintenance thread has started before the writer opens the file.
      await this.#maintenance.call("release", []);
      await this.#control.call("open", []);
      this.#committed = await this.#machine.getWALPosition();
      return this;
    } catch (error) {
      // A failed thread's ports close before its error event arrives; `terminate` waits for that
      // event.
      await this.#terminate();
      const cause = this.#threadError;
      if (cause === undefined) throw error;
      const message = `a storage thread did not start: ${cause.message}`;
      throw new StateMachineError("STORAGE_FAILED", message, { cause });
    } finally {
      this.#cancelTimeout?.();
      this.#cancelTimeout = undefined;
    }
  }

  writerPort(): MessagePort {
    const { port1, port2 } = new MessageChannel();
    this.#control.call("connect", [port1], [port1]).catch(() => port2.close());
    return port2;
  }

  lodge(setup: unknown): MessagePort | undefined {
    if (this.#options.writerProgram === undefined) return undefined;
    const { port1, port2 } = new MessageChannel();
    this.#control.call("lodge", [setup, port1], [port1]).catch(() => port2.close());
    return port2;
  }

  findRequest(requestId: string): Promise<CachedRequest | undefined> {
    return this.callWriter("findRequest", requestId);
  }

  get content(): ComparableContent | undefined {
    return this.#machine.content;
  }

  async setWALPosition(position: Position): Promise<void> {
    await this.callWriter("setPosition", position);
    this.#dirty = true;
  }

  async recomputeDigest(read?: Int32Array): Promise<Digest> {
    return (await this.digestsOfSnapshot(read))[0];
  }

  digestsOfSnapshot(read?: Int32Array): Promise<readonly [recomputed: Digest, stored: Digest]> {
    return this.scan("recompute", read);
  }

  async findNodes(query: NodeQuery, atLeast: Position): Promise<Page<GraphNode>> {
    return await this.withReader(atLeast, (reader) =>
      reader.isScan(query) ? this.#scanner().call("findNodes", [query]) : reader.findNodes(query),
    );
  }

  async findEdges(query: EdgeQuery, atLeast: Position): Promise<Page<GraphEdge>> {
    return await this.withReader(atLeast, (reader) =>
      reader.isHub(query) ? this.#scanner().call("findEdges", [query]) : reader.findEdges(query),
    );
  }

  /**
   * A poll, which names no position, reads in this thread only after a change. Even a read writes to
   * SQLite's WAL index, so it would stop the health checks and metrics of a node whose disk hangs.
   */
  override async users(atLeast: Position): Promise<readonly User[]> {
    if (atLeast.index > 0) return super.users(atLeast);
    await this.committed(atLeast);
    // If the error persists, the read below reports it.
    const checksum = await this.callWriter("usersChecksum").catch(() => undefined);
    const cached = checksum === undefined ? undefined : this.#reader?.cachedUsers(checksum);
    return cached ?? super.users(atLeast);
  }

  changes(
    after: LogIndex | Position,
    limit: number,
    charsMax?: number,
  ): Promise<readonly Change[]> {
    return this.scan("changes", after, limit, charsMax);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  protected async writeOffline(command: DecodedCommand): Promise<OperationResult> {
    this.live();
    this.#dirty = true;
    return this.#control.call("write", [command]);
  }

  /** Calls the writer thread, which responds between batches. */
  protected async callWriter<Name extends Method<WriterCalls>>(
    method: Name,
    ...args: Arguments<WriterCalls, Name>
  ) {
    this.live();
    return this.#control.call(method, args);
  }

  /** Commits all applied entries, then calls the scan thread. */
  protected async scan<Name extends Method<ReaderCalls>>(
    method: Name,
    ...args: Arguments<ReaderCalls, Name>
  ) {
    await this.#commit();
    return this.#scanner().call(method, args);
  }

  #scanner(): Remote<ReaderCalls> {
    if (this.#scans === undefined) {
      this.live(); // Do not start a thread if the storage was closed meanwhile.
      const { port1, port2 } = new MessageChannel();
      this.#workers.push(
        this.#start("reader", { settings: this.#options.settings, ports: [port2] }),
      );
      this.#scans = connectCalls(port1);
    }
    return this.#scans;
  }

  async committed(atLeast: Position): Promise<Position> {
    this.live();
    checkPosition(atLeast);
    if (this.#dirty || atLeast.index > this.#committed.index) {
      const committed = await this.#commit().catch((error: unknown) => {
        throw toLaggingError(error, atLeast);
      });
      checkApplied(committed, atLeast);
    }
    await this.#suspension?.promise;
    return this.#committed;
  }

  onRelease(release: () => Awaitable<void>): () => void {
    this.#releaseCallbacks.add(release);
    return () => void this.#releaseCallbacks.delete(release);
  }

  protected async withReader<T>(atLeast: Position, read: (reader: SqliteReader) => T): Promise<T> {
    await this.committed(atLeast);
    this.#readConnection ??= openConnection(this.path, "read");
    this.#reader ??= new SqliteReader(
      this.#readConnection,
      this.#options.settings.identity.rememberedRequestsMax,
    );
    return read(this.#reader);
  }

  /** Commits all entries applied before this call. Concurrent calls share one commit. */
  #commit(): Promise<Position> {
    this.live();
    this.#nextCommit ??= this.#lastCommit
      .catch(() => {})
      .then(async () => {
        await this.#suspension?.promise;
        this.#nextCommit = undefined;
        this.#dirty = false;
        const committing = this.#control.call("commit", []);
        this.#lastCommit = committing;
        const committed = await committing;
        this.#committed = committed;
        return committed;
      });
    return this.#nextCommit;
  }

  /** Throws if the storage is closed or has failed. */
  protected live(): StateMachine {
    if (this.#closing !== undefined) throw new ReplicationError("CLOSED", "the storage is closed");
    if (this.#failure !== undefined) throw this.#failure;
    return this.#machine;
  }

  /** Closes every connection except the writer's, before a restore. */
  async #suspend(): Promise<void> {
    this.#suspension ??= Promise.withResolvers<void>();
    this.#readConnection?.close();
    this.#readConnection = undefined;
    this.#reader = undefined;
    await Promise.all([
      this.#scans?.call("release", []),
      this.#maintenance.call("release", []),
      ...[...this.#releaseCallbacks].map((release) => release()),
    ]);
  }

  async #close(): Promise<void> {
    await closeAllInOrder([
      () => void this.#readConnection?.close(),
      async () => {
        if (this.#failure !== undefined) return;
        await Promise.all([
          this.#scans?.call("release", []),
          this.#maintenance.call("release", []),
        ]);
        await this.#control.call("close", []);
      },
      () => this.#terminate(),
      () => this.#options.lock.release(),
    ]);
  }

  async #terminate(): Promise<void> {
    this.#failure ??= new StateMachineError("STORAGE_FAILED", "the storage is closed");
    await Promise.all(this.#workers.map((worker) => worker.terminate()));
    for (const client of [this.#control, this.#scans, this.#maintenance]) client?.close();
    this.#ownerPort.close();
  }

  #start(program: "writer" | "reader", workerData: WriterWorkerData | ReaderWorkerData): Worker {
    const own = program === "writer" ? this.#options.writerProgram : undefined;
    const url = own ?? threadProgram(`${program}-worker`, import.meta.url);
    const transferList =
      "ports" in workerData
        ? [...workerData.ports]
        : [workerData.control, workerData.owner, workerData.keeper];
    const name = `storage-${program}`;
    const isWide = program === "writer" && threadModel(this.#options.settings).hasLargeCommands;
    const limits = program === "writer" ? WIDE_THREAD_LIMITS : THREAD_LIMITS;
    const worker = startThread(url, {
      workerData,
      transferList,
      name,
      resourceLimits: isWide ? MERGE_THREAD_LIMITS : limits,
    });
    worker.on("message", (line: WorkerLogLine) => {
      if (!hasField(line, "event")) return;
      this.#options.logger.log(line.level, line.event, line.message, line.fields);
      if (this.#cancelTimeout !== undefined) this.#startTimeout();
    });
    worker.on("error", (error: Error) => {
      this.#threadError ??= error;
      this.#onDeath(`${program} thread: ${error.message}`);
    });
    worker.on("exit", (code) => this.#onDeath(`the ${program} thread exited with code ${code}`));
    return worker;
  }

  /** FC-191: the whole storage fails when any of its threads dies. */
  #onDeath(reason: string): void {
    if (this.#failure !== undefined || this.#closing !== undefined) return;
    const error = new StateMachineError("STORAGE_FAILED", reason);
    this.#failure = error;
    this.#suspension?.resolve();
    for (const client of [this.#control, this.#scans, this.#maintenance]) client?.fail(error);
    this.#options.logger.log("error", "storage_thread_lost", `[storage] ${reason}`);
    this.#options.onFailure?.(error);
  }

  #startTimeout(): void {
    this.#cancelTimeout?.();
    this.#cancelTimeout = this.#options.timers?.after(START_MS_MAX, () =>
      this.#onDeath(`the threads did not start within ${START_MS_MAX / 1_000} s`),
    );
  }
}
