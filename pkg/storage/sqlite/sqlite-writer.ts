import { statSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname } from "node:path";
import { NO_POSITION, type Position } from "../../base/index.js";
import {
  type ApplyResult,
  type ContentCheck,
  type ContentRecord,
  type Digest,
  type Entry,
  type FormatFacts,
  type RegionLog,
  StateMachineError,
} from "../../replication/ports/index.js";
import type { Cancel, Logger, Timers } from "../../runtime/index.js";
import { freeBytes, syncDirectoryNow, syncFileNow } from "../../runtime/node/index.js";
import { isDamagedFile } from "../damage.js";
import { changesFloor } from "../graph/queries.js";
import { ownedByLog } from "../offline-writes.js";
import type { Slices } from "../slices.js";
import {
  type EngineState,
  type Outcome,
  type Prepared,
  StateEngine,
  type StateRules,
} from "../state-engine.js";
import { type Connection, closeWithoutMoving, openConnection } from "./connection.js";
import { mendFile, mendLookUps, mendStore } from "./mend.js";
import type { ModelStore, SqliteModel } from "./model.js";
import { checkProof } from "./repair.js";
import {
  assertNothingStored,
  prepareSchema,
  readState,
  type StoreIdentity,
  writeState,
} from "./schema.js";
import { toStateMachineError } from "./sqlite-error.js";
import { areRowsSound, SqliteRows } from "./sqlite-rows.js";

export interface WriterOptions<Rules extends StateRules> {
  readonly model: SqliteModel<Rules>;
  readonly path: string;
  readonly identity: StoreIdentity;
  /** Without them every batch is committed at once, and made durable by `flush` alone. */
  readonly timers: Timers | undefined;
  readonly logger: Logger;
  /** Most that the file may take; missing: as much as the disk has. */
  readonly sizeBytesMax: number | undefined;
  /** Asks another thread to move the -wal file into the database; missing: done here. */
  readonly requestCheckpoint: (() => void) | undefined;
}

/** Longest that applied entries stay in an open transaction. */
const COMMIT_EVERY_MS = 100;
/**
 * The same while a region applies a backlog, where every commit rewrites the same index pages.
 * Reads do not wait for it: they force a commit.
 */
const BACKLOG_COMMIT_EVERY_MS = 500;
/** Size from which a command of such a model counts as part of a backlog. */
const BACKLOG_ENTRY_BYTES = 32 * 1024;
/** Entries in one transaction at most. */
const COMMIT_ENTRIES_MAX = 16_384;
/** How often it is looked whether there is room again for what can wait. */
const WORK_WITHOUT_ROOM_MS = 5_000;
/** Longest that a commit waits for its `fdatasync`. */
const SYNC_EVERY_MS = 1_000;
/** Pages in the -wal file from which on it is moved into the database. */
const WAL_PAGES_TARGET = 16_384;
/** Pages that this thread moves itself, so that the -wal file can begin anew. */
const WAL_PAGES_SMALL = 2_048;
/** Pages from which on this thread moves them whatever it costs. */
const WAL_PAGES_MAX = 262_144;
/**
 * Free space under which each batch is committed and moved into the database at once: what still
 * has to be written for applied entries then stays far below the disk's reserve.
 */
const SHORT_OF_ROOM_BYTES = 256 * 1024 * 1024;
/** Longest that a close waits for other programs that read the file. */
const READER_MS_MAX = 1_000;
/** Left free when the -wal file is moved into the database; a start needs some. */
const LEFT_FREE_BYTES_MIN = 1024 * 1024;
/** Share of the remembered requests that may lie around forgotten before they are deleted. */
const FORGOTTEN_SHARE = 0.05;

/**
 * Opens the one that writes, after putting right what keeps it from that, if that can be proven.
 * @throws StateMachineError `STORAGE_DAMAGED`: it cannot
 */
export function openWriter<Rules extends StateRules>(
  options: WriterOptions<Rules>,
): SqliteWriter<Rules> {
  try {
    return new SqliteWriter(options);
  } catch (error) {
    if (!isKnownDamage(error)) throw error;
    const mended = tryToMend(options.path);
    if (mended.length === 0) throw error;
    logMended(options.logger, mended);
    return new SqliteWriter(options);
  }
}

function logMended(logger: Logger, mended: readonly string[]): void {
  if (mended.length === 0) return;
  const text = "[storage] Damage was found and put right; look for disk and memory errors";
  logger.log("warn", "storage_mended", text, { what: mended.join(", ") });
}

function tryToMend(path: string): readonly string[] {
  try {
    return mendFile(path);
  } catch {
    return [];
  }
}

/**
 * The one that writes. Entries gather in a transaction that spans many batches; its position
 * commits with them. A lost commit is no loss, the log is durable and replays it.
 */
export class SqliteWriter<Rules extends StateRules> {
  readonly #options: WriterOptions<Rules>;
  readonly #connection: Connection;
  readonly #rows: SqliteRows;
  readonly #store: ModelStore<Rules>;
  readonly #engine: StateEngine<Rules>;
  readonly #beginTransaction;
  readonly #commit;
  #committed: Position = NO_POSITION;
  #durable: Position = NO_POSITION;
  #droppedTo = 0;
  #uncommitted = 0;
  #owned = false;
  #cancelCommit: Cancel | undefined;
  #cancelSync: Cancel | undefined;
  #cancelWork: Cancel | undefined;
  #syncing: Promise<void> | undefined;
  /** A commit that failed with no caller to tell; the next one is told. */
  #failure: unknown;
  #closed = false;
  #shortOfRoom = false;

  constructor(options: WriterOptions<Rules>) {
    this.#options = options;
    this.#connection = openConnection(options.path, "write");
    try {
      this.#limitSize();
      const { model, identity } = options;
      prepareSchema(this.#connection, identity, model);
      this.#rows = new SqliteRows(this.#connection);
      this.#store = model.open(this.#connection);
      const { rules } = this.#store;
      const seed = this.#connection.prepare("SELECT random() & 4294967295").pluck().get() as number;
      this.#engine = new StateEngine(rules, this.#rows, identity.rememberedRequestsMax, seed);
      this.#beginTransaction = this.#connection.prepare("BEGIN IMMEDIATE");
      this.#commit = this.#connection.prepare("COMMIT");
      this.#load();
      if (readState(this.#connection) === undefined) {
        assertNothingStored(this.#connection);
        writeState(this.#connection, this.#state());
      }
      syncFilesNow(options.path);
      this.#durable = this.#committed;
      this.#workSoon();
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

  get format(): FormatFacts | undefined {
    return this.#engine.format;
  }

  get committed(): Position {
    return this.#committed;
  }

  get durable(): Position {
    return this.#durable;
  }

  /** See `StateMachine.reusableBytes`. */
  get reusableBytes(): number {
    return this.#pragma("freelist_count") * this.#pragma("page_size");
  }

  /** Writes without a log that are not committed yet; no position tells them apart. */
  get hasOfflineWrites(): boolean {
    return !this.#owned && this.#uncommitted > 0;
  }

  digest(): Digest {
    return { position: this.applied, shards: this.#engine.shards() };
  }

  /** @throws StateMachineError as the port says */
  applyBatch(entries: readonly Entry[]): ApplyResult[] {
    this.#begin(entries);
    return this.#end(
      entries,
      this.#applyMending(entries, () => this.#engine.apply(entries)),
    );
  }

  /** See `StateEngine.applyIfShort`. From the first slice to the last nothing else may be called. */
  applyIfShort(entries: readonly Entry[]): ApplyResult[] | Slices<ApplyResult[]> | undefined {
    this.#begin(entries);
    // What is made ready in steps could be needed at once.
    if (this.#store.work?.isLeft) return undefined;
    const results = this.#applyMending(entries, () => this.#engine.applyIfShort(entries));
    if (Array.isArray(results)) return this.#end(entries, results);
    return results && this.#inSlices(entries, results);
  }

  *#inSlices(entries: readonly Entry[], slices: Slices<ApplyResult[]>): Slices<ApplyResult[]> {
    // No timer may be left that would commit half a command; the next commit sets them again.
    this.commit();
    this.#cancelWork?.();
    this.#cancelWork = undefined;
    this.#throwFallback(entries[0]);
    let next: IteratorResult<void, ApplyResult[]>;
    try {
      do {
        yield;
        next = this.#inTransaction(() => slices.next());
      } while (!next.done);
    } catch (error) {
      this.#mendLookUps(entries, error);
      return this.applyBatch(entries);
    }
    return this.#end(entries, next.value);
  }

  #begin(entries: readonly Entry[]): void {
    this.#owned = true;
    this.#throwFailure();
    this.#throwFallback(entries[0]);
  }

  #end(entries: readonly Entry[], results: ApplyResult[]): ApplyResult[] {
    for (const result of results) {
      if (result.ok || result.code !== "TOO_LARGE" || result.replayed) continue;
      const { index, message: reason } = result;
      const text = `[storage] Refused entry ${index}: ${reason}`;
      this.#options.logger.log("warn", "entry_refused", text, { index });
    }
    this.#uncommitted += entries.length;
    const { timers } = this.#options;
    const isDue = this.#shortOfRoom || this.#uncommitted >= COMMIT_ENTRIES_MAX;
    if (timers === undefined || isDue) this.commit();
    else {
      this.#cancelCommit ??= timers.after(this.#commitDelayMs(entries), () => this.#onCommitDue());
    }
    return results;
  }

  #commitDelayMs(entries: readonly Entry[]): number {
    const isBacklog =
      this.#options.model.hasLargeCommands &&
      entries.some(({ payload }) => payload.length >= BACKLOG_ENTRY_BYTES);
    return isBacklog ? BACKLOG_COMMIT_EVERY_MS : COMMIT_EVERY_MS;
  }

  #applyMending<Results>(entries: readonly Entry[], apply: () => Results): Results {
    try {
      return this.#inTransaction(apply);
    } catch (error) {
      this.#mendLookUps(entries, error);
      return this.#inTransaction(apply);
    }
  }

  /**
   * Look-ups that contradict the rows would stop the same entries at every start. They are made anew, and
   * the entries are applied again: here, or by the log's side when more than they was undone.
   * @throws the error, if that was not its cause
   */
  #mendLookUps(entries: readonly Entry[], error: unknown): void {
    if (!isKnownDamage(error) || !isDamagedFile(error.cause)) throw error;
    const mended = mendLookUps(this.#connection);
    if (mended.length === 0) throw error;
    logMended(this.#options.logger, mended);
    this.#load();
    this.#throwFallback(entries[0]);
  }

  #inTransaction<T>(body: () => T): T {
    return this.#guard(() => {
      this.#ensureTransaction();
      return body();
    });
  }

  /** Ends the open transaction, so that readers see everything applied. */
  commit(): Position {
    this.#cancelCommit?.();
    this.#cancelCommit = undefined;
    this.#throwFailure();
    if (!this.#connection.inTransaction) return this.#committed;
    this.#guard(() => {
      this.#forget();
      if (this.#options.timers === undefined)
        while (this.#store.work?.isLeft) this.#store.work.step();
      const state = this.#state();
      this.#store.flush?.();
      writeState(this.#connection, state);
      this.#commit.run();
    });
    this.#committed = this.applied;
    this.#uncommitted = 0;
    logMended(this.#options.logger, this.#store.takeMended?.() ?? []);
    this.#checkpoint();
    this.#cancelSync ??= this.#options.timers?.after(SYNC_EVERY_MS, () => this.#onSyncDue());
    this.#workSoon();
    return this.#committed;
  }

  /** Commits, and waits until that is on the disk. */
  async flush(): Promise<Position> {
    this.commit();
    while (this.#syncing !== undefined) await this.#syncing;
    if (this.#durable.index < this.#committed.index) await this.#sync();
    return this.#durable;
  }

  /** @throws ReplicationError when a log drives this storage */
  write(prepare: (rules: Rules, version: number) => Prepared): Outcome {
    if (this.#owned) throw ownedByLog();
    const outcome = this.#inTransaction(() => this.#engine.write(prepare));
    this.#uncommitted += 1;
    if (this.#uncommitted >= COMMIT_ENTRIES_MAX) this.commit();
    return outcome;
  }

  /** See `ComparableContent.repair`. */
  async repair(records: readonly ContentRecord[], proof?: readonly number[]): Promise<Position> {
    this.commit();
    this.#inTransaction(() => {
      const { content, counts } = this.#store.repair(records);
      if (proof !== undefined) checkProof(content.sums, proof);
      else this.#giveUpDamagedRows();
      this.#engine.recount(content.sums, counts);
    });
    this.commit();
    await this.#sync();
    return this.applied;
  }

  /** Without them it is not known what requests came to, nor what changed: both are refused from here on. */
  #giveUpDamagedRows(): void {
    const { changesFrom, position } = this.#engine.state();
    const window = this.#options.identity.rememberedRequestsMax;
    const kept = {
      floor: changesFloor({ position, changesFrom }, window),
      lastRow: this.#rows.lastRow,
    };
    if (areRowsSound(this.#connection, kept)) return;
    this.#rows.dropApplied(this.#rows.lastRow);
    this.#engine.forgetRows();
  }

  /** See `ComparableContent.mend`. */
  async mend(found: ContentCheck): Promise<readonly string[]> {
    this.commit();
    const mended = mendStore(this.#connection, found);
    if (mended.length === 0) return mended;
    logMended(this.#options.logger, mended);
    this.#load();
    await this.#sync();
    return mended;
  }

  setPosition(position: Position): void {
    if (this.#owned) throw ownedByLog();
    this.#ensureTransaction();
    this.#engine.setPosition(position);
    this.commit();
  }

  /** Lets go of the file for a writer in another thread; what is applied is on the disk. */
  async leave(): Promise<void> {
    await this.flush();
    this.#closed = true;
    this.#cancelCommit?.();
    this.#cancelSync?.();
    this.#cancelWork?.();
    closeWithoutMoving(this.#connection, this.#options.path);
  }

  /**
   * Closes and leaves one file without a -wal beside it, if the disk has room for that. Idempotent.
   * @param options.discard - the state is to be replaced: nothing open is kept
   * @throws StateMachineError when the -wal file of a state to be replaced cannot be emptied
   */
  async close(options: { readonly discard?: boolean } = {}): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    let moved = false;
    try {
      if (options.discard !== true) await this.#flushAtEnd();
      if (this.#connection.inTransaction) this.#connection.exec("ROLLBACK");
      moved = this.#moveAll(options.discard === true);
    } finally {
      this.#cancelCommit?.();
      this.#cancelSync?.();
      this.#cancelWork?.();
      await this.#syncing?.catch(() => {});
      if (moved) this.#connection.close();
      else closeWithoutMoving(this.#connection, this.#options.path);
    }
  }

  /** What the disk has no room for is in the log, which brings it back at the next start. */
  async #flushAtEnd(): Promise<void> {
    try {
      await this.flush();
    } catch (error) {
      if (!this.#owned || !isFull(error)) throw error;
      this.#warn("storage_behind", "The disk is full: the next start applies the rest", error);
    }
  }

  #moveAll(mustBeEmpty: boolean): boolean {
    const { path } = this.#options;
    if (this.#fits()) {
      this.#connection.pragma(`busy_timeout = ${READER_MS_MAX}`);
      const [result] = this.#connection.pragma("wal_checkpoint(TRUNCATE)") as [{ busy: number }];
      if (result.busy === 0) return true;
      if (!mustBeEmpty) return false;
      const message = `${path} cannot be replaced: another program is reading it; close that program`;
      throw new StateMachineError("STORAGE_FAILED", message);
    }
    if (mustBeEmpty) throw new StateMachineError("STORAGE_FULL", `no room to close ${path}`);
    return false;
  }

  #ensureTransaction(): void {
    if (!this.#connection.inTransaction) this.#beginTransaction.run();
  }

  #onCommitDue(): void {
    this.#cancelCommit = undefined;
    try {
      this.commit();
    } catch (error) {
      this.#failure = error;
    }
  }

  /** One step, then entries have their turn. On a disk that is nearly full it waits for room. */
  #workSoon(): void {
    const { timers } = this.#options;
    if (timers === undefined || this.#closed || !this.#store.work?.isLeft) return;
    const run = () => this.#onWorkDue();
    this.#cancelWork ??= this.#shortOfRoom
      ? timers.after(WORK_WITHOUT_ROOM_MS, run)
      : timers.soon(run);
  }

  #onWorkDue(): void {
    this.#cancelWork = undefined;
    try {
      if (this.#shortOfRoom) this.#checkpoint();
      else {
        this.#inTransaction(() => this.#store.work?.step());
        this.#cancelCommit ??= this.#options.timers?.after(COMMIT_EVERY_MS, () =>
          this.#onCommitDue(),
        );
      }
      this.#workSoon();
    } catch (error) {
      this.#failure = error;
      const again = () => this.#onWorkDue();
      this.#cancelWork = this.#options.timers?.after(WORK_WITHOUT_ROOM_MS, again);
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
   * A commit is in the -wal file, not yet safe from a power cut; after this it is. Should a
   * checkpoint begin the -wal file anew meanwhile, it has synced everything itself.
   */
  async #sync(): Promise<void> {
    const upTo = this.#committed;
    this.#syncing = syncWal(this.#options.path);
    try {
      await this.#syncing;
      this.#durable = upTo;
    } catch (error) {
      // Never tried again: the pages may be marked clean although they were lost.
      const failed = new StateMachineError("STORAGE_FAILED", "a sync of the state failed", {
        cause: error,
      });
      this.#failure = failed;
      throw failed;
    } finally {
      this.#syncing = undefined;
    }
  }

  /**
   * The state went back to its last commit after this batch was sent: a batch before it failed, or
   * a reader or timer whose commit failed took the news. The log's side must go back too.
   */
  #throwFallback(first: Entry | undefined): void {
    if (first === undefined || first.index <= this.applied.index + 1) return;
    throw new StateMachineError(
      "STORAGE_FULL",
      `the state fell back to entry ${this.applied.index}`,
    );
  }

  #throwFailure(): void {
    const failure = this.#failure;
    if (failure === undefined) return;
    if (isFull(failure)) this.#failure = undefined;
    throw failure;
  }

  /** Runs `body`; when it fails, everything since the last commit is undone. */
  #guard<T>(body: () => T): T {
    try {
      return body();
    } catch (error) {
      const failure = toStateMachineError(error, this.#options.path);
      this.#options.logger.log("warn", "storage_rolled_back", "[storage] Rolled back", {
        index: this.applied.index,
        committed: this.#committed.index,
        reason: failure instanceof Error ? failure.message : String(failure),
      });
      this.#undo();
      throw failure;
    }
  }

  #state(): EngineState {
    return { ...this.#engine.state(), lastRow: this.#rows.lastRow };
  }

  #undo(): void {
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
    this.#engine.load(
      state,
      this.#rows.requestRows(index - this.#options.identity.rememberedRequestsMax),
    );
    this.#committed = this.#engine.position;
    this.#uncommitted = 0;
  }

  #forget(): void {
    const window = this.#options.identity.rememberedRequestsMax;
    const upTo = this.applied.index - window;
    if (upTo <= this.#droppedTo + window * FORGOTTEN_SHARE) return;
    this.#rows.dropApplied(upTo);
    this.#droppedTo = upTo;
  }

  /** A full disk is no failure here: what is committed stays in the -wal file. */
  #checkpoint(): void {
    try {
      this.#shortOfRoom = freeBytes(dirname(this.#options.path)) < SHORT_OF_ROOM_BYTES;
      this.#moveWal();
    } catch (error) {
      const failure = toStateMachineError(error, this.#options.path);
      if (!isFull(failure)) throw failure;
      this.#warn("checkpoint_failed", "The disk is full: the -wal file was not emptied", failure);
    }
  }

  #moveWal(): void {
    const [now] = this.#connection.pragma("wal_checkpoint(NOOP)") as [
      { readonly log: number; readonly checkpointed: number },
    ];
    if (this.#shortOfRoom) {
      if (now.log >= WAL_PAGES_SMALL && this.#fits()) this.#giveRoomBack();
      return;
    }
    if (now.log < WAL_PAGES_TARGET) return;
    const rest = now.log - now.checkpointed;
    const request = this.#options.requestCheckpoint;
    if (request !== undefined && rest > WAL_PAGES_SMALL && now.log < WAL_PAGES_MAX) request();
    else this.#connection.pragma("wal_checkpoint(PASSIVE)");
  }

  /** Empties the -wal file, unless somebody reads from it just now; the next commit tries again. */
  #giveRoomBack(): void {
    const patience = this.#connection.pragma("busy_timeout", { simple: true });
    this.#connection.pragma("busy_timeout = 0");
    try {
      this.#connection.pragma("wal_checkpoint(TRUNCATE)");
    } finally {
      this.#connection.pragma(`busy_timeout = ${patience}`);
    }
  }

  /** Whether the database can take all that is only in the -wal file yet. */
  #fits(): boolean {
    const { path } = this.#options;
    const sizeBytes = this.#pragma("page_count") * this.#pragma("page_size");
    const growth = Math.max(0, sizeBytes - statSync(path).size);
    return growth === 0 || growth + LEFT_FREE_BYTES_MIN <= freeBytes(dirname(path));
  }

  #pragma(name: "page_count" | "page_size" | "freelist_count"): number {
    return this.#connection.pragma(name, { simple: true }) as number;
  }

  #warn(event: string, message: string, error: unknown): void {
    const reason = error instanceof Error ? error.message : String(error);
    this.#options.logger.log("warn", event, `[storage] ${message}`, { reason });
  }

  #limitSize(): void {
    const most = this.#options.sizeBytesMax;
    if (most === undefined) return;
    const pageSize = this.#connection.pragma("page_size", { simple: true }) as number;
    this.#connection.pragma(`max_page_count = ${Math.floor(most / pageSize)}`);
  }
}

function isKnownDamage(error: unknown): error is StateMachineError {
  return error instanceof StateMachineError && error.code === "STORAGE_DAMAGED";
}

function isFull(error: unknown): boolean {
  return error instanceof StateMachineError && error.code === "STORAGE_FULL";
}

async function syncWal(path: string): Promise<void> {
  // Windows syncs no read-only handle.
  const file = await open(`${path}-wal`, "r+");
  try {
    await file.datasync();
  } finally {
    await file.close();
  }
}

/** What an earlier process wrote and did not sync counts as durable only after this. */
function syncFilesNow(path: string): void {
  // Never the database itself: closing any descriptor of it drops SQLite's locks on it.
  syncFileNow(`${path}-wal`);
  syncDirectoryNow(dirname(path));
}
