import { ReplicationError } from "../replication/errors.js";
import { readStore } from "./sqlite/connection.js";
import { convertInPlace } from "./sqlite/layout/convert-store.js";
import { copyTables, type OnProgress } from "./sqlite/layout/copy-tables.js";
import { toIntegerKeys } from "./sqlite/layout/to-integer-keys.js";
import { toTextKeys } from "./sqlite/layout/to-text-keys.js";
import {
  INTEGER_KEY_LAYOUT,
  type StoreFormat,
  TEXT_KEY_LAYOUT,
  TEXT_KEY_LEVEL_MAX,
} from "./sqlite/layout/versions.js";
import { openFile } from "./sqlite/open-file.js";
import { isEmptyFile, storedFormat } from "./sqlite/schema.js";
import { removeLeftovers, snapshotPath } from "./sqlite/snapshot-file.js";

interface RevertedStore extends StoreFormat {
  /** False if the store already had the old layout. */
  readonly isChanged: boolean;
}

/**
 * Converts a graph store to the layout that older releases read. Durable on return.
 * @throws ReplicationError `CONFLICT` if no older version supports the store's format level
 * @throws StateMachineError `STORAGE_FULL`, or `STORAGE_FAILED` if another process has it open
 */
export function revertLayout(path: string, onProgress: OnProgress): Promise<RevertedStore> {
  return openFile(path, (lock) => {
    const { layout, level } = readStore(path, storedFormat);
    if (level > TEXT_KEY_LEVEL_MAX || layout > INTEGER_KEY_LAYOUT) {
      throw new ReplicationError(
        "CONFLICT",
        `${path} has format level ${level}, which no older version supports; nothing was changed`,
        { hint: "to downgrade, restore a backup from before nornicctl upgrade finish" },
      );
    }
    const isChanged = layout !== TEXT_KEY_LAYOUT;
    if (isChanged) convertInPlace(path, toTextKeys, onProgress);
    lock.release();
    return { layout: TEXT_KEY_LAYOUT, level, isChanged };
  });
}

/**
 * Lets an offline tool open a graph store without changing the layout that its node expects.
 * A store in the old layout is read through a converted copy, or converted back after a write.
 * @param use - receives the path to open, and must close the store
 */
export async function keepingLayout<T>(
  path: string,
  mode: "read" | "write",
  use: (path: string) => Promise<T>,
): Promise<T> {
  const format = readStore(path, (file) => (isEmptyFile(file) ? undefined : storedFormat(file)));
  if (format?.layout !== TEXT_KEY_LAYOUT || format.level > TEXT_KEY_LEVEL_MAX) return use(path);
  if (mode === "write") {
    try {
      return await use(path);
    } finally {
      await revertLayout(path, () => {});
    }
  }
  return openFile(path, async (lock) => {
    const copy = snapshotPath(path, 0);
    try {
      copyTables(path, copy, toIntegerKeys);
      const result = await use(copy);
      lock.release();
      return result;
    } finally {
      removeLeftovers(path);
    }
  });
}
