import { renameSync, rmSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";

/** Writes the file under a temporary name, so that it is either complete or unchanged. */
export async function writeOutput(
  path: string,
  chunks: AsyncIterable<string>,
  beforeRename?: () => Promise<void>,
): Promise<void> {
  const isDevice = statSync(path, { throwIfNoEntry: false })?.isFile() === false;
  const partial = isDevice ? path : `${path}.partial-${process.pid}`;
  try {
    // A stream that opened the file itself could create it after its removal.
    const file = (await open(partial, "w")).createWriteStream();
    await (/\.gz$/i.test(path) ? pipeline(chunks, createGzip(), file) : pipeline(chunks, file));
    if (!isDevice) await sync(partial, "r+");
    await beforeRename?.();
    if (isDevice) return;
    renameSync(partial, path);
    if (process.platform !== "win32") await sync(dirname(path), "r");
  } catch (error) {
    if (!isDevice) rmSync(partial, { force: true });
    throw error;
  }
}

async function sync(path: string, flags: string): Promise<void> {
  const handle = await open(path, flags);
  await handle.sync().finally(() => handle.close());
}
