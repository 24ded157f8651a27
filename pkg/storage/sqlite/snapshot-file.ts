import {
  closeSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Awaitable, Position } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import { requireSpace } from "../../replication/ports/disk-space.ts";
import {
  type ContentCheck,
  damageText,
  isValidContent,
  type SnapshotReader,
  StateMachineError,
} from "../../replication/ports/index.ts";
import { readChunks, writeAndClose } from "../../runtime/files.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { syncDirectoryNow, syncFileNow } from "../../runtime/node/sync-path.ts";
import { nextTurn } from "../../runtime/node/time.ts";
import { usedBytes } from "../../state-machine/sqlite-file/file-size.ts";
import type { EngineState, StateRules } from "../apply/state-engine.ts";
import { assertNoCorruption } from "../integrity/corruption.ts";
import type { Pause } from "../integrity/inspect-content.ts";
import { copyTables } from "../migrations/copy-tables.ts";
import { toIntegerKeys } from "../migrations/to-integer-keys.ts";
import { type Connection, openConnection } from "./connection.ts";
import { checkStore } from "./integrity/check-store.ts";
import type { SqliteModel } from "./model.ts";
import { openProblem, readState, type StoreIdentity, storedFormat, storedModel } from "./schema.ts";
import { toStateMachineError } from "./sqlite-error.ts";

export function snapshotPath(path: string, number: number): string {
  return `${path}.snapshot-${number}`;
}

export function restorePath(path: string): string {
  return `${path}.restoring`;
}

/** Removes temporary snapshot files left by a crash. They are never read. */
export function removeLeftovers(path: string): void {
  const folder = dirname(path);
  const name = basename(path);
  for (const file of readdirSync(folder)) {
    if (file.startsWith(`${name}.snapshot-`) || file.startsWith(`${name}.restoring`)) {
      rmSync(join(folder, file));
    }
  }
}

export function committedState(connection: Connection): EngineState {
  const state = readState(connection);
  if (state !== undefined) return state;
  throw new StateMachineError("STORAGE_FAILED", "the store has no committed state yet");
}

/**
 * Verifies the live store before its pages are sent.
 * @param cancelled - its element is set, by any thread, to end the verification
 * @returns false if the structure of the file is invalid
 * @throws StateMachineError `STORAGE_DAMAGED`, so that corruption does not spread (FC-126)
 */
export async function verifyStore(
  path: string,
  model: Pick<SqliteModel<StateRules>, "check">,
  pause: Pause,
  cancelled: Int32Array,
): Promise<boolean> {
  const connection = openConnection(path, "read");
  const step = async (): Promise<void> => {
    await pause();
    if (Atomics.load(cancelled, 0) !== 0)
      throw new StateMachineError("STORAGE_FAILED", "the snapshot was cancelled");
  };
  try {
    connection.exec("BEGIN");
    if (connection.pragma("quick_check(1)", { simple: true }) !== "ok") return false;
    assertNoCorruption(await checkCopy(connection, model, step));
    return true;
  } catch (error) {
    throw toStateMachineError(error, path);
  } finally {
    connection.close();
  }
}

/**
 * Rebuilds the committed state in a new file without blocking the writer, and verifies it. The copy
 * is removed on failure.
 * @throws StateMachineError `STORAGE_DAMAGED` | `STORAGE_FULL`
 */
export async function copyDatabase(
  connection: Connection,
  target: string,
  model: Pick<SqliteModel<StateRules>, "check">,
  pause: Pause,
  reserveBytes: number | undefined,
): Promise<Position> {
  try {
    const bytes = usedBytes(connection);
    const task = "the snapshot";
    requireSpace(nodeFileSystem(), { task, directory: dirname(target), bytes, reserveBytes });
    closeSync(openSync(target, "w", 0o600));
    connection.prepare("VACUUM INTO ?").run(target);
    const state = await withFile(target, async (copy) => {
      assertNoCorruption(await checkCopy(copy, model, pause));
      copy.pragma("journal_mode = delete");
      return committedState(copy);
    });
    return state.position;
  } catch (error) {
    const failure = toStateMachineError(error, target);
    for (const side of ["", "-journal", "-wal", "-shm"]) rmSync(target + side, { force: true });
    throw failure;
  }
}

/**
 * Verifies a file whose B-trees `VACUUM` has just built or `quick_check` has accepted, so that
 * checksums suffice for its indexes. If they differ, lookups count the wrong entries.
 */
async function checkCopy(
  copy: Connection,
  model: Pick<SqliteModel<StateRules>, "check">,
  pause: Pause,
): Promise<ContentCheck> {
  // Outside a transaction, SQLite would lock and unlock the file for every statement.
  if (!copy.inTransaction) copy.exec("BEGIN");
  let found = await checkStore(copy, model, pause, "checksum");
  if (found.lookUps > 0) found = await checkStore(copy, model, pause, "lookup");
  if (copy.inTransaction) copy.exec("ROLLBACK");
  return found;
}

/** Streams a snapshot file in chunks. Closing the reader deletes the file. */
export function openSnapshot(file: string, position: Position): SnapshotReader {
  return {
    position,
    sizeBytes: statSync(file).size,
    chunks: () => streamChunks(file),
    close: () => rm(file, { force: true }),
  };
}

async function* streamChunks(file: string): AsyncIterable<Uint8Array> {
  for (const chunk of readChunks(nodeFileSystem(), file)) {
    await nextTurn();
    yield chunk;
  }
}

/** Writes an incoming snapshot to disk and syncs it. */
export async function receiveSnapshot(
  chunks: AsyncIterable<Uint8Array>,
  target: string,
): Promise<void> {
  writeFileSync(target, "", { mode: 0o600 });
  await writeAndClose(nodeFileSystem().open(target, "write"), chunks);
}

type SnapshotModel = Pick<SqliteModel<StateRules>, "check" | "growsFrom" | "layout">;

/**
 * Verifies a received snapshot, and converts it to the model's layout. It must come from the same
 * model, or from its `growsFrom`.
 * @throws StateMachineError `SNAPSHOT_INVALID` describing the defect, or `STORAGE_FULL`
 */
export async function checkSnapshot(
  file: string,
  identity: StoreIdentity,
  model: SnapshotModel,
  pause: Pause,
): Promise<void> {
  try {
    const layout = await withFile(file, (copy) => checkMetadata(copy, identity, model));
    if (layout < model.layout) convertSnapshot(file);
    await withFile(file, (copy) => checkContent(copy, model, pause));
  } catch (error) {
    const code = error instanceof StateMachineError ? error.code : undefined;
    if (code === "SNAPSHOT_INVALID" || code === "STORAGE_FULL") throw error;
    const reason = messageOf(error);
    throw invalidSnapshot(`the snapshot is not a database: ${reason}`);
  }
}

/** Converts a temporary snapshot file that no connection has open. The result is not synced. */
function convertSnapshot(file: string): void {
  const copy = `${file}-converted`;
  copyTables(file, copy, toIntegerKeys);
  renameSync(copy, file);
}

async function withFile<T>(file: string, use: (copy: Connection) => Awaitable<T>): Promise<T> {
  const copy = openConnection(file, "write");
  try {
    return await use(copy);
  } finally {
    copy.close();
  }
}

/** @returns the snapshot's layout */
function checkMetadata(copy: Connection, identity: StoreIdentity, model: SnapshotModel): number {
  const check = copy.pragma("quick_check(1)", { simple: true });
  if (check !== "ok") throw invalidSnapshot(`the snapshot is corrupt: ${String(check)}`);
  const problem = openProblem(copy, identity, model.growsFrom?.name);
  if (problem !== undefined) throw invalidSnapshot(problem);
  if (readState(copy) === undefined) throw invalidSnapshot("the snapshot holds no state");
  return storedFormat(copy).layout;
}

async function checkContent(copy: Connection, model: SnapshotModel, pause: Pause): Promise<void> {
  const { growsFrom } = model;
  const grows = growsFrom !== undefined && storedModel(copy) === growsFrom.name;
  const found = await checkCopy(copy, grows ? growsFrom : model, pause);
  if (!isValidContent(found))
    throw invalidSnapshot(`the snapshot contains corrupt data: ${damageText(found)}`);
  copy.pragma("journal_mode = delete");
}

function invalidSnapshot(problem: string): StateMachineError {
  return new StateMachineError("SNAPSHOT_INVALID", problem);
}

/**
 * Atomically replaces the database with a verified snapshot. All connections must be closed and the
 * -wal file checkpointed. A crash then leaves either the old or the new state, and never an old
 * -wal file next to the new database.
 */
export function installSnapshot(file: string, path: string): void {
  syncFileNow(file);
  for (const side of ["-wal", "-shm"]) rmSync(`${path}${side}`, { force: true });
  syncDirectoryNow(dirname(path));
  renameSync(file, path);
  syncDirectoryNow(dirname(path));
}
