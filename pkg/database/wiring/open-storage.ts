import { existsSync, renameSync } from "node:fs";
import { dirname } from "node:path";
import { isActiveActive } from "../../config/config.ts";
import type { Config } from "../../config/index.ts";
import { databaseFile, walDirectory } from "../../data-dir/layout.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { StateMachineError } from "../../replication/ports/index.ts";
import {
  boundProblem,
  listSetAside,
  SET_ASIDE_HINT,
} from "../../replication/set-aside/inventory.ts";
import type { Logger } from "../../runtime/index.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { syncDirectoryNow } from "../../runtime/node/sync-path.ts";
import { threadProgram } from "../../runtime/node/threads.ts";
import { systemClock, systemTimers } from "../../runtime/node/time.ts";
import type { Resolver } from "../../storage/crdt/conflicts/conflict-resolver.ts";
import type { SqliteStorage } from "../../storage/index.ts";
import { openRegionStorage } from "../../storage/open-region-storage.ts";
import { openSqliteStorage } from "../../storage/open-sqlite-storage.ts";
import { firstIndexOf } from "../../wal/index.ts";

/**
 * Opens the storage of the configured mode. A corrupt store is moved aside if it can be rebuilt,
 * either by replaying a complete log or from another node's snapshot.
 * @throws ReplicationError `STORAGE_FAILED` for a corrupt store on a standalone node whose log is
 * compacted, or if the set-aside data has reached its bound
 */
export async function openStorage(
  config: Config,
  logger: Logger,
  resolver?: Resolver,
): Promise<SqliteStorage> {
  try {
    return await open(config, logger, resolver);
  } catch (error) {
    if (!(error instanceof StateMachineError && error.code === "STORAGE_DAMAGED")) throw error;
    const directory = walDirectory({ replicationDir: config.cluster.dataDir });
    const isLogComplete = firstIndexOf({ directory, fileSystem: nodeFileSystem() }) === 1;
    if (config.mode === "standalone" && !isLogComplete) {
      const hint = "nornicctl damage list shows the corrupt data and the next step";
      throw new ReplicationError("STORAGE_FAILED", error.message, { hint }, { cause: error });
    }
    const directories = { dataDir: config.dataDir, replicationDir: config.cluster.dataDir };
    const bound = boundProblem(
      listSetAside(nodeFileSystem(), directories),
      config.setAsideMaxBytes,
    );
    if (bound !== undefined) {
      const message = `${error.message}; the store is not rebuilt, because ${bound}`;
      throw new ReplicationError(
        "STORAGE_FAILED",
        message,
        { hint: SET_ASIDE_HINT },
        { cause: error },
      );
    }
    const kept = setAside(databaseFile(config), systemClock.wallMs());
    const source = isLogComplete ? "the log" : "another node";
    const text = `[storage] The store is corrupt and is rebuilt from ${source}`;
    logger.log("error", "storage_set_aside", text, { reason: error.message, kept });
    return open(config, logger, resolver);
  }
}

/**
 * Moves a corrupt store aside.
 * @returns its new path
 */
export function setAside(path: string, nowMs: number): string {
  if (existsSync(`${path}.damaged-${nowMs}`)) return setAside(path, nowMs + 1);
  const kept = `${path}.damaged-${nowMs}`;
  for (const side of ["-wal", "-shm", ""]) {
    if (existsSync(`${path}${side}`)) renameSync(`${path}${side}`, `${kept}${side}`);
  }
  syncDirectoryNow(dirname(path));
  return kept;
}

async function open(config: Config, logger: Logger, resolver?: Resolver): Promise<SqliteStorage> {
  const options = {
    path: databaseFile(config),
    threads: config.cluster.threads,
    clusterId: config.cluster.clusterId,
    changeHistoryBytes: config.changeHistoryBytes,
    diskReserveBytes: config.diskReserveBytes,
    timers: systemTimers,
    clock: systemClock,
    logger,
  };
  // A function cannot be passed to a worker thread.
  if (isActiveActive(config))
    return openRegionStorage(resolver ? { ...options, resolver, threads: "single" } : options);
  const writerProgram =
    options.threads === "worker" ? threadProgram("node-worker", import.meta.url) : undefined;
  return openSqliteStorage({ ...options, writerProgram });
}
