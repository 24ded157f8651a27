import {
  decodeSnapshot,
  type SnapshotManifest,
} from "../../../../pkg/replication/snapshot/container.ts";
import { EXIT } from "../../../exit-codes.ts";
import type { Io } from "../../io.ts";
import { bytesText, type CommandResult, table, timeText } from "../../output.ts";
import { readSnapshotInput } from "./input.ts";

export interface SnapshotInfo {
  readonly manifest: SnapshotManifest;
  readonly fileBytes: number;
  readonly bodyBytes: number;
}

/**
 * Reads a snapshot file, or standard input for `-`, to its end and verifies its checksums.
 * @throws StateMachineError `SNAPSHOT_INVALID` if it is corrupt or truncated
 */
export async function verifySnapshotFile(file: string, io: Io): Promise<SnapshotInfo> {
  let fileBytes = 0;
  const source = readSnapshotInput(file, io, (bytes) => {
    fileBytes = bytes;
  });
  const onProgress = () => io.progress(`verifying ${file}: ${bytesText(fileBytes)} read`);
  const info = await verifySnapshotStream(source, onProgress);
  return { fileBytes, ...info };
}

/** Like `verifySnapshotFile`, for a stream. */
export async function verifySnapshotStream(
  source: AsyncIterable<Uint8Array>,
  onBytes: (bytes: number) => void,
): Promise<Omit<SnapshotInfo, "fileBytes">> {
  const { manifest, chunks } = await decodeSnapshot(source);
  let bodyBytes = 0;
  for await (const chunk of chunks()) {
    bodyBytes += chunk.length;
    onBytes(bodyBytes);
  }
  return { manifest, bodyBytes };
}

/** Verifies a snapshot and shows its origin. */
export async function snapshotInfo(file: string, io: Io): Promise<CommandResult> {
  return snapshotResult(file, await verifySnapshotFile(file, io));
}

export function snapshotResult(file: string, info: SnapshotInfo): CommandResult {
  const { manifest, fileBytes } = info;
  const text = table([
    ["file", file],
    ["cluster", manifest.clusterId],
    ["node", manifest.nodeId],
    ["history", manifest.history?.origin?.id ?? "unknown"],
    ["index", String(manifest.position.index)],
    ["term", String(manifest.position.term)],
    ["created", timeText(manifest.createdAt)],
    ["format", manifest.storage],
    ["size", bytesText(fileBytes)],
    ["valid", "yes"],
  ]);
  return { exit: EXIT.ok, json: { file, ...info }, text };
}
