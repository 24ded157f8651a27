import type { RestoredFrom } from "../../backup/index.ts";
import { FILES } from "../../data-dir/layout.ts";
import { decodeHistory, encodeHistory } from "../../replication/history/index.ts";
import { readFile, replaceFile } from "../../runtime/files.ts";
import type { FileSystem } from "../../runtime/index.ts";

export async function writeRestoredFrom(
  fileSystem: FileSystem,
  directory: string,
  { id, clusterId, history }: RestoredFrom,
): Promise<void> {
  const content = { format: 1, id, cluster_id: clusterId, history: encodeHistory(history) };
  await replaceFile(
    fileSystem,
    `${directory}/${FILES.restoredFrom}`,
    `${JSON.stringify(content)}\n`,
  );
}

/** @returns undefined if the file is absent or corrupt */
export function readRestoredFrom(
  fileSystem: FileSystem,
  directory: string,
): RestoredFrom | undefined {
  const path = `${directory}/${FILES.restoredFrom}`;
  if (!fileSystem.exists(path)) return undefined;
  const bytes = readFile(fileSystem, path);
  try {
    const { format, id, cluster_id: clusterId, history } = JSON.parse(bytes.toString("utf8"));
    if (format !== 1 || typeof id !== "string" || typeof clusterId !== "string") return undefined;
    return { id, clusterId, history: decodeHistory(history) };
  } catch {
    return undefined;
  }
}
