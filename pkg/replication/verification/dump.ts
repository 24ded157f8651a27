import { replaceFile } from "../../runtime/files.ts";
import type { FileSystem } from "../../runtime/index.ts";
import type { RoundReport } from "./report.ts";

/** The number of report files retained. The oldest is deleted first. */
const DUMPS_MAX = 16;
const PREFIX = "difference-";

/**
 * Writes the report of one comparison of all replicas' data to a durable file.
 * @returns the file's path
 */
export async function writeDump(
  fileSystem: FileSystem,
  directory: string,
  found: RoundReport & { readonly at: number },
): Promise<string> {
  await fileSystem.makeDirectory(directory);
  const name = `${PREFIX}${String(found.index).padStart(16, "0")}-${found.at}.json`;
  const path = `${directory}/${name}`;
  await replaceFile(fileSystem, path, `${JSON.stringify(found, null, 2)}\n`);
  const old = fileSystem.list(directory).filter((entry) => entry.startsWith(PREFIX));
  for (const entry of old.slice(0, -DUMPS_MAX)) fileSystem.remove(`${directory}/${entry}`);
  return path;
}
