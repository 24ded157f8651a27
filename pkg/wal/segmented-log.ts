import {
  invariant,
  isNoSpace,
  type LogIndex,
  type Position,
  type Term,
  toLogIndex,
} from "../base/index.ts";
import {
  type Entry,
  type HardState,
  LogError,
  type LogOutline,
  type LogStore,
} from "../replication/ports/index.ts";
import type { Clock, FileLock, FileSystem, Logger, Metrics } from "../runtime/index.ts";
import {
  type ActiveSegment,
  createInitialSegment,
  createNextSegment,
  type RecoveredLog,
  toSegment,
} from "./active-segment.ts";
import { EntryReader } from "./entry-reader.ts";
import { EntryTail } from "./entry-tail.ts";
import { closedError, fatalError, toLogError } from "./errors.ts";
import { RECORD_TYPES } from "./format.ts";
import { LOG_LIMITS } from "./limits.ts";
import type { LogMap } from "./log-map.ts";
import type { Identity, Segment } from "./log-scan.ts";
import { createLogMetrics, type LogMetrics } from "./metrics.ts";
import { assertEntries, assertHardState, differsOnlyInCommit } from "./preconditions.ts";
import { RecordBatch } from "./record-batch.ts";
import { addEntries, addHardState, carryCommit, SegmentAppend } from "./segment-append.ts";
import { SyncQueue } from "./sync-queue.ts";

export interface SegmentedLogOptions {
  /** The directory of the segment files; created if missing. */
  readonly directory: string;
  readonly fileSystem: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly clusterId: string;
  /** Replication group of the log, if a node has several. Default: 0. */
  readonly group?: number;
  /** A segment of at least this size is rotated at the next sync. */
  readonly segmentBytesMax?: number | undefined;
  /**
   * A segment is also rotated once it holds this many entries, at most once per second. 0 or
   * omitted: no limit.
   */
  readonly segmentEntriesMax?: number;
}

const EMPTY = new Uint8Array(0);
const ROTATION_INTERVAL_MS_MIN = 1_000;

/** A node's write-ahead log, stored in segment files. `LogStore` specifies each method. */
export class SegmentedLog implements LogStore {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #metrics: LogMetrics;
  readonly #identity: Identity;
  readonly #segmentBytesMax: number;
  readonly #segmentEntriesMax: number;
  /** The last index and the monotonic time at this process's last rotation. */
  #lastRotation = { index: 0, atMs: Number.NEGATIVE_INFINITY };
  #rotationRequested = false;
  readonly #lock: FileLock;
  readonly #map: LogMap;
  readonly #tail = new EntryTail();
  readonly #reader: EntryReader;
  readonly #batch = new RecordBatch();
  /** Closed segments, oldest first. */
  #older: Segment[];
  #active: ActiveSegment;
  #hardState: HardState;
  #durable: number;
  /** The index that the sync in flight will make durable. A concurrent truncation lowers it. */
  #syncing = 0;
  readonly #syncs = new SyncQueue(() => this.#syncOnce());
  /**
   * Whether a failed write was truncated from the file and that truncation is not yet durable.
   * Appends are refused until the next sync.
   */
  #rollbackPending = false;
  #failure: LogError | undefined;
  #sealed: boolean;
  #closing: Promise<void> | undefined;
  #exclusive = false;

  constructor(
    options: SegmentedLogOptions,
    identity: Identity,
    lock: FileLock,
    recovered: RecoveredLog,
  ) {
    this.#fileSystem = options.fileSystem;
    this.#directory = options.directory;
    this.#logger = options.logger;
    this.#clock = options.clock;
    this.#metrics = createLogMetrics(options.metrics);
    this.#identity = identity;
    this.#segmentBytesMax = options.segmentBytesMax ?? LOG_LIMITS.segmentBytes;
    this.#segmentEntriesMax = options.segmentEntriesMax || Number.POSITIVE_INFINITY;
    this.#lock = lock;
    this.#map = recovered.map;
    this.#older = recovered.older;
    this.#active = recovered.active;
    this.#hardState = recovered.hardState;
    this.#durable = recovered.map.lastIndex;
    this.#sealed = recovered.sealed;
    this.#reader = new EntryReader(options.fileSystem, options.directory, (sequence) =>
      this.#nameOf(sequence),
    );
    this.#metrics.position.set(this.#durable);
  }

  get firstIndex(): LogIndex {
    return toLogIndex(this.#map.base.index + 1);
  }
  get base(): Position {
    return this.#map.base;
  }
  get last(): Position {
    return this.#map.last;
  }
  get durableIndex(): LogIndex {
    return this.#durable as LogIndex;
  }
  get hardState(): HardState {
    return this.#hardState;
  }
  get sizeBytes(): number {
    return this.#older.reduce((sum, { sizeBytes }) => sum + sizeBytes, this.#active.sizeBytes);
  }

  bytesAfter(index: number): number {
    const first = Math.max(index + 1, this.firstIndex);
    if (first > this.#map.lastIndex) return 0;
    const { sequence, offset } = this.#map.locate(first);
    const earlier = this.#older.filter((segment) => segment.sequence < sequence);
    return earlier.reduce((rest, { sizeBytes }) => rest - sizeBytes, this.sizeBytes - offset);
  }

  append(entries: readonly Entry[]): void {
    this.#checkOpen();
    assertEntries(entries, this.#map.last, this.#active.sizeBytes);
    if (entries.length === 0) return;
    this.#indexEntries(
      entries,
      this.#write((to) => addEntries(to, entries)),
    );
  }

  saveHardState(state: HardState): void {
    this.#checkOpen();
    assertHardState(this.#hardState, state);
    this.#write((to) => addHardState(to, state));
    this.#hardState = state;
  }

  extend(state: HardState, entries: readonly Entry[]): void {
    const before = this.#hardState;
    if (!differsOnlyInCommit(before, state)) {
      this.saveHardState(state);
      this.append(entries);
      return;
    }
    this.#checkOpen();
    assertHardState(before, state);
    assertEntries(entries, this.#map.last, this.#active.sizeBytes);
    const offsets = this.#write((to) => {
      if (state.commit > before.commit) carryCommit(to, state);
      return addEntries(to, entries);
    });
    this.#hardState = state;
    this.#indexEntries(entries, offsets);
  }

  #indexEntries(entries: readonly Entry[], offsets: readonly number[]): void {
    for (let i = 0; i < entries.length; i += 1) {
      const entry = entries[i] as Entry;
      this.#map.add(this.#active.sequence, entry.index, entry.term, offsets[i] as number);
      if (entry.kind === "config") this.#map.markConfig();
      this.#tail.push(entry);
    }
  }

  sync(): Promise<LogIndex> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#closing !== undefined) return Promise.reject(closedError());
    invariant(!this.#exclusive, "no sync is requested during a reset");
    return this.#syncs.request();
  }

  truncateSuffix(from: LogIndex): void {
    this.#checkOpen();
    const map = this.#map;
    invariant(from > this.#hardState.commit, "no committed entry is ever taken back");
    invariant(from > map.base.index, "a truncation starts after the log's base");
    if (from > map.lastIndex) return;
    const termBefore = map.termAt(from - 1);
    invariant(
      termBefore !== undefined,
      "the entry before a truncation is in the log or is its base",
    );
    this.#write((to) => to.add(RECORD_TYPES.truncate, from, termBefore, EMPTY));
    map.truncate(from, termBefore);
    this.#tail.truncate(from);
    this.#reader.reset();
    this.#durable = Math.min(this.#durable, from - 1);
    this.#syncing = Math.min(this.#syncing, from - 1);
  }

  async truncatePrefix(upTo: LogIndex): Promise<void> {
    this.#checkOpen();
    invariant(upTo <= this.#map.lastIndex, "a dropped prefix ends at or before the last index");
    if (this.#active.durableBytes === 0) await this.sync();
    const drop: Segment[] = [];
    for (const segment of this.#older) {
      if (this.#map.lastIndexIn(segment.sequence) > upTo) break;
      drop.push(segment);
    }
    if (drop.length === 0) return;
    this.#older = this.#older.slice(drop.length);
    this.#map.dropBelow((this.#older[0] ?? this.#active).sequence);
    this.#reader.reset();
    await this.#removeAll(drop);
    this.#logger.log("info", "wal_prefix_dropped", "old segments were removed", {
      segments: drop.length,
      firstIndex: this.#map.base.index + 1,
    });
  }

  async beginSegment(): Promise<void> {
    this.#checkOpen();
    this.#rotationRequested = true;
    await this.sync();
  }

  async reset(base: Position, committed?: LogIndex): Promise<void> {
    this.#checkOpen();
    invariant(!this.#exclusive, "one reset at a time");
    if (this.#syncs.isRunning || this.#rollbackPending) await this.sync();
    this.#checkOpen();
    this.#exclusive = true;
    try {
      const old = this.#active;
      const commit = toLogIndex(Math.max(committed ?? this.#hardState.commit, base.index));
      const hardState = { ...this.#hardState, commit };
      this.#active = await createInitialSegment(this.#fileSystem, this.#directory, {
        identity: this.#identity,
        sequence: old.sequence + 1,
        base,
        previousBytes: 0,
        reset: true,
        hardState,
      });
      old.file.close();
      const drop = [...this.#older, toSegment(old)];
      this.#older = [];
      this.#hardState = hardState;
      this.#map.reset(base);
      this.#tail.clear();
      this.#reader.reset();
      this.#durable = base.index;
      this.#sealed = false;
      this.#metrics.position.set(base.index);
      await this.#removeAll(drop);
    } catch (error) {
      if (error instanceof LogError && error.code === "LOG_FULL") throw error;
      throw this.#fail("the log could not be reset", error);
    } finally {
      this.#exclusive = false;
    }
  }

  termAt(index: LogIndex): Term | undefined {
    return this.#map.termAt(index) as Term | undefined;
  }

  outline(): LogOutline {
    return this.#map.outline();
  }

  read(from: LogIndex, to: LogIndex, bytesMax: number): Entry[] {
    if (this.#closing !== undefined) throw closedError();
    if (from <= this.#map.base.index) {
      const first = this.#map.base.index + 1;
      throw new LogError("COMPACTED", `entry ${from} was compacted; the log begins at ${first}`);
    }
    const last = Math.min(to, this.#map.lastIndex);
    const batch = { entries: [] as Entry[], bytesLeft: bytesMax };
    let next: number | undefined = from;
    const tailFirst = this.#tail.first;
    while (next !== undefined && next <= last && next < tailFirst) {
      next = this.#reader.readInto(this.#map, next, Math.min(last, tailFirst - 1), batch);
    }
    if (next !== undefined) this.#tail.readInto(next, last, batch);
    return batch.entries;
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #checkOpen(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#closing !== undefined) throw closedError();
    invariant(!this.#exclusive, "nothing is written during a reset");
    if (this.#rollbackPending) {
      throw new LogError(
        "LOG_FULL",
        "the disk was full, and the rollback of the failed append is not durable yet; try again",
      );
    }
  }

  #write<T>(fill: (append: SegmentAppend) => T): T {
    this.#sealed = false;
    try {
      const append = new SegmentAppend(this.#active, this.#batch);
      const result = fill(append);
      append.finish();
      return result;
    } catch (error) {
      throw this.#rollBackAppend(error);
    }
  }

  #rollBackAppend(cause: unknown): LogError {
    if (!isNoSpace(cause)) return this.#fail("a write to the log failed", cause);
    try {
      this.#active.file.truncate(this.#active.sizeBytes);
    } catch (error) {
      return this.#fail("the disk is full and the partial write could not be truncated", error);
    }
    this.#rollbackPending = true;
    this.#syncs.request().catch(() => {});
    this.#logger.log("warn", "wal_full", "No disk space for the log; nothing was appended", {
      segment: this.#active.name,
    });
    return toLogError("no space for the log", cause);
  }

  async #syncOnce(): Promise<LogIndex> {
    try {
      if (this.#failure !== undefined) throw this.#failure;
      return await this.#syncActive();
    } catch (error) {
      throw this.#fail("a sync of the log failed", error);
    }
  }

  async #syncActive(): Promise<LogIndex> {
    const isRollback = this.#rollbackPending;
    const rotated = !isRollback && (this.#rotationRequested || this.#isSegmentFull());
    if (rotated) {
      this.#rotationRequested = false;
      this.#lastRotation = { index: this.#map.lastIndex, atMs: this.#clock.monotonicMs() };
    }
    const closed = rotated ? this.#rotate() : undefined;
    const active = this.#active;
    const { sizeBytes } = active;
    this.#syncing = this.#map.lastIndex;
    const startMs = this.#clock.monotonicMs();
    if (closed !== undefined) {
      await closed.file.sync();
      closed.file.close();
    }
    await active.file.sync();
    if (rotated) await this.#fileSystem.syncDirectory(this.#directory);
    if (this.#failure !== undefined) throw this.#failure;
    this.#metrics.syncSeconds.observe((this.#clock.monotonicMs() - startMs) / 1000);
    if (this.#syncing > this.#durable) {
      this.#metrics.batchEntries.observe(this.#syncing - this.#durable);
    }
    active.durableBytes = sizeBytes;
    this.#durable = this.#syncing;
    if (isRollback) this.#rollbackPending = false;
    this.#metrics.position.set(this.#durable);
    return this.#durable as LogIndex;
  }

  #isSegmentFull(): boolean {
    if (this.#active.sizeBytes >= this.#segmentBytesMax) return true;
    const { index, atMs } = this.#lastRotation;
    const entries = this.#map.lastIndex - Math.max(index, this.#map.base.index);
    if (entries < this.#segmentEntriesMax) return false;
    return this.#clock.monotonicMs() - atMs >= ROTATION_INTERVAL_MS_MIN;
  }

  /**
   * Starts a new segment.
   * @returns the previous segment; undefined if the disk has no space for a new one
   */
  #rotate(): ActiveSegment | undefined {
    const before = this.#active;
    try {
      this.#active = createNextSegment(this.#fileSystem, this.#directory, {
        identity: this.#identity,
        sequence: before.sequence + 1,
        base: this.#map.last,
        previousBytes: before.sizeBytes,
        reset: false,
        hardState: this.#hardState,
      });
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      this.#logger.log(
        "warn",
        "wal_full",
        "No disk space for a new segment; the current one keeps growing",
        {
          segment: before.name,
        },
      );
      return undefined;
    }
    this.#older.push(toSegment(before));
    return before;
  }

  /** Removes segments oldest first and syncs each removal, so that a crash leaves no gap. */
  async #removeAll(segments: readonly Segment[]): Promise<void> {
    try {
      for (const { path } of segments) {
        this.#fileSystem.remove(path);
        await this.#fileSystem.syncDirectory(this.#directory);
      }
    } catch (error) {
      throw this.#fail("old segments could not be removed", error);
    }
  }

  async #close(): Promise<void> {
    try {
      if (this.#failure !== undefined) throw this.#failure;
      await this.#syncs.request();
      if (!this.#sealed) {
        this.#write((to) => addHardState(to, this.#hardState, RECORD_TYPES.seal));
        await this.#syncs.request();
      }
    } catch (error) {
      if (!(error instanceof LogError && error.code === "LOG_FULL")) throw error;
      await this.#syncs.request();
    } finally {
      await this.#syncs.idle();
      this.#reader.reset();
      this.#active.file.close();
      this.#lock.release();
    }
  }

  #nameOf(sequence: number): string {
    if (sequence === this.#active.sequence) return this.#active.name;
    const segment = this.#older.find((candidate) => candidate.sequence === sequence);
    invariant(segment !== undefined, "a live entry is in a retained segment");
    return segment.name;
  }

  #fail(message: string, cause: unknown): LogError {
    if (this.#failure === undefined) {
      this.#failure = fatalError(message, cause, this.#active.name);
      this.#logger.log("error", "wal_failed", this.#failure.message, {
        segment: this.#active.name,
      });
    }
    return this.#failure;
  }
}
