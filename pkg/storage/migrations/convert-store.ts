import { rmSync } from "node:fs";
import { StateMachineError } from "../../replication/ports/index.ts";
import type { Logger } from "../../runtime/index.ts";
import type { StateRules } from "../apply/state-engine.ts";
import {
  type Connection,
  openConnection,
  readStore,
  withWriteConnection,
} from "../sqlite/connection.ts";
import { logRepaired, selfRepairRecords } from "../sqlite/integrity/self-repair.ts";
import type { SqliteModel } from "../sqlite/model.ts";
import { openFile } from "../sqlite/open-file.ts";
import { isEmptyFile, openProblem, type StoreIdentity, storedFormat } from "../sqlite/schema.ts";
import {
  installSnapshot,
  removeLeftovers,
  restorePath,
  snapshotPath,
} from "../sqlite/snapshot-file.ts";
import { toStateMachineError } from "../sqlite/sqlite-error.ts";
import { type Conversion, copyTables, type OnProgress } from "./copy-tables.ts";
import { toIntegerKeys } from "./to-integer-keys.ts";

interface OpenOptions {
  readonly path: string;
  readonly identity: StoreIdentity;
  readonly model: Pick<SqliteModel<StateRules>, "layout" | "growsFrom">;
  readonly logger: Logger;
}

/**
 * Opens the write connection of a store, after converting a file in an older layout. A file that
 * will be refused for another reason is left as it is.
 */
export function openInCurrentLayout(options: OpenOptions): Connection {
  const { path } = options;
  const connection = openConnection(path, "write");
  try {
    if (!needsConversion(connection, options)) return connection;
  } catch (error) {
    connection.close();
    throw toStateMachineError(error, path);
  }
  connection.close();
  convertToCurrent(options);
  return openConnection(path, "write");
}

/**
 * Lets an offline command read a graph store without changing it. A store in the older layout is
 * read through a converted copy.
 * @param use - receives the path to open, and must close the store
 */
export async function keepingLayout<T>(
  path: string,
  use: (path: string) => Promise<T>,
): Promise<T> {
  const isOlder = (file: Connection) =>
    !isEmptyFile(file) && storedFormat(file).layout < toIntegerKeys.layout;
  if (!readStore(path, isOlder)) return use(path);
  return openFile(path, async (lock) => {
    const copy = snapshotPath(path, 0);
    try {
      copyTables(path, copy, toIntegerKeys);
      const result = await use(copy);
      lock.release();
      return result;
    } finally {
      removeLeftovers(path);
    }
  });
}

function needsConversion(connection: Connection, { identity, model }: OpenOptions): boolean {
  if (isEmptyFile(connection) || storedFormat(connection).layout >= model.layout) return false;
  return openProblem(connection, identity, model.growsFrom?.name) === undefined;
}

function convertToCurrent({ path, logger }: OpenOptions): void {
  const { layout } = toIntegerKeys;
  const start = `[storage] Converting ${path} to layout ${layout}`;
  logger.log("info", "storage_converting", start, { layout });
  const onProgress: OnProgress = (rows, total) => {
    const text = `[storage] Converted ${rows} of ${total} rows`;
    logger.log("info", "storage_converting", text, { layout, rows, total });
  };
  // The new indexes are built from the records. A corrupt id would hide its record from commands.
  const repair = (copy: string) => logRepaired(logger, selfRepairRecords(copy));
  convertInPlace(path, toIntegerKeys, onProgress, repair);
  logger.log("info", "storage_converted", `[storage] Converted to layout ${layout}`, { layout });
}

/**
 * Replaces a store by its copy in another layout, with one rename. A crash leaves either file, and
 * at most a temporary one, which every version deletes at its next start.
 * @param path - a store whose lock the caller holds, without open connections
 * @param prepare - runs on the complete copy before it replaces the store
 */
export function convertInPlace(
  path: string,
  conversion: Conversion,
  onProgress: OnProgress,
  prepare?: (copy: string) => void,
): void {
  const copy = restorePath(path);
  try {
    copyTables(path, copy, conversion, onProgress);
    prepare?.(copy);
    emptyWal(path);
    installSnapshot(copy, path);
  } catch (error) {
    rmSync(copy, { force: true });
    throw toStateMachineError(error, path);
  }
}

/** The -wal file is removed before the rename, so the old file must be complete without it. */
function emptyWal(path: string): void {
  withWriteConnection(path, (connection) => {
    const [result] = connection.pragma("wal_checkpoint(TRUNCATE)") as [{ busy: number }];
    if (result.busy === 0) return;
    const message = `${path} cannot be converted: another program is reading it; close that program`;
    throw new StateMachineError("STORAGE_FAILED", message);
  });
}
