/** The snapshot files of a stopped `defineStateMachine` node, read without the application's code. */

import { renameSync, statSync } from "node:fs";
import { join } from "node:path";
import { commandOf } from "../../backup/entry-codec.ts";
import { NO_POSITION, type Position } from "../../base/index.ts";
import { snapshotDirectory, walDirectory } from "../../data-dir/layout.ts";
import { findFiles } from "../../data-dir/node-files.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { fileCheck } from "../../replication/ports/content.ts";
import { type SnapshotReader, StateMachineError } from "../../replication/ports/index.ts";
import { readChunks } from "../../runtime/files.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { decodeImage, toStream } from "../../state-machine/snapshot-codec.ts";
import { corruptPath, SNAPSHOT_NAME } from "../../state-machine/snapshot-store.ts";
import { firstIndexOf, readLog } from "../../wal/index.ts";
import type { OfflineAccess, StoppedNode } from "./state-kind.ts";

type SnapshotFile = { readonly path: string } & (
  | { readonly position: Position; readonly problem?: undefined }
  | { readonly position?: undefined; readonly problem: string }
);

const fileSystem = nodeFileSystem();

export const withState: OfflineAccess["withState"] = (node, use) => {
  const check = async () => {
    const files = await readFiles(node);
    const problems = files.flatMap(({ problem }) => problem ?? []);
    return fileCheck(newestValid(files), files.length, problems);
  };
  return use({
    unit: "snapshot files",
    snapshot: () => newestSnapshot(node),
    checkpoint: async () =>
      readerOf(
        node,
        (await readFiles(node)).findLast(({ position }) => position !== undefined),
      ),
    content: { check, mend: () => setCorruptAside(node) },
  });
};

/** Oldest first. */
async function readFiles(node: StoppedNode): Promise<SnapshotFile[]> {
  const directory = snapshotDirectory(node);
  const files: SnapshotFile[] = [];
  for (const name of findFiles(fileSystem, directory, [{ directory: ".", names: SNAPSHOT_NAME }])) {
    const path = join(directory, name);
    try {
      const { position } = await decodeImage(toStream(readChunks(fileSystem, path)));
      files.push({ path, position });
    } catch (error) {
      if (!(error instanceof StateMachineError)) throw error;
      files.push({ path, problem: `${path}: ${error.message}` });
    }
  }
  return files;
}

function newestValid(files: readonly SnapshotFile[]): Position {
  return files.findLast(({ position }) => position !== undefined)?.position ?? NO_POSITION;
}

/** Changes nothing unless a valid snapshot and the log still hold the whole state. */
async function setCorruptAside(node: StoppedNode): Promise<string[]> {
  const files = await readFiles(node);
  const first = firstIndexOf({ directory: walDirectory(node), fileSystem }) ?? Infinity;
  if (newestValid(files).index + 1 < first) return [];
  const corrupt = files.filter(({ problem }) => problem !== undefined).map(({ path }) => path);
  for (const path of corrupt) renameSync(path, corruptPath(fileSystem, path));
  await fileSystem.syncDirectory(snapshotDirectory(node));
  return corrupt;
}

async function newestSnapshot(node: StoppedNode): Promise<SnapshotReader> {
  const newest = (await readFiles(node)).at(-1);
  const reader = readerOf(node, newest);
  if (!hasCommandsAfter(node, reader.position.index)) return reader;
  const message = `the log has commands after the newest snapshot, ${newest?.path}`;
  throw new ReplicationError("NOT_FOUND", message);
}

function readerOf(node: StoppedNode, file: SnapshotFile | undefined): SnapshotReader {
  if (file === undefined)
    throw new ReplicationError("NOT_FOUND", `${node.dataDir} has no snapshot file`);
  const { path, position, problem } = file;
  if (position === undefined) throw new StateMachineError("STORAGE_DAMAGED", problem);
  return {
    position,
    sizeBytes: statSync(path).size,
    chunks: () => toStream(readChunks(fileSystem, path)),
    close: async () => {},
  };
}

function hasCommandsAfter(node: StoppedNode, index: number): boolean {
  try {
    for (const batch of readLog({ directory: walDirectory(node), fileSystem }).batchesAfter(index))
      if (batch.some((entry) => entry.index > index && commandOf(entry))) return true;
  } catch {
    // A snapshot is also the way out of a corrupt log.
  }
  return false;
}
