import { existsSync, renameSync, rmSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname } from "node:path";
import type { LoadedConfig } from "../../../../pkg/config/index.ts";
import { DEFAULT_LIMITS } from "../../../../pkg/replication/limits.ts";
import { requireSpace } from "../../../../pkg/replication/ports/disk-space.ts";
import type { OfflineState } from "../../../../pkg/replication/ports/state-kind.ts";
import { toSnapshotFile } from "../../../../pkg/replication/snapshot/snapshot-file.ts";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.ts";
import { systemClock } from "../../../../pkg/runtime/node/time.ts";
import { storedHistoryAt } from "../../../../pkg/wiring/restore/snapshot-history.ts";
import { EXIT } from "../../../exit-codes.ts";
import type { Client } from "../../client.ts";
import { Failure, usageError } from "../../failure.ts";
import type { Io } from "../../io.ts";
import { bytesText, type CommandResult } from "../../output.ts";
import { type ReadLevelOptions, snapshotUrl } from "../../read-level.ts";
import { type LockedNode, type StateOptions, withStoppedNode } from "../stopped-state.ts";
import { snapshotResult, verifySnapshotFile, verifySnapshotStream } from "./info.ts";

/**
 * Downloads a snapshot from the running node. `file` is created or replaced atomically, after the
 * download is durable and verified.
 */
export function snapshotSave(
  client: Client,
  file: string,
  io: Io,
  options: ReadLevelOptions,
): Promise<CommandResult> {
  async function* download(): AsyncGenerator<Uint8Array> {
    let sizeBytes = 0;
    const body = await client.bytes(snapshotUrl(options), (headers) => {
      sizeBytes = Number(headers.get("nornic-snapshot-bytes"));
    });
    let isChecked = false;
    // A refusal inside the loop closes the connection.
    for await (const part of body) {
      if (!isChecked) requireSpaceFor(file, sizeBytes);
      isChecked = true;
      yield part;
    }
  }
  return save(async () => download(), file, io);
}

function requireSpaceFor(file: string, bytes: number): void {
  if (file === "-") return;
  // The file may be on the volume of a running node.
  const reserveBytes = Math.min(bytes, DEFAULT_LIMITS.freeBytesMin);
  const request = { task: "saving the snapshot", directory: dirname(file), bytes, reserveBytes };
  requireSpace(nodeFileSystem(), request);
}

/** Saves a snapshot from the store of a stopped node. The WAL is not read, so it may be corrupt. */
export function snapshotSaveOffline(
  loaded: LoadedConfig,
  file: string,
  io: Io,
  options: StateOptions = {},
): Promise<CommandResult> {
  return withStoppedNode(loaded, { ...options, access: "read" }, (node) =>
    node.offline.withState(node, (state) => saveState(state, node, file, io)),
  );
}

/** Saves a snapshot of a state that this process has open. */
export async function saveState(
  state: OfflineState,
  node: Pick<LockedNode, "clusterId" | "nodeId" | "replicationDir" | "kind">,
  file: string,
  io: Io,
): Promise<CommandResult> {
  const reader = await state.snapshot();
  try {
    const origin = {
      clusterId: node.clusterId,
      nodeId: node.nodeId,
      createdAt: systemClock.wallMs(),
      storage: node.kind.snapshotFormat,
      history: storedHistoryAt(node.replicationDir, reader.position),
    };
    const open = async (): Promise<AsyncIterable<Uint8Array>> => {
      requireSpaceFor(file, reader.sizeBytes);
      return toSnapshotFile(reader, origin);
    };
    return await save(open, file, io);
  } finally {
    await reader.close();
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

/** Verification finishes last, so only the exit code reports its result. */
async function writeToStdout(
  open: () => Promise<AsyncIterable<Uint8Array>>,
  io: Io,
): Promise<CommandResult> {
  const { outBytes } = io;
  if (outBytes === undefined) {
    const next = "specify a file, or pipe the output into a program";
    throw usageError("refusing to write a snapshot to a terminal", next);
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
