import { rmSync } from "node:fs";
import { type Awaitable, invariant, type Position } from "../../base/index.ts";
import type {
  ComparableContent,
  ContentQuery,
  ContentRecord,
  ContentResults,
  Digest,
  Entry,
  SnapshotReader,
  StateMachine,
} from "../../replication/ports/index.ts";
import type { Logger } from "../../runtime/index.ts";
import { systemTimers } from "../../runtime/node/time.ts";
import type { Remote } from "../../threads/thread-calls.ts";
import { toOperationResult } from "../apply/offline-writes.ts";
import type { CachedRequest } from "../apply/state-engine.ts";
import { RegionalRules } from "../crdt/apply/regional-rules.ts";
import type { ConflictNotifications } from "../crdt/conflicts/notifications.ts";
import type { DecodedCommand } from "../graph/commands.ts";
import type { OperationResult } from "../graph/graph.ts";
import { ignoreCorruption } from "../integrity/corruption.ts";
import { type Connection, openConnection } from "../sqlite/connection.ts";
import { SqliteReader } from "../sqlite/graph/sqlite-reader.ts";
import { latestRegionLog } from "../sqlite/region-log.ts";
import type { GraphCommandRules } from "../sqlite/single-storage.ts";
import {
  checkSnapshot,
  installSnapshot,
  receiveSnapshot,
  restorePath,
} from "../sqlite/snapshot-file.ts";
import { openWriter, type SqliteWriter } from "../sqlite/sqlite-writer.ts";
import { StoreSnapshots } from "../sqlite/store-snapshots.ts";
import type { ReaderCalls } from "./reader-worker.ts";
import { threadModel } from "./thread-models.ts";
import type { StoreSettings } from "./worker-messages.ts";

/** A store's state machine, and the calls of the thread that opened the storage. */
export interface StorageWriter {
  readonly machine: StateMachine;
  /**
   * Opens the database file. Must be called before any other method.
   * @throws StateMachineError if the file is unusable
   */
  open(): Awaitable<void>;
  commit(): Awaitable<Position>;
  write(command: DecodedCommand): Awaitable<OperationResult>;
  conflictNews(after: number): Awaitable<ConflictNotifications>;
  findRequest(requestId: string): Awaitable<CachedRequest | undefined>;
  /** Of the committed users; undefined while a restore replaces the file. */
  usersChecksum(): Awaitable<string | undefined>;
  setPosition(position: Position): Awaitable<void>;
  close(): Awaitable<void>;
}

export type OwnerCalls = { suspend(): Promise<void>; resume(position: Position): void };

export interface WriterDeps {
  readonly settings: StoreSettings;
  /** The thread that opened the storage. It closes the other connections during a restore. */
  readonly owner: Remote<OwnerCalls>;
  /** The maintenance thread, which runs snapshots, scrubs and checkpoints. */
  readonly maintenance: Remote<ReaderCalls>;
  readonly logger: Logger;
}

function soon(): Promise<void> {
  return new Promise((resolve) => void systemTimers.soon(resolve));
}

/**
 * Runs snapshots and integrity scans in the maintenance thread, so that they do not block writes.
 * Applied entries are committed first.
 */
export class BackgroundReader {
  readonly #deps: WriterDeps;
  readonly #commit: () => Awaitable<unknown>;
  readonly snapshots: StoreSnapshots;

  constructor(deps: WriterDeps, commit: () => Awaitable<unknown>) {
    this.#deps = deps;
    this.#commit = commit;
    const { settings, maintenance } = deps;
    this.snapshots = new StoreSnapshots({
      path: settings.path,
      reserveBytes: settings.diskReserveBytes,
      timers: systemTimers,
      verify: (cancelled) => maintenance.call("verify", [cancelled]),
      copy: (target) => maintenance.call("copy", [target]),
    });
  }

  get content(): Pick<Required<ComparableContent>, "fix" | "inspect" | "release" | "check"> {
    const { maintenance } = this.#deps;
    return {
      fix: async () => {
        await this.#commit();
        return maintenance.call("fix", []);
      },
      inspect: <Kind extends keyof ContentResults>(query: ContentQuery & { kind: Kind }) =>
        maintenance.call("inspect", [query]) as Promise<ContentResults[Kind]>,
      release: () => maintenance.call("unfix", []),
      check: async () => {
        await this.#commit();
        return maintenance.call("check", []);
      },
    };
  }

  async snapshot(): Promise<SnapshotReader> {
    await this.#commit();
    return this.snapshots.take();
  }
}

/** A writer that runs in the current thread. */
export class LocalWriter implements StorageWriter {
  readonly machine: StateMachine;
  readonly #deps: WriterDeps;
  #writer: SqliteWriter<GraphCommandRules> | undefined;
  readonly #snapshots: StoreSnapshots;
  #checkpointing: Promise<void> | undefined;
  #isOpen = false;
  #reading: { readonly connection: Connection; readonly reader: SqliteReader } | undefined;

  constructor(deps: WriterDeps) {
    this.#deps = deps;
    const opened = () => this.#opened();
    const reader = new BackgroundReader(deps, () => this.commit());
    this.#snapshots = reader.snapshots;
    this.machine = {
      content: {
        ...reader.content,
        repair: (records: readonly ContentRecord[], proof) => opened().repair(records, proof),
        mend: (found) => opened().mend(found),
      },
      regions: latestRegionLog(() => opened().regions),
      applyBatch: (entries: readonly Entry[]) => this.#snapshots.pace(opened().applyBatch(entries)),
      getWALPosition: (): Position => opened().applied,
      format: () => opened().format,
      durablePosition: (): Position => opened().durable,
      flush: () => opened().flush(),
      reusableBytes: () => opened().reusableBytes,
      digest: (): Digest => opened().digest(),
      snapshot: () => reader.snapshot(),
      restore: (chunks) => this.#snapshots.restore(() => this.#restore(chunks)),
      reclaimSpace: () => opened().reclaimSpace(),
      // The replication layer calls this `close`, which only flushes. Only the code that opened the
      // storage may close the database.
      close: async () => {
        await this.#writer?.flush();
      },
    };
  }

  open(): void {
    const { settings, logger } = this.#deps;
    const requestCheckpoint = () => this.#requestCheckpoint();
    const ports = { timers: systemTimers, logger, requestCheckpoint };
    this.#writer = openWriter({ model: threadModel(settings), ...settings, ...ports });
    this.#isOpen = true;
  }

  /** See `SqliteWriter.applyIfShort`. */
  applyIfShort(entries: readonly Entry[]) {
    return this.#opened().applyIfShort(entries);
  }

  commit(): Position {
    return this.#opened().commit();
  }

  write(command: DecodedCommand): OperationResult {
    const prepare = (rules: GraphCommandRules, version: number) =>
      rules.prepareCommand(command, version);
    return toOperationResult(this.#opened().write(prepare));
  }

  conflictNews(after: number) {
    const { rules } = this.#opened();
    invariant(rules instanceof RegionalRules, "only region storage has conflicts");
    return rules.conflictNews(after);
  }

  findRequest(requestId: string): CachedRequest | undefined {
    return this.#opened().findRequest(requestId);
  }

  /** Uses its own connection, because a corrupt page would fail the writer's open transaction. */
  usersChecksum(): string | undefined {
    if (!this.#isOpen) return undefined;
    if (this.#reading === undefined) {
      const { path, identity } = this.#deps.settings;
      const connection = openConnection(path, "read");
      const reader = new SqliteReader(connection, identity.rememberedRequestsMax);
      this.#reading = { connection, reader };
    }
    return this.#reading.reader.usersChecksum();
  }

  setPosition(position: Position): void {
    this.#opened().setPosition(position);
  }

  async close(): Promise<void> {
    await this.#snapshots.close(() => this.#withoutReader(() => this.#writer?.close()));
  }

  /** Closes this writer, so that a writer in another thread can take over the database file. */
  async detach(): Promise<void> {
    await this.#withoutReader(() => this.#opened().detach());
    this.#writer = undefined;
    await this.#checkpointing;
  }

  /** The writer's connection must be the last to close. */
  async #withoutReader(closeWriter: () => Awaitable<void>): Promise<void> {
    this.#isOpen = false;
    this.#reading?.connection.close();
    this.#reading = undefined;
    await closeWriter();
  }

  #opened(): SqliteWriter<GraphCommandRules> {
    invariant(this.#writer !== undefined, "the writer is open");
    return this.#writer;
  }

  #requestCheckpoint(): void {
    const { maintenance, logger } = this.#deps;
    this.#checkpointing ??= maintenance
      .call("checkpoint", [])
      .catch((error: unknown) => {
        logger.log("warn", "checkpoint_failed", "[storage] A checkpoint failed", {
          reason: String(error),
        });
      })
      .finally(() => {
        this.#checkpointing = undefined;
      });
  }

  async #restore(chunks: AsyncIterable<Uint8Array>): Promise<Position> {
    const { settings } = this.#deps;
    const file = restorePath(settings.path);
    try {
      await receiveSnapshot(chunks, file);
      await checkSnapshot(file, settings.identity, threadModel(settings), soon);
      await this.#install(file);
    } finally {
      rmSync(file, { force: true });
    }
    return this.#opened().applied;
  }

  /** All other connections must close first, or the -wal file cannot be removed. */
  async #install(file: string): Promise<void> {
    const { owner, settings } = this.#deps;
    await owner.call("suspend", []);
    try {
      await this.#withoutReader(() =>
        this.#writer?.close({ discard: true }).catch(ignoreCorruption),
      );
      installSnapshot(file, settings.path);
    } finally {
      try {
        this.open();
      } finally {
        await owner.call("resume", [this.#opened().applied]);
      }
    }
  }
}
