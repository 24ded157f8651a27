import { statSync, writeFileSync } from "node:fs";
import { MessageChannel, type MessagePort } from "node:worker_threads";
import { NO_POSITION, type Position } from "../../base/index.ts";
import { LOAD_INSTALLED_ACTION } from "../../replication/driver/compactor.ts";
import { STATE_MODIFIED_ACTION } from "../../replication/mode/log-archive.ts";
import {
  type AcknowledgedEntry,
  OutcomeFiles,
  UNKNOWN_OUTCOME,
} from "../../replication/outcomes/outcome-files.ts";
import type {
  ApplyResult,
  Digest,
  SnapshotReader,
  StateMachine,
} from "../../replication/ports/index.ts";
import type { ReclaimedSpace } from "../../replication/ports/state-machine.ts";
import { writeAndClose } from "../../runtime/files.ts";
import type { Logger } from "../../runtime/index.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { systemClock, systemTimers } from "../../runtime/node/time.ts";
import { CommandFeed } from "../../state-machine/command-feed.ts";
import { packEntries } from "../../state-machine/packed-entries.ts";
import { unpackResults } from "../../state-machine/packed-results.ts";
import type { VersionedFormat } from "../../state-machine/versions.ts";
import type { TransactionFunctions } from "../api/transactions.ts";
import { type BlockingPort, blockingChannel, send } from "../blocking-port.ts";
import { selectColumn } from "../file/connection.ts";
import { removeDatabase, temporaryFile, toStorageError } from "../file/files.ts";
import { Reader } from "../file/reader.ts";
import { EXECUTE_FIRST_LEVEL } from "../format/execution.ts";
import { PeerOutcomes, type PeerOutcomesDeps } from "../migrations/peer-outcomes.ts";
import { ReaderPool } from "../session/reader-pool.ts";
import { StatementCounter } from "../statement-counter.ts";
import type { FromWriter, ToWriter } from "../writer/messages.ts";
import type { WriterStatus } from "../writer/writer.ts";
import { ApplyTimer } from "./apply-timer.ts";
import { type AwaitProgram, FunctionRunner } from "./function-runner.ts";
import type { WriterSetup } from "./handlers.ts";
import { LargeBatches } from "./large-batches.ts";
import { Scans } from "./scans.ts";
import { ReplicaSnapshots } from "./snapshots.ts";
import { closedError, startSqliteThread, type Thread } from "./thread.ts";
import { WalSpace } from "./wal-space.ts";

const BUSY_WRITER_MS = 1_000;

export interface SqliteMachineDeps extends WriterSetup {
  /** The bundle of `sqlite-worker.ts`. */
  readonly program: URL;
  readonly functions: TransactionFunctions;
  /** Passes the calls of `functions` to the thread that has them, if that is another one. */
  readonly relayFunctions?: ((writer: BlockingPort) => (message: FromWriter) => void) | undefined;
  readonly logger: Logger;
  /** Free disk space that a snapshot must leave. */
  readonly reserveBytes?: number | undefined;
  readonly onClosed?: (() => void) | undefined;
}

/** The `StateMachine` of a SQLite file. It runs in the application's thread, and delegates all slow work. */
export class SqliteMachine implements StateMachine {
  readonly applyAheadMax = 2;
  readonly file: string;
  readonly content: Scans;
  readonly feed: CommandFeed;
  /** Connects the write gate to the writer thread. */
  readonly gatePort: MessagePort;
  /** The writer's side of `LocalWriter`. */
  readonly statements: StatementCounter;
  /** Readers in other processes, which must close the file before it is replaced or closed. */
  readonly otherReaders = new Set<{ closeAll(): Promise<void> }>();
  /** Each ends the queries of the application's other threads or processes. */
  readonly recallReaders = new Set<() => Promise<void> | void>();
  /** Called when an import has replaced the database, also through a snapshot. */
  readonly importListeners = new Set<() => void>();
  /** Set by `serveReclaim`, because it needs the running node. */
  reclaimSpace?: () => Promise<ReclaimedSpace>;
  readonly #snapshots: ReplicaSnapshots;
  readonly #walSpace: WalSpace;
  readonly #readers: ReaderPool;
  readonly #deps: SqliteMachineDeps;
  readonly #writer: Thread<"writer">;
  readonly #port: BlockingPort;
  readonly #relay: ((message: FromWriter) => void) | undefined;
  #status: WriterStatus;
  #reader: Reader | undefined;
  #runner: FunctionRunner | undefined;
  #awaitProgram: AwaitProgram | undefined;
  #replicator: PeerOutcomesDeps["replicator"] | undefined;
  #peers: PeerOutcomes | undefined;
  /** Keeps the writer's calls in order while a batch waits for its outcomes. */
  #attaching: Promise<readonly AcknowledgedEntry[]> = Promise.resolve([]);
  #hasLoggedUnchecked = false;
  readonly #applyTimer = new ApplyTimer(systemClock);
  readonly #largeBatches = new LargeBatches({
    timers: systemTimers,
    elapsedMs: () => this.#applyTimer.currentMs,
    walBytes: () => statSync(`${this.file}-wal`).size,
    reportProgress: () => this.#writer.calls.onProgress?.(),
  });
  /** The position in a file that was just opened may not be synced, so this starts below it. */
  #synced = NO_POSITION;
  #syncing: Promise<Position> | undefined;
  #replacing: PromiseWithResolvers<void> | undefined;
  #closing: Promise<void> | undefined;

  private constructor(
    deps: SqliteMachineDeps,
    writer: Thread<"writer">,
    port: BlockingPort,
    status: WriterStatus,
    { gatePort, statements }: Pick<SqliteMachine, "gatePort" | "statements">,
  ) {
    this.gatePort = gatePort;
    this.statements = statements;
    this.#readers = new ReaderPool(deps.file);
    this.file = deps.file;
    this.content = new Scans({ ...deps, replacing: () => this.replacing });
    this.#snapshots = new ReplicaSnapshots(deps.file, {
      reserveBytes: deps.reserveBytes,
      // The next batch reports a failed writer.
      onWalReleased: () => void writer.calls.call("truncateWal", []).catch(() => {}),
    });
    this.#walSpace = new WalSpace({
      ...deps,
      truncate: () => writer.calls.call("truncateWal", []),
      hasSnapshot: () => this.#snapshots.isPinned,
      endReaders: async () => {
        this.#readers.closeAll();
        await this.#closeOtherReaders();
      },
    });
    this.feed = new CommandFeed(status.position, status.commandIndex);
    this.#deps = deps;
    this.#writer = writer;
    this.#port = port;
    this.#relay = deps.relayFunctions?.(port);
    this.#status = status;
    port.port.on("message", (message: FromWriter) => this.#onMessage(message));
    port.port.on("close", () => this.#resume());
  }

  static async open(deps: SqliteMachineDeps): Promise<SqliteMachine> {
    const { file, newestVersion, node } = deps;
    const writer = startSqliteThread(deps.program, "writer");
    const [own, other] = blockingChannel();
    const gate = new MessageChannel();
    try {
      const status = await writer.calls.call(
        "open",
        [{ file, newestVersion, node }, other, gate.port2],
        [other.port, gate.port2],
      );
      const statements = new StatementCounter(await writer.calls.call("statementCounter", []));
      return new SqliteMachine(deps, writer, own, status, { gatePort: gate.port1, statements });
    } catch (error) {
      await writer.stop();
      throw error;
    }
  }

  /** Call before the replicator starts. */
  bind(deps: PeerOutcomesDeps, awaitProgram: AwaitProgram): void {
    const { node, functions } = this.#deps;
    this.#awaitProgram = awaitProgram;
    this.#replicator = deps.replicator;
    if (node === undefined || node.isStandalone || Object.keys(functions).length === 0) return;
    const files = new OutcomeFiles(nodeFileSystem(), node.replicationDir);
    this.#peers = new PeerOutcomes(deps, files, () => this.getWALPosition());
  }

  get writerCalls(): Thread<"writer">["calls"] {
    return this.#writer.calls;
  }

  /** The free disk space below which the node refuses writes. */
  get reserveBytes(): number {
    return this.#deps.reserveBytes ?? 0;
  }

  /** Defined while the file is being replaced. `reader` must not be used then. */
  get replacing(): Promise<void> | undefined {
    return this.#replacing?.promise;
  }

  get reader(): Reader {
    if (this.#closing !== undefined) throw closedError();
    this.#reader ??= new Reader(this.file);
    return this.#reader;
  }

  /** The readers of connections. Like `reader`, they must not be used during `replacing`. */
  get readers(): ReaderPool {
    if (this.#closing !== undefined) throw closedError();
    return this.#readers;
  }

  get applyingMs(): number {
    return this.#applyTimer.applyingMs;
  }

  get defect(): string | undefined {
    if (!this.content.isSuspect) return undefined;
    return `another program has written to ${this.file}, or truncated its WAL file; such a write is not replicated`;
  }

  async applyBatch(
    logged: readonly AcknowledgedEntry[],
    reportProgress?: () => void,
  ): Promise<readonly ApplyResult[]> {
    const peers = this.#peers;
    if (peers !== undefined) this.#attaching = this.#attaching.then(() => peers.attach(logged));
    const entries = peers === undefined ? logged : await this.#attaching;
    if (entries !== logged) reportProgress?.();
    if (this.#closing !== undefined) throw closedError();
    const { calls } = this.#writer;
    calls.onProgress = reportProgress;
    // Below this level, a logged statement may be endless.
    if (this.#status.format.level >= EXECUTE_FIRST_LEVEL) this.#largeBatches.watch();
    const packed = packEntries(entries);
    const hasOutcomes = entries.some(({ outcome }) => outcome !== undefined);
    const outcomes = hasOutcomes ? entries.map(({ outcome }) => outcome) : undefined;
    const response = await this.#applyTimer.measure(
      calls.call("applyBatch", [packed, outcomes], [packed.bytes.buffer as ArrayBuffer]),
    );
    const results = unpackResults(response.results);
    const { adopted, imported } = this.#status;
    const hasAdopted = response.status.adopted !== adopted || response.status.imported !== imported;
    this.#setStatus(response.status);
    this.#walSpace.onApplied(response.status.walBytes);
    if (hasAdopted) this.#onAdopted();
    else this.feed.publish(entries, results);
    return this.#snapshots.pace(results);
  }

  async #closeOtherReaders(): Promise<void> {
    await Promise.all([...this.otherReaders].map((readers) => readers.closeAll()));
  }

  format(): VersionedFormat {
    return this.#status.format;
  }

  lastTimestampMs(): number {
    return this.#status.timestampMs;
  }

  getWALPosition(): Position {
    return this.#status.position;
  }

  /**
   * The node asks about once per second, which is often enough to sync. A status report must not wait
   * for a long statement, so a busy writer leaves it at the position of the last sync.
   */
  durablePosition(): Promise<Position> {
    void this.#walSpace.check();
    const durable = Promise.withResolvers<Position>();
    const cancel = systemTimers.after(BUSY_WRITER_MS, () => durable.resolve(this.#synced));
    this.#syncing ??= this.flush().finally(() => {
      this.#syncing = undefined;
    });
    this.#syncing.then(durable.resolve, durable.reject);
    return durable.promise.finally(cancel);
  }

  async flush(): Promise<Position> {
    this.#synced = await this.#writer.calls.call("flush", []);
    return this.#synced;
  }

  /** On a nearly full disk, the node asks for this once per second, and may not ask for a sync. */
  reusableBytes(): number {
    if (this.#replacing !== undefined || this.#closing !== undefined) return 0;
    void this.#walSpace.check();
    const sql = "SELECT freelist_count * page_size FROM pragma_freelist_count, pragma_page_size";
    return selectColumn<number>(this.reader.connection, sql)[0] as number;
  }

  digestScans(): boolean {
    return true;
  }

  digest(): Promise<Digest> {
    return this.content.digest();
  }

  async snapshot(): Promise<SnapshotReader> {
    while (this.replacing !== undefined) await this.replacing;
    if (this.#closing !== undefined) throw closedError();
    return this.#snapshots.take((signal) => this.content.findCorruption(signal));
  }

  async restore(chunks: AsyncIterable<Uint8Array>, expected?: Position): Promise<Position> {
    const received = temporaryFile(this.file);
    try {
      // The file gets the default permissions, like a database that SQLite creates.
      writeFileSync(received, "", { mode: 0o600 });
      await writeAndClose(nodeFileSystem().open(received, "write"), chunks);
      await this.#attaching;
      this.#setStatus(await this.#writer.calls.call("restore", [received, expected]));
      this.#synced = this.#status.position;
      this.content.isSuspect = false;
      this.feed.reset(this.#status.position);
      return this.#status.position;
    } catch (error) {
      throw toStorageError(error, this.file);
    } finally {
      await removeDatabase(received);
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.feed.close();
    this.#largeBatches.stop();
    this.#closeReader();
    try {
      await Promise.all([
        this.content.close(),
        this.#closeOtherReaders(),
        ...[...this.recallReaders].map(async (recall) => recall()),
      ]);
      await this.#snapshots.detach();
      await this.#writer.calls.call("close", []);
    } finally {
      await this.#writer.stop();
      this.#snapshots.closeFile();
      this.#deps.onClosed?.();
    }
  }

  #setStatus(status: WriterStatus): void {
    const hasImported = status.imported !== this.#status.imported;
    this.#status = status;
    if (hasImported) for (const listener of this.importListeners) listener();
  }

  #onMessage(message: FromWriter): void {
    const { logger, functions } = this.#deps;
    if (message.kind === "call" && message.expected === UNKNOWN_OUTCOME)
      this.#logUnchecked(message.context.index);
    if (this.#relay && (message.kind === "call" || message.kind === "response"))
      this.#relay(message);
    else if (message.kind === "call") {
      this.#runner = new FunctionRunner(this.#port, functions, message, this.#awaitProgram);
      this.#runner.run();
    } else if (message.kind === "response") this.#runner?.run(message.completion);
    else if (message.kind === "suspend") void this.#suspend();
    else if (message.kind === "resume") this.#resume();
    else if (message.kind === "log") logger.log(...message.record);
    else this.#onModified();
  }

  #onAdopted(): void {
    this.feed.reset(this.#status.position);
    // A node that is stopping refuses this, and drops the chunks with its next compaction.
    this.#replicator?.order(LOAD_INSTALLED_ACTION, {}).catch(() => {});
  }

  #onModified(): void {
    // A node that is not running refuses this, and its backup takes a snapshot when it next leads.
    this.#replicator?.order(STATE_MODIFIED_ACTION, {}).catch(() => {});
    if (!this.content.isSuspect) {
      this.content.isSuspect = true;
      const hint = "open the file read-only; in a cluster, the next verification compares all rows";
      this.#deps.logger.log("error", "sqlite_file_modified", `[sqlite] ${this.defect}`, { hint });
    }
  }

  #logUnchecked(index: number): void {
    if (this.#hasLoggedUnchecked) return;
    this.#hasLoggedUnchecked = true;
    const text =
      "[sqlite] A transaction function runs without a record of its acknowledged outcome";
    const hint =
      "the data is correct if the function is unchanged and depends only on its arguments";
    this.#deps.logger.log("warn", "sqlite_call_unchecked", text, { index, hint });
  }

  async #suspend(): Promise<void> {
    this.#replacing = Promise.withResolvers<void>();
    this.#closeReader();
    await Promise.all([
      this.content.interrupt(),
      this.#closeOtherReaders(),
      ...[...this.recallReaders].map(async (recall) => recall()),
    ]);
    await this.#snapshots.detach();
    send<ToWriter>(this.#port, { kind: "suspended" });
  }

  #resume(): void {
    if (this.#replacing !== undefined) this.#snapshots.closeReplacedFile();
    this.#replacing?.resolve();
    this.#replacing = undefined;
  }

  #closeReader(): void {
    this.#readers.closeAll();
    this.#reader?.connection.close();
    this.#reader = undefined;
  }
}
