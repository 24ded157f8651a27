import { rmSync } from "node:fs";
import type { Awaitable, LogIndex, Position } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type {
  ApplyResult,
  ComparableContent,
  Digest,
  Entry,
  FormatInfo,
  RegionLog,
  SnapshotReader,
  StateMachine,
} from "../../replication/ports/index.ts";
import type { ReclaimedSpace } from "../../replication/ports/state-machine.ts";
import type { Clock, FileLock } from "../../runtime/index.ts";
import { nextTurn } from "../../runtime/node/time.ts";
import type { CachedRequest, Outcome, Prepared, StateRules } from "../apply/state-engine.ts";
import type { Change } from "../graph/graph.ts";
import { checkApplied, toLaggingError } from "../graph/queries.ts";
import { ignoreCorruption } from "../integrity/corruption.ts";
import { readChanges } from "./applied-rows.ts";
import { type Connection, openConnection } from "./connection.ts";
import { ContentView } from "./integrity/content-view.ts";
import { isWalNearLimit, scrubPace } from "./integrity/scrub-pace.ts";
import { latestRegionLog } from "./region-log.ts";
import {
  checkSnapshot,
  copyDatabase,
  installSnapshot,
  receiveSnapshot,
  restorePath,
  verifyStore,
} from "./snapshot-file.ts";
import { openWriter, type SqliteWriter, type WriterOptions } from "./sqlite-writer.ts";
import { StoreSnapshots } from "./store-snapshots.ts";

export interface MachineOptions<Rules extends StateRules, Reader> extends WriterOptions<Rules> {
  /** The lock on the database file. Released by `close`. */
  readonly lock: FileLock;
  readonly diskReserveBytes?: number | undefined;
  /** The clock of `timers`, by which scrubs are throttled. */
  readonly clock?: Clock | undefined;
  /** @param connection - a read-only connection, which sees committed data */
  readonly newReader: (connection: Connection) => Reader;
}

/** A state machine stored in one SQLite file and run in the calling thread. */
export class StoreMachine<Rules extends StateRules, Reader> implements StateMachine {
  readonly path: string;
  readonly content: ComparableContent;
  readonly regions: RegionLog | undefined;
  readonly #options: MachineOptions<Rules, Reader>;
  #writer: SqliteWriter<Rules>;
  #readConnection: Connection;
  #reader: Reader;
  readonly #view: ContentView;
  readonly #releaseCallbacks = new Set<() => Awaitable<void>>();
  readonly #scrubView: ContentView;
  readonly #snapshots: StoreSnapshots;
  #closing: Promise<void> | undefined;

  constructor(options: MachineOptions<Rules, Reader>) {
    this.path = options.path;
    this.#options = options;
    this.#writer = openWriter(options);
    this.#readConnection = openConnection(options.path, "read");
    this.#reader = options.newReader(this.#readConnection);
    const { model, path, clock, timers } = options;
    const reserveBytes = options.diskReserveBytes;
    this.#snapshots = new StoreSnapshots({
      path,
      // Callers rely on a synchronous `applyBatch`, so a snapshot cannot slow their writes.
      timers: undefined,
      reserveBytes,
      verify: (cancelled) => verifyStore(path, model, this.#pause, cancelled),
      copy: (target) =>
        copyDatabase(this.#readConnection, target, model, this.#pause, reserveBytes),
    });
    const view = new ContentView(model, path, timers?.soon.bind(timers));
    this.#view = view;
    const pace =
      timers && scrubPace({ clock, timers, isUrgent: () => isWalNearLimit(path, reserveBytes) });
    this.#scrubView = new ContentView(model, path, pace);
    this.content = {
      fix: () => {
        this.#commit();
        return view.fix();
      },
      inspect: view.inspect.bind(view),
      release: () => view.close(),
      repair: (records, proof) => this.#writer.repair(records, proof),
      check: () => {
        this.#commit();
        return this.#scrubView.check(reserveBytes);
      },
      mend: (found) => this.#writer.mend(found),
    };
    const regions = () => {
      this.#assertOpen();
      return this.#writer.regions;
    };
    this.regions = regions() && latestRegionLog(regions);
  }

  /**
   * Lets other work run during a long snapshot verification. Does nothing if no timers are
   * configured, as in simulations, whose virtual clock must not advance meanwhile.
   */
  readonly #pause = async (): Promise<void> => {
    if (this.#options.timers !== undefined) await nextTurn();
  };

  applyBatch(entries: readonly Entry[]): readonly ApplyResult[] {
    this.#assertOpen();
    const results = this.#writer.applyBatch(entries);
    void this.#snapshots.pace(results);
    return results;
  }

  /** Restoring a snapshot replaces them. */
  get rules(): Rules {
    this.#assertOpen();
    return this.#writer.rules;
  }

  getWALPosition(): Position {
    return this.#writer.applied;
  }

  format(): FormatInfo | undefined {
    return this.#writer.format;
  }

  findRequest(requestId: string): CachedRequest | undefined {
    this.#assertOpen();
    return this.#writer.findRequest(requestId);
  }

  durablePosition(): Position {
    return this.#writer.durable;
  }

  async flush(): Promise<Position> {
    this.#assertOpen();
    return this.#writer.flush();
  }

  reusableBytes(): number {
    return this.#writer.reusableBytes;
  }

  setWALPosition(position: Position): void {
    this.#assertOpen();
    this.#writer.setPosition(position);
  }

  digest(): Digest {
    return this.#writer.digest();
  }

  async snapshot(): Promise<SnapshotReader> {
    this.#commit();
    return this.#snapshots.take();
  }

  reclaimSpace(): ReclaimedSpace {
    this.#assertOpen();
    return this.#writer.reclaimSpace();
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<Position> {
    this.#assertOpen();
    return this.#snapshots.restore(() => this.#restore(chunks));
  }

  async #restore(chunks: AsyncIterable<Uint8Array>): Promise<Position> {
    const file = restorePath(this.path);
    try {
      await receiveSnapshot(chunks, file);
      const { identity, model } = this.#options;
      await checkSnapshot(file, identity, model, this.#pause);
      for (const release of this.#releaseCallbacks) await release();
      this.#view.close();
      this.#scrubView.close();
      this.#readConnection.close();
      await this.#writer.close({ discard: true }).catch(ignoreCorruption);
      installSnapshot(file, this.path);
    } finally {
      rmSync(file, { force: true });
      if (!this.#readConnection.open) this.#reopen();
    }
    return this.#writer.applied;
  }

  /** See `GraphReader.changes`. */
  async readChanges<E>(
    after: LogIndex | Position,
    limit: number,
    charsMax?: number,
  ): Promise<readonly Change<E>[]> {
    this.#commit();
    const { rememberedRequestsMax } = this.#options.identity;
    return readChanges<E>(this.#readConnection, rememberedRequestsMax, after, limit, charsMax);
  }

  /** Performs an offline write, bypassing the log. */
  write(prepare: (rules: Rules, version: number) => Prepared): Outcome {
    this.#assertOpen();
    return this.#writer.write(prepare);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Commits first, so that the reader sees all applied entries. */
  latest(): { readonly reader: Reader; readonly position: Position } {
    return { position: this.#commit(), reader: this.#reader };
  }

  /** Returns a reader that sees at least log position `atLeast`, committing first if necessary. */
  readerAt(atLeast: Position): Reader {
    this.committed(atLeast);
    return this.#reader;
  }

  /** See `SqliteStorage.onRelease`. */
  onRelease(release: () => Awaitable<void>): () => void {
    this.#releaseCallbacks.add(release);
    return () => void this.#releaseCallbacks.delete(release);
  }

  /** See `SqliteStorage.committed`. Offline writes have no position, so they force a commit. */
  committed(atLeast: Position): Position {
    this.#assertOpen();
    checkApplied(this.#writer.applied, atLeast);
    if (atLeast.index > this.#writer.committed.index || this.#writer.hasOfflineWrites) {
      try {
        this.#writer.commit();
      } catch (error) {
        throw toLaggingError(error, atLeast);
      }
    }
    return this.#writer.committed;
  }

  async #close(): Promise<void> {
    try {
      this.#view.close();
      this.#scrubView.close();
      this.#readConnection.close();
      await this.#snapshots.close(() => this.#writer.close());
    } finally {
      this.#options.lock.release();
    }
  }

  #commit(): Position {
    this.#assertOpen();
    return this.#writer.commit();
  }

  #reopen(): void {
    this.#writer = openWriter(this.#options);
    this.#readConnection = openConnection(this.path, "read");
    this.#reader = this.#options.newReader(this.#readConnection);
  }

  #assertOpen(): void {
    if (this.#closing !== undefined) throw new ReplicationError("CLOSED", "the storage is closed");
  }
}
