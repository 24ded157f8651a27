import type { RestoredFrom } from "../../backup/index.js";
import { decodeHistory, encodeHistory } from "../../replication/history/index.js";
import type { FileSystem } from "../../runtime/index.js";

/**
 * Records the source of a restore. A renamed cluster, or one from a snapshot of an earlier release,
 * has a new origin, and only this file connects it with its backup.
 */
export const RESTORED_FROM_FILE = "restored-from.json";

/** For a staging directory: the write is not atomic. */
export async function writeRestoredFrom(
  fileSystem: FileSystem,
  directory: string,
  { id, clusterId, history }: RestoredFrom,
): Promise<void> {
  const content = { format: 1, id, cluster_id: clusterId, history: encodeHistory(history) };
  const file = fileSystem.open(`${directory}/${RESTORED_FROM_FILE}`, "create");
  try {
    file.write(Buffer.from(`${JSON.stringify(content)}\n`), 0);
    await file.sync();
  } finally {
    file.close();
  }
}

/** @returns undefined if the file is absent or corrupt */
export function readRestoredFrom(
  fileSystem: FileSystem,
  directory: string,
): RestoredFrom | undefined {
  const path = `${directory}/${RESTORED_FROM_FILE}`;
  if (!fileSystem.exists(path)) return undefined;
  const file = fileSystem.open(path, "read");
  try {
    const bytes = Buffer.alloc(file.sizeBytes());
    file.read(bytes, 0);
    const { format, id, cluster_id: clusterId, history } = JSON.parse(bytes.toString("utf8"));
    if (format !== 1 || typeof id !== "string" || typeof clusterId !== "string") return undefined;
    return { id, clusterId, history: decodeHistory(history) };
  } catch {
    return undefined;
  } finally {
    file.close();
  }
}
