import { type FileLock, silentLogger, toLogger } from "../runtime/index.ts";
import type { WriterPortSource } from "../state-machine/state-machine-port.ts";
import { graphModel } from "./sqlite/graph/graph-model.ts";
import { SqliteReader } from "./sqlite/graph/sqlite-reader.ts";
import { openFile } from "./sqlite/open-file.ts";
import { SingleThreadStorage } from "./sqlite/single-storage.ts";
import type { SqliteStorage, SqliteStorageOptions } from "./sqlite/sqlite-storage.ts";
import { storeSettings } from "./sqlite/store-options.ts";
import { checkStorageThreads, WorkerStorage } from "./threads/worker-storage.ts";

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
