import type { Awaitable } from "../base/index.ts";
import { ReplicationError } from "../replication/errors.ts";
import type { RegionLog } from "../replication/ports/index.ts";
import { type FileLock, silentLogger, toLogger } from "../runtime/index.ts";
import type { WriterPortSource } from "../state-machine/state-machine-port.ts";
import type { RegionalOptions } from "./crdt/apply/open-session.ts";
import type { RegionalRules } from "./crdt/apply/regional-rules.ts";
import type { Region } from "./crdt/codec/region-record.ts";
import type { Conflict } from "./crdt/conflicts/conflict.ts";
import type { Image, Resolver } from "./crdt/conflicts/conflict-resolver.ts";
import type { ConflictNotifications } from "./crdt/conflicts/notifications.ts";
import type { Choice } from "./crdt/conflicts/resolve-conflict.ts";
import { REGION_RULES, type RegionRules } from "./crdt/merge/rules.ts";
import type { WriterRegionLog } from "./crdt/store/region-log.ts";
import { regionModel } from "./crdt/store/region-model.ts";
import {
  type ConflictPage,
  type EndedConflict,
  RegionFileReader,
} from "./crdt/store/region-reader.ts";
import { openFile } from "./sqlite/open-file.ts";
import { latestRegionLog } from "./sqlite/region-log.ts";
import { SingleThreadStorage } from "./sqlite/single-storage.ts";
import type { SqliteStorage, SqliteStorageOptions } from "./sqlite/sqlite-storage.ts";
import { storeSettings } from "./sqlite/store-options.ts";
import { checkStorageThreads, WorkerStorage } from "./threads/worker-storage.ts";

/** Reads of cross-region write conflicts. They reflect all applied entries. */
export interface ConflictReads {
  /**
   * Returns unresolved conflicts, ordered by key and grouped by entity. `limit` counts entities.
   */
  conflicts(after: string, limit: number): Awaitable<ConflictPage>;
  /** Finds an unresolved conflict by id. */
  conflict(id: string): Awaitable<Conflict | undefined>;
  /** Returns the resolved conflicts that are still retained, newest first. */
  endedConflicts(after: string, limit: number): Awaitable<ConflictPage<EndedConflict>>;
  /** @internal */
  deletedNode(id: string): Awaitable<Image | undefined>;
  /** @internal Whether the resolution would change the data. It fails as the command would. */
  previewResolution(id: string, choice: Choice, level: number): Awaitable<boolean>;
  /**
   * Returns the conflict notifications whose sequence number is above `after`. Only conflicts seen
   * by this node since the file was opened are covered.
   */
  conflictNews(after: number): Awaitable<ConflictNotifications>;
}

/** The graph of a region in one SQLite file. */
export interface RegionStorage extends SqliteStorage, ConflictReads {
  readonly regions: RegionLog;
}

export interface RegionStorageOptions extends Omit<SqliteStorageOptions, "threads"> {
  /**
   * `worker` runs writes and long reads in worker threads; `single`, the default, uses the calling
   * thread.
   */
  readonly threads?: SqliteStorageOptions["threads"] | undefined;
  /**
   * Custom conflict resolver; overrides the configured strategy. It must be the same function on
   * every node of every region. Requires `threads: "single"`: functions cannot cross threads.
   */
  readonly resolver?: Resolver | undefined;
  /**
   * Replaces the CRDT merge rules, for fault injection in tests. Requires `threads: "single"`.
   * @internal
   */
  readonly rules?: RegionRules | undefined;
  /** @internal For a tool that copies or checks the store, and therefore needs no resolver. */
  readonly isOffline?: boolean | undefined;
}

/**
 * Opens or creates the storage of a node in multi-region mode. An existing graph store is converted
 * to the multi-region format, but records no cross-region changes until a log command bootstraps
 * the region.
 * @throws StateMachineError `STORAGE_FAILED` if the file is unusable or another process has it open
 * @throws ReplicationError `INVALID` if a resolver is combined with worker threads
 */
export function openRegionStorage(
  options: RegionStorageOptions & { readonly threads: "worker" },
): Promise<RegionStorage & WriterPortSource>;
export function openRegionStorage(
  options: RegionStorageOptions & { readonly threads?: "single" | undefined },
): Promise<SingleThreadRegion>;
export function openRegionStorage(options: RegionStorageOptions): Promise<RegionStorage>;
export async function openRegionStorage(options: RegionStorageOptions): Promise<RegionStorage> {
  if (options.threads === "worker" && (options.resolver ?? options.rules) !== undefined) {
    throw new ReplicationError(
      "INVALID",
      'a resolver function cannot be passed to a worker thread: open the storage with threads "single"',
    );
  }
  if (options.threads === "worker") checkStorageThreads();
  return openFile(options.path, (lock) => openLocked(options, lock));
}

function openLocked(options: RegionStorageOptions, lock: FileLock): Awaitable<RegionStorage> {
  const { timers, clock, resolver, onFailure } = options;
  const deps = { lock, logger: toLogger(options.logger) ?? silentLogger, timers };
  const settings = storeSettings("region", options);
  if (options.threads === "worker")
    return new WorkerRegion({ ...deps, settings, onFailure }).open();
  const regional: RegionalOptions = { rules: options.rules ?? REGION_RULES, resolver };
  const { rememberedRequestsMax } = settings.identity;
  return new SingleThreadRegion({
    ...deps,
    ...settings,
    clock,
    model: regionModel(regional, options.isOffline),
    newReader: (connection) => new RegionFileReader(connection, rememberedRequestsMax, regional),
  });
}

/** Region storage that runs entirely in the calling thread. */
export class SingleThreadRegion
  extends SingleThreadStorage<RegionalRules, RegionFileReader>
  implements RegionStorage
{
  declare readonly regions: Pick<WriterRegionLog, keyof RegionLog>;

  /** The region's settings and replication metadata; undefined before bootstrap. */
  region(): Region | undefined {
    return this.latest().region();
  }

  conflicts(after: string, limit: number): ConflictPage {
    return this.latest().conflicts(after, limit);
  }

  conflict(id: string): Conflict | undefined {
    return this.latest().conflict(id);
  }

  endedConflicts(after: string, limit: number): ConflictPage<EndedConflict> {
    return this.latest().endedConflicts(after, limit);
  }

  deletedNode(id: string): Image | undefined {
    return this.latest().deletedNode(id);
  }

  /** @internal */
  previewResolution(id: string, choice: Choice, level: number): boolean {
    return this.latest().previewResolution(id, choice, level);
  }

  conflictNews(after: number): ConflictNotifications {
    return this.rules.conflictNews(after);
  }
}

class WorkerRegion extends WorkerStorage implements RegionStorage {
  readonly regions = latestRegionLog(() => this.live().regions);

  conflicts(after: string, limit: number): Promise<ConflictPage> {
    return this.scan("conflicts", after, limit);
  }

  conflict(id: string): Promise<Conflict | undefined> {
    return this.scan("conflict", id);
  }

  endedConflicts(after: string, limit: number): Promise<ConflictPage<EndedConflict>> {
    return this.scan("endedConflicts", after, limit);
  }

  deletedNode(id: string): Promise<Image | undefined> {
    return this.scan("deletedNode", id);
  }

  previewResolution(id: string, choice: Choice, level: number): Promise<boolean> {
    return this.scan("previewResolution", id, choice, level);
  }

  conflictNews(after: number): Promise<ConflictNotifications> {
    return this.callWriter("conflictNews", after);
  }
}
