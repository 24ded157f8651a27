import { existsSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import type { Position } from "../../base/index.ts";
import { invariant } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { OutcomeLog } from "../../replication/outcomes/outcome-log.ts";
import { type ApplyResult, type Entry, StateMachineError } from "../../replication/ports/index.ts";
import type { Evidence } from "../../replication/verification/core/review.ts";
import type { Clock, Random } from "../../runtime/index.ts";
import { systemRandom } from "../../runtime/node/random.ts";
import { syncDirectoryNow, syncFileNow } from "../../runtime/node/sync-path.ts";
import { systemClock } from "../../runtime/node/time.ts";
import { volumeBytes } from "../../runtime/node/volume.ts";
import { numericPragma } from "../../state-machine/sqlite-file/file-size.ts";
import { makePrivate } from "../../state-machine/sqlite-file/make-private.ts";
import { OpenFiles } from "../../state-machine/sqlite-file/open-files.ts";
import { checkSupported, type VersionedFormat } from "../../state-machine/versions.ts";
import { invalid, sqliteCodeOf, toRejection } from "../errors.ts";
import { findCorruption } from "../file/catalog.ts";
import {
  type Connection,
  connect,
  libraryVersion,
  selectColumn,
  withConnection,
} from "../file/connection.ts";
import {
  isFileError,
  recordClose,
  recoverDirectory,
  replaceDatabase,
  temporaryFile,
  toNodeFailure,
  toStorageError,
  wasWrittenSinceClose,
} from "../file/files.ts";
import { createInternalTables, formatOf, type Metadata, readMetadata } from "../file/metadata.ts";
import type { CommandBody } from "../format/command.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import { StatementCounter } from "../statement-counter.ts";
import { Applier } from "./applier.ts";
import { assemble } from "./assemble.ts";
import type { WriterCallbacks } from "./callbacks.ts";
import { keepReplaced } from "./import.ts";
import { dropRowidGuards } from "./rowid-guards.ts";
import { Speculation } from "./speculation.ts";

/** On a small volume, the WAL file is checkpointed when it takes this share. */
const WAL_VOLUME_SHARE = 1 / 32;

export interface WriterDeps {
  readonly file: string;
  readonly newestVersion: number;
  readonly callbacks: WriterCallbacks;
  readonly outcomes?: OutcomeLog | undefined;
  readonly clock?: Clock;
  readonly random?: Pick<Random, "bytes">;
}

export interface WriterStatus
  extends Pick<Metadata, "position" | "timestampMs" | "commandIndex" | "adopted"> {
  readonly format: VersionedFormat;
  /** The id of the last import. */
  readonly imported: string | undefined;
  /** The size of the WAL file before the last batch. */
  readonly walBytes: number;
}

/** Owns the only connection that writes the replica's file. Commits are not synced: the log is. */
export class Writer {
  readonly engine = `SQLite ${libraryVersion()}`;
  readonly statements = new StatementCounter();
  readonly #deps: WriterDeps;
  #connection: Connection;
  readonly #engine: Pick<Evidence, "engine"> = { engine: this.engine };
  #files: OpenFiles;
  #applier: Applier;
  #speculation: Speculation | undefined;
  /** The last entry whose result was returned. After a full disk, the file can be ahead of it. */
  #position: Position;
  /** The results after `#position`. */
  #results: ApplyResult[] = [];
  #synced: Position | undefined;
  #failure: unknown;

  constructor(deps: WriterDeps) {
    this.#deps = deps;
    recoverDirectory(deps.file);
    if (wasWrittenSinceClose(deps.file)) deps.callbacks.onModified();
    this.#connection = openForWriting(deps);
    this.#files = new OpenFiles(deps.file);
    this.#applier = this.#newApplier();
    this.#position = this.#applier.committed;
    this.#failure = this.#applier.corruption;
  }

  /** The id of the open transaction, if its statements bypass the write gate. */
  get localId(): string | undefined {
    return this.#speculation?.localId;
  }

  status(): WriterStatus {
    const { metadata } = this.#applier;
    const { timestampMs, commandIndex, adopted } = metadata;
    const format = Object.assign(formatOf(metadata, this.#deps.newestVersion), this.#engine);
    const { walBytes } = this.#files;
    return {
      position: this.#position,
      walBytes,
      format,
      timestampMs,
      commandIndex,
      adopted,
      imported: metadata.imported?.id,
    };
  }

  applyBatch(entries: readonly Entry[], reportProgress: () => void): ApplyResult[] {
    this.#failure ??= this.#files.check();
    if (this.#failure !== undefined) throw toNodeFailure(this.#failure);
    const last = entries.at(-1);
    if (last === undefined) return [];
    if (entries[0]?.index !== this.#position.index + 1) {
      throw new StateMachineError("STORAGE_FULL", "an earlier batch was not applied");
    }
    try {
      const held = this.#speculation?.handOver(entries) ?? [];
      if (held.length === 0) this.#applier.detectOtherWriters();
      for (const [at, entry] of entries.entries()) {
        if (entry.index <= this.#applier.committed.index) continue;
        const installs = this.#applier.apply(entry, held[at]);
        if (installs !== undefined) this.#install(entry, installs, reportProgress);
        reportProgress();
      }
      this.#applier.commit();
      this.#applier.executor.releaseFreedPages();
      this.#deps.outcomes?.write();
    } catch (thrown) {
      const error = this.#recover(thrown);
      throw isFileError(thrown) ? toNodeFailure(error) : error;
    }
    this.#position = { index: last.index, term: last.term };
    return this.#results.splice(
      0,
      this.#results.findLastIndex(({ index }) => index <= last.index) + 1,
    );
  }

  /**
   * Runs work that is not in the log yet.
   * @throws ReplicationError if only the work has failed; any other error if the writer has
   */
  speculate<T>(work: (speculation: Speculation) => T): T {
    if (this.#failure !== undefined) throw this.#failure;
    const { clock = systemClock, random = systemRandom } = this.#deps;
    this.#speculation ??= new Speculation(this.#applier, clock, random);
    try {
      return work(this.#speculation);
    } catch (thrown) {
      this.discard();
      const rejection = toRejection(thrown);
      if (rejection !== undefined) throw new ReplicationError(rejection.code, rejection.message);
      const error = this.#recover(thrown);
      if (this.#failure !== undefined) throw error;
      const message =
        "the write was not applied, because the disk of the node that ran it is full: free some space";
      throw new ReplicationError("OVERLOADED", message, { retryAfterMs: SQLITE_LIMITS.retryMs });
    }
  }

  /** Rolls that work back. */
  discard(): void {
    if (this.#connection.open) this.#speculation?.discard();
  }

  /** SQLite syncs the main file before it reuses the WAL file, so syncing the latter suffices. */
  flush(): Position {
    const { file, outcomes } = this.#deps;
    this.#failure ??= this.#files.check();
    if (this.#failure === undefined) this.#applier.detectOtherWriters();
    if (this.#failure === undefined) this.#applier.executor.releaseFreedPages();
    if (this.#synced === this.#position) return this.#synced;
    try {
      if (existsSync(`${file}-wal`)) syncFileNow(`${file}-wal`);
    } catch (error) {
      // A second fsync could succeed although the kernel has dropped the pages.
      this.#failure = new StateMachineError("STORAGE_FAILED", `${file} cannot be synced: ${error}`);
    }
    // The failed write was rolled back, and the node keeps running until it has a snapshot.
    const isCorrupt =
      this.#failure instanceof StateMachineError && this.#failure.code === "STORAGE_DAMAGED";
    if (this.#failure !== undefined && !isCorrupt) throw toNodeFailure(this.#failure);
    this.#synced = this.#position;
    outcomes?.compact(this.#synced.index - SQLITE_LIMITS.outcomesKept);
    return this.#synced;
  }

  /**
   * Frees the space of the WAL file, now or as soon as no transaction needs it.
   * @returns how many consecutive attempts have failed
   */
  truncateWal(): number {
    if (this.#failure === undefined) this.#applier.executor.releaseFreedPages(true);
    return this.#applier.executor.failedTruncations;
  }

  /** Replaces the database with a snapshot file. */
  restore(snapshot: string, expected: Position | undefined): WriterStatus {
    const position = checkSnapshot(snapshot, this.#deps.newestVersion);
    if (
      expected !== undefined &&
      (expected.index !== position.index || expected.term !== position.term)
    ) {
      throw invalidSnapshot(`it is at entry ${position.index}, not at ${expected.index}`);
    }
    this.#replace(snapshot);
    this.#deps.outcomes?.clear(position.index);
    this.#position = position;
    this.#results = [];
    this.#failure = this.#applier.corruption;
    return this.status();
  }

  close(): void {
    this.discard();
    this.#deps.outcomes?.close();
    let isRecordable = this.#failure === undefined;
    try {
      if (isRecordable)
        this.#connection.exec("PRAGMA busy_timeout = 0; PRAGMA journal_mode = DELETE");
    } catch {
      // Another program is reading, or the disk is full. The file is valid in WAL mode too.
      isRecordable = false;
    }
    this.#disconnect();
    if (isRecordable) recordClose(this.#deps.file);
  }

  #newApplier(): Applier {
    this.#speculation = undefined;
    const onResult = (entry: Entry, result: ApplyResult, effects?: number): void => {
      this.#deps.outcomes?.record(entry, result, effects);
      this.#results.push(result);
    };
    return new Applier(this.#connection, { ...this.#deps, onResult });
  }

  /** Returns to the last commit. Only a full disk leaves the writer usable. */
  #recover(thrown: unknown): unknown {
    const error = toStorageError(thrown, this.#deps.file);
    this.#failure = error;
    if (this.#connection.inTransaction) this.#connection.exec("ROLLBACK");
    const isFull = error instanceof StateMachineError && error.code === "STORAGE_FULL";
    if (!isFull || !this.#connection.open) return error;
    this.#applier.executor.endTransaction();
    try {
      this.#connection.pragma("wal_checkpoint(TRUNCATE)");
    } catch {
      // It would have freed the space of the failed transaction, but needs some itself.
    }
    this.#applier.executor.functions.close();
    this.#applier = this.#newApplier();
    this.#results = this.#results.filter(({ index }) => index <= this.#applier.committed.index);
    this.#failure = this.#applier.corruption;
    return error;
  }

  /** Replaces the file by that of an adoption or an import, and then applies its entry. */
  #install(entry: Entry, body: CommandBody, reportProgress: () => void): void {
    const { file } = this.#deps;
    const target = temporaryFile(file);
    const applyEntry = (): void => {
      if (this.#applier.corruption) throw this.#applier.corruption;
      invariant(this.#applier.apply(entry) === undefined, "a file must be installed only once");
      this.#applier.commit();
    };
    try {
      this.#applier.commit();
      const isAssembled = assemble(this.#connection, this.#applier.metadata, {
        body,
        target,
        index: entry.index,
        reportProgress,
      });
      const keep = body[0] === "import" ? () => keepReplaced(file, entry.index) : undefined;
      // No snapshot may have the new content at the position before the entry.
      if (isAssembled) this.#replace(target, keep, applyEntry);
      else applyEntry();
    } finally {
      rmSync(target, { force: true });
    }
  }

  #replace(replacement: string, whileClosed?: () => void, beforeReaders?: () => void): void {
    const { file, callbacks } = this.#deps;
    syncFileNow(replacement);
    callbacks.withoutReaders(() => {
      try {
        this.#disconnect();
        whileClosed?.();
        replaceDatabase(file, replacement);
        this.#connection = openForWriting(this.#deps);
        this.#files = new OpenFiles(file);
        this.#applier = this.#newApplier();
      } catch (error) {
        this.#failure = new StateMachineError(
          "STORAGE_FAILED",
          `${file} cannot be replaced: ${error}`,
        );
        throw this.#failure;
      }
      beforeReaders?.();
    });
  }

  #disconnect(): void {
    this.#connection.close();
    this.#applier.executor.functions.close();
  }
}

function openForWriting({ file, newestVersion }: WriterDeps): Connection {
  makePrivate(file);
  const connection = connect(file, "apply");
  try {
    const names = selectColumn(connection, "SELECT name FROM sqlite_schema");
    if (names.length === 0) createInternalTables(connection);
    else if (!names.includes("_nornic_state")) {
      throw invalid(
        `${file} is not a replica: move it elsewhere, and name it in the option "from"`,
      );
    }
    checkSupported(formatOf(readMetadata(connection), newestVersion));
    if (connection.pragma("journal_mode = WAL", { simple: true }) !== "wal") {
      throw new StateMachineError(
        "STORAGE_FAILED",
        `${file} cannot use WAL mode: use a local disk`,
      );
    }
    const walBytes = Math.ceil(volumeBytes(dirname(file)) * WAL_VOLUME_SHARE) || Infinity;
    const walPages = Math.ceil(walBytes / numericPragma(connection, "page_size"));
    connection.exec(
      `PRAGMA synchronous = NORMAL; PRAGMA fullfsync = ON; PRAGMA foreign_keys = ON;
       PRAGMA wal_autocheckpoint = ${Math.min(SQLITE_LIMITS.checkpointPages, walPages)};
       PRAGMA journal_size_limit = ${Math.min(SQLITE_LIMITS.walBytesKept, 2 * walBytes)};
       SELECT 1 FROM _nornic_state`,
    );
    dropRowidGuards(connection);
    syncDirectoryNow(dirname(file));
    return connection;
  } catch (error) {
    connection.close();
    throw toStorageError(error, file);
  }
}

function checkSnapshot(file: string, newestVersion: number): Position {
  try {
    return withConnection(file, (connection) => {
      const metadata = readMetadata(connection);
      checkSupported(formatOf(metadata, newestVersion), "the snapshot");
      const corruption = findCorruption(connection);
      if (corruption !== undefined) throw invalidSnapshot(corruption);
      return metadata.position;
    });
  } catch (error) {
    const isInvalid = /^SQLITE_(ERROR|CORRUPT|NOTADB)/.test(sqliteCodeOf(error) ?? "");
    throw isInvalid ? invalidSnapshot((error as Error).message) : error;
  }
}

function invalidSnapshot(problem: string): StateMachineError {
  return new StateMachineError(
    "SNAPSHOT_INVALID",
    `the snapshot is not a database of openSqlite: ${problem}`,
  );
}
