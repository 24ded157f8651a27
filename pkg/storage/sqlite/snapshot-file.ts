import { closeSync, openSync, readdirSync, renameSync, rmSync, statSync } from "node:fs";
import { open, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Position } from "../../base/index.js";
import {
  damageText,
  isValidContent,
  type SnapshotReader,
  StateMachineError,
} from "../../replication/ports/index.js";
import { syncDirectoryNow, syncFileNow } from "../../runtime/node/index.js";
import type { StateRules } from "../apply/state-engine.js";
import { assertNoCorruption } from "../integrity/corruption.js";
import type { Pause } from "../integrity/inspect-content.js";
import { type Connection, openConnection } from "./connection.js";
import { checkStore } from "./integrity/check-store.js";
import type { SqliteModel } from "./model.js";
import { openProblem, readState, type StoreIdentity, storedModel } from "./schema.js";

const CHUNK_BYTES = 1024 * 1024;

/**
 * Returns the path of a temporary file, next to the database, for an outgoing or incoming snapshot.
 */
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

/**
 * Copies the committed state to a new file without blocking the writer, and verifies the copy.
 * @throws StateMachineError `STORAGE_DAMAGED`, so that corruption does not spread (FC-126)
 */
export async function copyDatabase(
  connection: Connection,
  target: string,
  model: Pick<SqliteModel<StateRules>, "check">,
  pause: Pause,
): Promise<Position> {
  rmSync(target, { force: true });
  closeSync(openSync(target, "wx", 0o600));
  connection.prepare("VACUUM INTO ?").run(target);
  const copy = openConnection(target, "write");
  try {
    const state = readState(copy);
    if (state === undefined)
      throw new StateMachineError("STORAGE_FAILED", "the store has no committed state yet");
    assertNoCorruption(await checkStore(copy, model, pause));
    copy.pragma("journal_mode = delete");
    return state.position;
  } finally {
    copy.close();
  }
}

/** Streams a snapshot file in chunks. Closing the reader deletes the file. */
export function openSnapshot(file: string, position: Position): SnapshotReader {
  return {
    position,
    sizeBytes: statSync(file).size,
    chunks: () => readChunks(file),
    close: () => rm(file, { force: true }),
  };
}

async function* readChunks(file: string): AsyncIterable<Uint8Array> {
  const handle = await open(file, "r");
  try {
    for (;;) {
      const chunk = new Uint8Array(CHUNK_BYTES);
      const { bytesRead } = await handle.read(chunk, 0, CHUNK_BYTES);
      if (bytesRead === 0) return;
      yield chunk.subarray(0, bytesRead);
    }
  } finally {
    await handle.close();
  }
}

/** Writes an incoming snapshot to disk and syncs it. */
export async function receiveSnapshot(
  chunks: AsyncIterable<Uint8Array>,
  target: string,
): Promise<void> {
  const handle = await open(target, "w", 0o600);
  try {
    for await (const chunk of chunks) await handle.writeFile(chunk);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/**
 * Verifies a received snapshot. It must come from the same kind of store, or from a kind that is
 * converted on opening, as a plain graph store is converted to a multi-region store.
 * @throws StateMachineError `SNAPSHOT_INVALID` describing the defect
 */
export async function checkSnapshot(
  file: string,
  identity: StoreIdentity,
  model: Pick<SqliteModel<StateRules>, "check" | "growsFrom">,
  pause: Pause,
): Promise<void> {
  const problem = await snapshotProblem(file, identity, model, pause);
  if (problem !== undefined) throw new StateMachineError("SNAPSHOT_INVALID", problem);
}

async function snapshotProblem(
  file: string,
  identity: StoreIdentity,
  { check: checkModel, growsFrom }: Pick<SqliteModel<StateRules>, "check" | "growsFrom">,
  pause: Pause,
): Promise<string | undefined> {
  try {
    const copy = openConnection(file, "write");
    try {
      const check = copy.pragma("quick_check(1)", { simple: true });
      if (check !== "ok") return `the snapshot is corrupt: ${String(check)}`;
      const converts = growsFrom !== undefined && storedModel(copy) === growsFrom.name;
      const problem = openProblem(copy, identity, growsFrom?.name);
      if (problem !== undefined) return problem;
      if (readState(copy) === undefined) return "the snapshot holds no state";
      const found = await checkStore(copy, converts ? growsFrom : { check: checkModel }, pause);
      if (!isValidContent(found)) return `the snapshot contains corrupt data: ${damageText(found)}`;
      copy.pragma("journal_mode = delete");
      return undefined;
    } finally {
      copy.close();
    }
  } catch (error) {
    return `the snapshot is not a database: ${error instanceof Error ? error.message : String(error)}`;
  }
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
