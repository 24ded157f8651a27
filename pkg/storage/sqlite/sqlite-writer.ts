import { dirname } from "node:path";
import { NO_POSITION, type Position } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import {
  type ApplyResult,
  type ContentCheck,
  type ContentRecord,
  type Digest,
  type Entry,
  type FormatInfo,
  type RegionLog,
  StateMachineError,
} from "../../replication/ports/index.ts";
import type { ReclaimedSpace } from "../../replication/ports/state-machine.ts";
import type { Cancel, Timers } from "../../runtime/index.ts";
import { freeCommandGarbage } from "../../runtime/node/command-garbage.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { syncDirectoryNow, syncFileNow } from "../../runtime/node/sync-path.ts";
import type { ChunkTable } from "../../state-machine/request-archive.ts";
import { fileBytes } from "../../state-machine/sqlite-file/file-size.ts";
import { OpenFiles } from "../../state-machine/sqlite-file/open-files.ts";
import { drivenByLogError } from "../apply/offline-writes.ts";
import type { Slices } from "../apply/slices.ts";
import {
  type CachedRequest,
  type EngineState,
  type Outcome,
  type Prepared,
  StateEngine,
  type StateRules,
} from "../apply/state-engine.ts";
import { changesFloor } from "../graph/queries.ts";
import { isCorruptionError, isSqliteCorruption } from "../integrity/corruption.ts";
import { openInCurrentLayout } from "../migrations/convert-store.ts";
import { areRowsValid, SqliteRows } from "./applied-rows.ts";
import { chunkTable, storedChunks } from "./archived-ids.ts";
import { BulkCache, hasBulkEntry } from "./bulk-writes.ts";
import { Checkpointer, type CheckpointOptions } from "./checkpointer.ts";
import { type Connection, closeWithoutCheckpoint } from "./connection.ts";
import { HistoryRetention } from "./history-retention.ts";
import { checkExpectedDigest } from "./integrity/repair.ts";
import {
  logRepaired,
  repairIndexes,
  selfRepairFile,
  selfRepairStore,
} from "./integrity/self-repair.ts";
import { INTEGER_KEY_LAYOUT } from "./layout-versions.ts";
import type { ModelStore, SqliteModel } from "./model.ts";
import {
  assertNothingStored,
  prepareSchema,
  readState,
  type StoreIdentity,
  writeState,
} from "./schema.ts";
import { isStorageFull, toStateMachineError } from "./sqlite-error.ts";
import { vacuumStore } from "./vacuum.ts";

export interface WriterOptions<Rules extends StateRules> extends CheckpointOptions {
  readonly model: SqliteModel<Rules>;
  readonly identity: StoreIdentity;
  /**
   * The timers for group commit and background sync. If undefined, every batch is committed
   * immediately, and only `flush` makes it durable.
   */
  readonly timers: Timers | undefined;
  /** Maximum size of the database file; undefined for no limit. */
  readonly sizeBytesMax: number | undefined;
  readonly changeHistoryBytes?: number | undefined;
}

/** Group commit interval: the longest time that applied entries stay in an open transaction. */
const COMMIT_INTERVAL_MS = 100;
/** Maximum number of entries in one transaction. */
const COMMIT_ENTRIES_MAX = 16_384;
/** Effects of this size are written shortly after their batch, while its client prepares the next. */
const LARGE_EFFECTS_CHARS = 512 * 1024;
const LARGE_EFFECTS_DELAY_MS = 2;
/** Retry interval for index backfill while disk space is low. */
const LOW_SPACE_RETRY_MS = 5_000;
/** Maximum delay between a commit and its `fdatasync`. */
const SYNC_INTERVAL_MS = 1_000;
/** The `applied` table is pruned once it exceeds the idempotency window by this fraction. */
const PRUNE_FRACTION = 0.05;
/** A larger step would delay the heartbeats of a thread that also runs replication. */
const PRUNE_ENTRIES_MAX = 500;

/**
 * Opens the writer. On corruption, tries a local repair and retries once.
 * @throws StateMachineError `STORAGE_DAMAGED` if the repair fails
 */
export function openWriter<Rules extends StateRules>(
  options: WriterOptions<Rules>,
): SqliteWriter<Rules> {
  try {
    return new SqliteWriter(options);
  } catch (error) {
    if (!isCorruptionError(error)) throw error;
    const repaired = trySelfRepair(options.path);
    if (repaired.length === 0) throw error;
    logRepaired(options.logger, repaired);
    return new SqliteWriter(options);
  }
}

function trySelfRepair(path: string): readonly string[] {
  try {
    return selfRepairFile(path);
  } catch {
    return [];
  }
}

/**
 * The single writer of a SQLite store. One transaction spans many batches and commits the applied
 * position with them. Losing a commit is harmless, because the durable log replays its entries.
 */
export class SqliteWriter<Rules extends StateRules> {
  readonly #options: WriterOptions<Rules>;
  readonly #connection: Connection;
  readonly #rows: SqliteRows;
  readonly #chunks: ChunkTable;
  readonly #retention: HistoryRetention;
  readonly #store: ModelStore<Rules>;
  readonly #engine: StateEngine<Rules>;
  readonly #beginTransaction;
  readonly #commit;
  readonly #checkpointer: Checkpointer;
  readonly #bulkCache: BulkCache;
  readonly #files: OpenFiles;
  #committed: Position = NO_POSITION;
  #durable: Position = NO_POSITION;
  #prunedTo = 0;
  #uncommitted = 0;
  #isDrivenByLog = false;
  #cancelCommit: Cancel | undefined;
  #cancelEffects: Cancel | undefined;
  #cancelSync: Cancel | undefined;
  #cancelWork: Cancel | undefined;
  #syncing: Promise<void> | undefined;
  /** An error from a background commit or sync, thrown to the next caller. */
  #failure: unknown;
  #closed = false;
  #isSlicing = false;
  /** The commit interval ended between the slices of a batch. */
  #isCommitOverdue = false;

  constructor(options: WriterOptions<Rules>) {
    this.#options = options;
    this.#connection = openInCurrentLayout(options);
    this.#bulkCache = new BulkCache(this.#connection, options.timers, (isLoading) =>
      this.#store.setLoading?.(isLoading),
    );
    try {
      this.#limitSize();
      const { model, identity } = options;
      prepareSchema(this.#connection, identity, model);
      this.#rows = new SqliteRows(this.#connection, model.layout >= INTEGER_KEY_LAYOUT);
      this.#chunks = chunkTable(this.#connection);
      this.#retention = new HistoryRetention(
        this.#connection,
        this.#rows,
        options.changeHistoryBytes,
      );
      this.#store = model.open(this.#connection);
      const { rules } = this.#store;
      const seed = this.#connection.prepare("SELECT random() & 4294967295").pluck().get() as number;
      this.#engine = new StateEngine(rules, this.#rows, identity.rememberedRequestsMax, seed);
      this.#engine.onLargeStage = freeCommandGarbage;
      this.#beginTransaction = this.#connection.prepare("BEGIN IMMEDIATE");
      this.#commit = this.#connection.prepare("COMMIT");
      this.#checkpointer = new Checkpointer(this.#connection, options, (error) => {
        this.#failure = error;
      });
      this.#load();
      if (readState(this.#connection) === undefined) {
        assertNothingStored(this.#connection);
        writeState(this.#connection, this.#state());
      }
      syncFilesNow(options.path);
      this.#files = new OpenFiles(options.path);
      this.#durable = this.#committed;
      this.#scheduleWork();
    } catch (error) {
      this.#connection.close();
      throw toStateMachineError(error, options.path);
    }
  }

  get applied(): Position {
    return this.#engine.position;
  }

  get rules(): Rules {
    return this.#store.rules;
  }

  get regions(): RegionLog | undefined {
    return this.#store.regions;
  }

  get format(): FormatInfo | undefined {
    return this.#engine.format;
  }

  findRequest(requestId: string): CachedRequest | undefined {
    this.#throwFailure();
    return this.#engine.findRequest(requestId);
  }

  get committed(): Position {
    return this.#committed;
  }

  get durable(): Position {
    return this.#durable;
  }

  /** Bytes in SQLite's free pages, which new data uses before the file grows. */
  get reusableBytes(): number {
    return this.#pragma("freelist_count") * this.#pragma("page_size");
  }

  /** Whether an offline write is uncommitted. Those do not advance the applied position. */
  get hasOfflineWrites(): boolean {
    return !this.#isDrivenByLog && this.#uncommitted > 0;
  }

  digest(): Digest {
    return { position: this.applied, shards: this.#engine.shards() };
  }

  /** Implements `StateMachine.applyBatch` in the open transaction. */
  applyBatch(entries: readonly Entry[]): ApplyResult[] {
    this.#begin(entries);
    return this.#end(
      entries,
      this.#applyWithRepair(entries, () => this.#engine.apply(entries)),
    );
  }

  /**
   * Applies a batch without blocking the thread for long. A cheap batch is applied at once, and a
   * batch that can be applied incrementally returns a generator. No other method may be called
   * until that generator ends.
   * @returns undefined if the batch can be applied in neither way
   */
  applyIfShort(entries: readonly Entry[]): ApplyResult[] | Slices<ApplyResult[]> | undefined {
    this.#begin(entries);
    // Decline while an index backfill is pending: a command might block the thread to finish it.
    if (this.#store.work?.isPending || this.#store.isExpensive?.(entries)) return undefined;
    const results = this.#applyWithRepair(entries, () => this.#engine.applyIfShort(entries));
    if (Array.isArray(results)) return this.#end(entries, results);
    if (results === undefined) return undefined;
    // From here on, no timer may commit: a command may be partly applied.
    this.#isSlicing = true;
    return this.#inSlices(entries, results);
  }

  *#inSlices(entries: readonly Entry[], slices: Slices<ApplyResult[]>): Slices<ApplyResult[]> {
    this.#cancelWork?.();
    this.#cancelWork = undefined;
    let next: IteratorResult<void, ApplyResult[]>;
    try {
      do {
        yield;
        next = this.#inTransaction(() => slices.next());
      } while (!next.done);
    } catch (error) {
      this.#repairIndexes(entries, error);
      return this.applyBatch(entries);
    } finally {
      this.#isSlicing = false;
    }
    return this.#end(entries, next.value);
  }

  #begin(entries: readonly Entry[]): void {
    this.#isDrivenByLog = true;
    this.#throwFailure();
    this.#throwIfRolledBack(entries[0]);
    this.#bulkCache.onBatch(entries);
  }

  #end(entries: readonly Entry[], results: ApplyResult[]): ApplyResult[] {
    this.#bulkCache.onApplied(entries);
    for (const result of results) {
      if (result.ok || result.code !== "TOO_LARGE" || result.replayed) continue;
      const { index, message: reason } = result;
      const text = `[storage] Refused entry ${index}: ${reason}`;
      this.#options.logger.log("warn", "entry_refused", text, { index });
    }
    this.#uncommitted += entries.length;
    const { timers } = this.#options;
    const isDue =
      this.#isCommitOverdue ||
      this.#checkpointer.isLowOnSpace ||
      this.#uncommitted >= COMMIT_ENTRIES_MAX;
    if (timers === undefined || isDue) this.commit();
    else {
      const delayMs = hasBulkEntry(entries) ? this.#bulkCache.commitIntervalMs : COMMIT_INTERVAL_MS;
      this.#cancelCommit ??= timers.after(delayMs, () => this.#onCommitDue());
      if (this.#engine.bufferedChars >= LARGE_EFFECTS_CHARS)
        this.#cancelEffects ??= timers.after(LARGE_EFFECTS_DELAY_MS, () => this.#onEffectsDue());
    }
    return results;
  }

  #applyWithRepair<Results>(entries: readonly Entry[], apply: () => Results): Results {
    try {
      return this.#inTransaction(apply);
    } catch (error) {
      this.#repairIndexes(entries, error);
      return this.#inTransaction(apply);
    }
  }

  /**
   * Rebuilds secondary indexes that contradict their tables, which would otherwise fail the same
   * entries after every restart. The batch is then retried: by the caller, or by the replicator if
   * earlier batches were rolled back too.
   * @throws the original error if it has another cause
   */
  #repairIndexes(entries: readonly Entry[], error: unknown): void {
    if (!isCorruptionError(error) || !isSqliteCorruption(error.cause)) throw error;
    const repaired = repairIndexes(this.#connection);
    if (repaired.length === 0) throw error;
    logRepaired(this.#options.logger, repaired);
    this.#load();
    this.#throwIfRolledBack(entries[0]);
  }

  /** Commits the open transaction, so that readers see all applied entries. */
  commit(): Position {
    this.#isCommitOverdue = false;
    this.#cancelCommit?.();
    this.#cancelCommit = undefined;
    this.#throwFailure();
    if (!this.#connection.inTransaction) return this.#committed;
    this.#inTransaction(() => {
      this.#pruneAppliedRows();
      this.#trimHistory();
      if (this.#options.timers === undefined)
        while (this.#store.work?.isPending) this.#store.work.step();
      const state = this.#state();
      this.#store.flush?.();
      writeState(this.#connection, state);
      const { archive } = this.#engine;
      if (archive.isChanged) archive.save(this.#chunks);
      this.#commit.run();
      if (archive.isChanged) archive.onSaved();
    });
    this.#committed = this.applied;
    this.#uncommitted = 0;
    logRepaired(this.#options.logger, this.#store.takeRepaired?.() ?? []);
    this.#checkpointer.runIfDue();
    this.#bulkCache.onCommit();
    this.#cancelSync ??= this.#options.timers?.after(SYNC_INTERVAL_MS, () => this.#onSyncDue());
    this.#scheduleWork();
    return this.#committed;
  }

  /** Implements `StateMachine.reclaimSpace`. Readers continue meanwhile. */
  reclaimSpace(): ReclaimedSpace {
    this.commit();
    const beforeBytes = fileBytes(this.#connection);
    while (this.#inTransaction(() => this.#trimHistory())) this.commit();
    this.commit();
    this.#checkpointer.shrinkFiles();
    try {
      vacuumStore(this.#options.path);
    } finally {
      this.#checkpointer.shrinkFiles();
    }
    return { beforeBytes, afterBytes: fileBytes(this.#connection) };
  }

  /** Commits, and waits until the commit is durable. */
  async flush(): Promise<Position> {
    this.commit();
    while (this.#syncing !== undefined) await this.#syncing;
    if (this.#durable.index < this.#committed.index) await this.#sync();
    else if (!this.#closed) this.#checkFiles();
    return this.#durable;
  }

  /**
   * Performs a write that bypasses the log.
   * @throws ReplicationError `READ_ONLY` once log entries have been applied
   */
  write(prepare: (rules: Rules, version: number) => Prepared): Outcome {
    if (this.#isDrivenByLog) throw drivenByLogError();
    const outcome = this.#inTransaction(() => this.#engine.write(prepare));
    this.#uncommitted += 1;
    if (this.#uncommitted >= COMMIT_ENTRIES_MAX) this.commit();
    return outcome;
  }

  async repair(records: readonly ContentRecord[], proof?: readonly number[]): Promise<Position> {
    this.commit();
    this.#inTransaction(() => {
      const { content, counts } = this.#store.repair(records);
      if (proof !== undefined) checkExpectedDigest(content.sums, proof);
      else this.#discardCorruptRows();
      this.#engine.recount(content.sums, counts);
    });
    this.commit();
    await this.#sync();
    return this.applied;
  }

  /** Afterwards, retries of earlier requests and change stream reads from before are refused. */
  #discardCorruptRows(): void {
    const { changesFrom, position } = this.#engine.state();
    const window = this.#options.identity.rememberedRequestsMax;
    const retained = {
      floor: changesFloor({ position, changesFrom }, window),
      lastRow: this.#rows.lastRow,
    };
    if (areRowsValid(this.#connection, retained)) return;
    this.#rows.dropApplied(this.#rows.lastRow);
    this.#retention.reload(position.index);
    this.#engine.discardHistory();
  }

  /** Repairs from local data, and returns descriptions of the repaired items. */
  async mend(found: ContentCheck): Promise<readonly string[]> {
    this.commit();
    const repaired = selfRepairStore(this.#connection, found);
    if (repaired.length === 0) return repaired;
    logRepaired(this.#options.logger, repaired);
    this.#load();
    this.#scheduleWork();
    await this.#sync();
    return repaired;
  }

  setPosition(position: Position): void {
    if (this.#isDrivenByLog) throw drivenByLogError();
    this.#ensureTransaction();
    this.#engine.setPosition(position);
    this.commit();
  }

  /** Flushes and closes without a checkpoint, so that a writer in another thread can take over. */
  async detach(): Promise<void> {
    await this.flush();
    this.#closed = true;
    this.#cancelTimers();
    closeWithoutCheckpoint(this.#connection, this.#options.path);
  }

  /**
   * Closes the store. If disk space permits, checkpoints first so that no -wal file remains.
   * Idempotent.
   * @param options.discard - the store is about to be replaced: roll back instead of committing
   * @throws StateMachineError if `discard` is set and the checkpoint cannot complete
   */
  async close(options: { readonly discard?: boolean } = {}): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    let isCheckpointed = false;
    try {
      if (options.discard !== true) await this.#flushAtEnd();
      if (this.#connection.inTransaction) this.#connection.exec("ROLLBACK");
      isCheckpointed = this.#checkpointer.runFinal(options.discard === true);
    } finally {
      this.#cancelTimers();
      await this.#syncing?.catch(() => {});
      if (isCheckpointed) this.#connection.close();
      else closeWithoutCheckpoint(this.#connection, this.#options.path);
    }
  }

  /** Tolerates a full disk: the unflushed entries are replayed from the log at the next start. */
  async #flushAtEnd(): Promise<void> {
    try {
      await this.flush();
    } catch (error) {
      if (!this.#isDrivenByLog || !isStorageFull(error)) throw error;
      const text =
        "[storage] The disk is full: the remaining entries are applied at the next start";
      this.#options.logger.log("warn", "storage_behind", text, { reason: error.message });
    }
  }

  #cancelTimers(): void {
    this.#cancelCommit?.();
    this.#cancelEffects?.();
    this.#cancelSync?.();
    this.#cancelWork?.();
    this.#bulkCache.close();
    this.#checkpointer.close();
  }

  #ensureTransaction(): void {
    if (!this.#connection.inTransaction) this.#beginTransaction.run();
  }

  #onCommitDue(): void {
    this.#cancelCommit = undefined;
    this.#isCommitOverdue = true;
    if (this.#isSlicing) return;
    try {
      this.commit();
    } catch (error) {
      this.#failure = error;
    }
  }

  #onEffectsDue(): void {
    this.#cancelEffects = undefined;
    if (this.#isSlicing || !this.#connection.inTransaction) return;
    try {
      this.#inTransaction(() => this.#engine.flushRow());
    } catch (error) {
      this.#failure = error;
    }
  }

  /** Schedules one step of background work. Backs off while disk space is low. */
  #scheduleWork(): void {
    const { timers } = this.#options;
    if (timers === undefined || this.#closed || !this.#store.work?.isPending) return;
    const run = () => this.#onWorkDue();
    this.#cancelWork ??= this.#checkpointer.isLowOnSpace
      ? timers.after(LOW_SPACE_RETRY_MS, run)
      : timers.soon(run);
  }

  #onWorkDue(): void {
    this.#cancelWork = undefined;
    try {
      if (this.#checkpointer.isLowOnSpace) this.#checkpointer.runIfDue();
      else {
        this.#inTransaction(() => this.#store.work?.step());
        this.#cancelCommit ??= this.#options.timers?.after(COMMIT_INTERVAL_MS, () =>
          this.#onCommitDue(),
        );
      }
      this.#scheduleWork();
    } catch (error) {
      this.#failure = error;
      const again = () => this.#onWorkDue();
      this.#cancelWork = this.#options.timers?.after(LOW_SPACE_RETRY_MS, again);
    }
  }

  #onSyncDue(): void {
    this.#cancelSync = undefined;
    if (this.#syncing !== undefined || this.#closed) return;
    this.#sync().catch((error: unknown) => {
      this.#failure = error;
    });
  }

  /**
   * Syncs the -wal file, which makes commits survive a power failure. A concurrent checkpoint that
   * resets the file is safe, because it syncs the database itself.
   */
  async #sync(): Promise<void> {
    const upTo = this.#committed;
    this.#syncing = syncWal(this.#options.path);
    try {
      await this.#syncing;
      this.#checkFiles();
      this.#durable = upTo;
    } catch (error) {
      this.#checkFiles();
      // A failed fsync is never retried: the kernel may have marked the lost pages clean.
      const message = `a sync of the state failed: ${messageOf(error)}`;
      const failed = new StateMachineError("STORAGE_FAILED", message, { cause: error });
      this.#failure = failed;
      throw failed;
    } finally {
      this.#syncing = undefined;
    }
  }

  /** The log is compacted up to the durable position, which must not count writes to a removed file. */
  #checkFiles(): void {
    const removed = this.#files.check();
    if (removed === undefined) return;
    this.#failure = removed;
    throw removed;
  }

  /**
   * Throws if there is a gap between the applied index and the batch's first entry. A gap means
   * that a failed batch or commit rolled back earlier entries after this batch was sent. The error
   * code `STORAGE_FULL` makes the replicator resend from the applied position.
   */
  #throwIfRolledBack(first: Entry | undefined): void {
    if (first === undefined || first.index <= this.applied.index + 1) return;
    throw new StateMachineError(
      "STORAGE_FULL",
      `the state was rolled back to entry ${this.applied.index}`,
    );
  }

  #throwFailure(): void {
    const failure = this.#failure;
    if (failure === undefined) return;
    if (isStorageFull(failure)) this.#failure = undefined;
    throw failure;
  }

  /** On failure, rolls back everything since the last commit. */
  #inTransaction<T>(body: () => T): T {
    try {
      this.#ensureTransaction();
      return body();
    } catch (error) {
      const failure = toStateMachineError(error, this.#options.path);
      this.#options.logger.log("warn", "storage_rolled_back", "[storage] Rolled back", {
        index: this.applied.index,
        committed: this.#committed.index,
        reason: messageOf(failure),
      });
      this.#rollBack();
      if (isStorageFull(failure)) this.#checkpointer.onDiskFull();
      throw failure;
    }
  }

  #state(): EngineState {
    return { ...this.#engine.state(), lastRow: this.#rows.lastRow };
  }

  #rollBack(): void {
    try {
      if (this.#connection.inTransaction) this.#connection.exec("ROLLBACK");
      this.#load();
    } catch (error) {
      throw toStateMachineError(error, this.#options.path);
    }
  }

  #load(): void {
    const state = readState(this.#connection);
    const index = state?.position.index ?? 0;
    this.#store.reload();
    this.#rows.reload(state?.lastRow);
    this.#retention.reload(state?.changesFrom ?? 0);
    this.#engine.load(
      state,
      this.#rows.requestRows(index - this.#options.identity.rememberedRequestsMax),
      storedChunks(this.#connection),
    );
    this.#committed = this.#engine.position;
    this.#uncommitted = 0;
  }

  #trimHistory(): boolean {
    this.#engine.flushRow();
    const hasTrimmed = this.#retention.trim(this.#committed.index);
    if (hasTrimmed) this.#engine.discardChanges(this.#retention.changesFrom);
    return hasTrimmed;
  }

  #pruneAppliedRows(): void {
    const window = this.#options.identity.rememberedRequestsMax;
    const upTo = this.applied.index - window;
    if (upTo <= this.#prunedTo + Math.min(window * PRUNE_FRACTION, PRUNE_ENTRIES_MAX)) return;
    this.#retention.dropUpTo(upTo);
    this.#prunedTo = upTo;
  }

  #pragma(name: "page_size" | "freelist_count"): number {
    return this.#connection.pragma(name, { simple: true }) as number;
  }

  #limitSize(): void {
    const sizeBytesMax = this.#options.sizeBytesMax;
    if (sizeBytesMax === undefined) return;
    const pageSize = this.#pragma("page_size");
    this.#connection.pragma(`max_page_count = ${Math.floor(sizeBytesMax / pageSize)}`);
  }
}

async function syncWal(path: string): Promise<void> {
  // Windows cannot sync a read-only handle.
  const file = nodeFileSystem().open(`${path}-wal`, "write");
  try {
    await file.sync();
  } finally {
    file.close();
  }
}

/** A previous process may have left unsynced what is about to be reported as durable. */
function syncFilesNow(path: string): void {
  // Do not open the database file: closing any descriptor of it drops SQLite's POSIX locks.
  syncFileNow(`${path}-wal`);
  syncDirectoryNow(dirname(path));
}
