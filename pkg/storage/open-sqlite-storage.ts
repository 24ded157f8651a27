import { type FileLock, silentLogger, toLogger } from "../runtime/index.js";
import type { WriterPortSource } from "../state-machine/state-machine-port.js";
import { graphModel } from "./sqlite/graph/graph-model.js";
import { SqliteReader } from "./sqlite/graph/sqlite-reader.js";
import { openFile } from "./sqlite/open-file.js";
import { SingleThreadStorage } from "./sqlite/single-storage.js";
import type { SqliteStorage, SqliteStorageOptions } from "./sqlite/sqlite-storage.js";
import { storeSettings } from "./sqlite/store-options.js";
import { checkStorageThreads, WorkerStorage } from "./threads/worker-storage.js";

/**
 * Opens or creates a graph storage. It holds `<path>.lock` until it is closed.
 * @throws StateMachineError `STORAGE_FAILED` if the file is unusable or another process has it open
 */
export async function openSqliteStorage(
  options: SqliteStorageOptions & { readonly threads: "worker" },
): Promise<SqliteStorage & WriterPortSource>;
export async function openSqliteStorage(options: SqliteStorageOptions): Promise<SqliteStorage>;
export async function openSqliteStorage(options: SqliteStorageOptions): Promise<SqliteStorage> {
  if (options.threads === "worker") checkStorageThreads();
  return openFile(options.path, (lock) => openLocked(options, lock));
}

async function openLocked(options: SqliteStorageOptions, lock: FileLock): Promise<SqliteStorage> {
  const logger = toLogger(options.logger) ?? silentLogger;
  const settings = storeSettings(graphModel.name, options);
  const { timers, clock, onFailure, writerProgram } = options;
  const deps = { lock, logger, timers };
  if (options.threads === "worker")
    return new WorkerStorage({ ...deps, settings, writerProgram, onFailure }).open();
  const { rememberedRequestsMax } = settings.identity;
  return new SingleThreadStorage({
    ...deps,
    ...settings,
    clock,
    model: graphModel,
    newReader: (connection) => new SqliteReader(connection, rememberedRequestsMax),
  });
}
