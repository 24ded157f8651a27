import { existsSync, renameSync, rmSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname } from "node:path";
import type { LoadedConfig } from "../../../../pkg/config/index.js";
import { databaseFile } from "../../../../pkg/data-dir/layout.js";
import { RestoreTarget } from "../../../../pkg/data-dir/restore-target.js";
import { encodeSnapshot } from "../../../../pkg/replication/snapshot/container.js";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.js";
import { systemClock } from "../../../../pkg/runtime/node/time.js";
import type { SqliteStorage } from "../../../../pkg/storage/index.js";
import { openRegionStorage } from "../../../../pkg/storage/open-region-storage.js";
import { openSqliteStorage } from "../../../../pkg/storage/open-sqlite-storage.js";
import { isRegionFileError } from "../../../../pkg/storage/sqlite/schema.js";
import { keepingLayout } from "../../../../pkg/storage/store-layout.js";
import { storedHistoryAt } from "../../../../pkg/wiring/restore/snapshot-history.js";
import { EXIT } from "../../../exit-codes.js";
import type { Client } from "../../client.js";
import { Failure } from "../../failure.js";
import type { Io } from "../../io.js";
import { bytesText, type CommandResult } from "../../output.js";
import { directoriesOf } from "../../settings.js";
import { snapshotResult, verifySnapshotFile, verifySnapshotStream } from "./info.js";
import { withApplicationSnapshot } from "./stopped-application.js";

/**
 * Downloads a snapshot from the running node. `file` is created or replaced atomically, after the
 * download is durable and verified.
 */
export function snapshotSave(client: Client, file: string, io: Io): Promise<CommandResult> {
  return save(() => client.bytes("/admin/snapshot"), file, io);
}

/** Saves a snapshot from the store of a stopped node. The WAL is not read, so it may be corrupt. */
export async function snapshotSaveOffline(
  loaded: LoadedConfig,
  file: string,
  io: Io,
): Promise<CommandResult> {
  const directories = directoriesOf(loaded);
  const fileSystem = nodeFileSystem();
  const path = databaseFile(directories);
  if (!fileSystem.exists(path)) {
    const saved = await withApplicationSnapshot(directories, (chunks) =>
      save(async () => chunks, file, io),
    );
    if (saved !== undefined) return saved;
    const next = "pass the node's data directory with --data-dir";
    throw new Failure(EXIT.failed, "NO_DATA", `${path} does not exist`, next);
  }
  const target = new RestoreTarget(directories, fileSystem);
  const lock = await target.lock();
  try {
    const { clusterId } = loaded.config.cluster;
    const nodeId = target.nodeId() ?? loaded.config.nodeId ?? "unknown";
    return await withStored({ path, clusterId, mode: "read" }, (storage) =>
      saveStorage(storage, { clusterId, nodeId, ...directories }, file, io),
    );
  } finally {
    lock.release();
  }
}

/** Saves a snapshot of a storage that this process has open. */
export async function saveStorage(
  storage: SqliteStorage,
  origin: { readonly clusterId: string; readonly nodeId: string; readonly replicationDir: string },
  file: string,
  io: Io,
): Promise<CommandResult> {
  const reader = await storage.snapshot();
  const manifest = {
    clusterId: origin.clusterId,
    nodeId: origin.nodeId,
    position: reader.position,
    createdAt: systemClock.wallMs(),
    storage: "sqlite",
    history: storedHistoryAt(origin.replicationDir, reader.position),
  };
  try {
    return await save(async () => encodeSnapshot(manifest, reader.chunks()), file, io);
  } finally {
    await reader.close();
  }
}

export interface StoreAccess {
  readonly path: string;
  readonly clusterId: string;
  readonly mode: "read" | "write";
}

/** Runs `use` on the store of a stopped node, which keeps its layout and its kind. */
export function withStored<T>(
  { path, clusterId, mode }: StoreAccess,
  use: (storage: SqliteStorage) => Promise<T>,
): Promise<T> {
  return keepingLayout(path, mode, async (usable) => {
    const storage = await openStored(usable, clusterId);
    try {
      return await use(storage);
    } finally {
      await storage.close();
    }
  });
}

/**
 * Opens a store as what it already is: a plain graph store or a multi-region store. Opening a plain
 * graph store as a multi-region store would convert it.
 */
async function openStored(path: string, clusterId: string): Promise<SqliteStorage> {
  const options = { path, threads: "single", clusterId } as const;
  try {
    return await openSqliteStorage(options);
  } catch (error) {
    if (!isRegionFileError(error)) throw error;
    return openRegionStorage(options);
  }
}

async function save(
  open: () => Promise<AsyncIterable<Uint8Array>>,
  file: string,
  io: Io,
): Promise<CommandResult> {
  if (file === "-") return writeToStdout(open, io);
  if (!existsSync(dirname(file))) {
    const message = `the directory ${dirname(file)} does not exist`;
    throw new Failure(
      EXIT.failed,
      "ENOENT",
      message,
      "create the directory, or choose another path",
    );
  }
  const partial = `${file}.partial-${process.pid}`;
  try {
    const source = await open();
    await write(source, partial, (bytes) => io.progress(`received ${bytesText(bytes)}`));
    const info = await verifySnapshotFile(partial, io);
    renameSync(partial, file);
    await nodeFileSystem().syncDirectory(dirname(file));
    return snapshotResult(file, info);
  } finally {
    rmSync(partial, { force: true });
  }
}

/**
 * Streams to standard output. Verification finishes last, so only the exit code reports its result.
 */
async function writeToStdout(
  open: () => Promise<AsyncIterable<Uint8Array>>,
  io: Io,
): Promise<CommandResult> {
  const { outBytes } = io;
  if (outBytes === undefined) {
    const next = "specify a file, or pipe the output into a program";
    throw new Failure(EXIT.usage, "USAGE", "refusing to write a snapshot to a terminal", next);
  }
  let fileBytes = 0;
  const source = await open();
  async function* passed() {
    for await (const part of source) {
      await outBytes?.(part);
      fileBytes += part.length;
      yield part;
    }
  }
  const onProgress = (bytes: number) => io.progress(`sent ${bytesText(bytes)}`);
  const info = await verifySnapshotStream(passed(), onProgress);
  return { ...snapshotResult("-", { ...info, fileBytes }), toStderr: true };
}

async function write(
  source: AsyncIterable<Uint8Array>,
  file: string,
  onBytes: (bytes: number) => void,
): Promise<void> {
  const handle = await open(file, "wx", 0o600);
  try {
    let bytes = 0;
    for await (const part of source) {
      await handle.writeFile(part);
      bytes += part.length;
      onBytes(bytes);
    }
    await handle.sync();
  } finally {
    await handle.close();
  }
}
