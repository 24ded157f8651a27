import { dirname } from "node:path";
import { requireSpace } from "../../replication/ports/disk-space.ts";
import { StateMachineError } from "../../replication/ports/index.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import {
  areTemporaryFilesInMemory,
  temporaryDirectory,
} from "../../runtime/node/temporary-files.ts";
import { usedBytes } from "../../state-machine/sqlite-file/file-size.ts";
import { type Connection, withWriteConnection } from "./connection.ts";
import { toStateMachineError } from "./sqlite-error.ts";

const MIB = 1024 * 1024;
/** Up to this size, the temporary copy is built in memory. */
const IN_MEMORY_BYTES_MAX = 32 * MIB;
/** Allows for the frame headers of the -wal file. */
const WAL_FACTOR = 1.01;

/**
 * Rebuilds a store without its free pages, in one transaction. SQLite writes the data to a temporary
 * file, and from there to the -wal file. It may use the disk reserve, which is kept for freeing space.
 * @throws StateMachineError `STORAGE_FULL` before it starts
 */
export function vacuumStore(path: string): void {
  const fileSystem = nodeFileSystem();
  const directory = dirname(path);
  const task = "reclaiming space";
  withWriteConnection(path, (connection) => {
    const bytes = usedBytes(connection) * WAL_FACTOR;
    const temporary = bytes > IN_MEMORY_BYTES_MAX ? (temporaryDirectory() ?? ".") : undefined;
    const isShared = temporary && fileSystem.volumeOf?.(temporary) === fileSystem.volumeOf?.(path);
    requireSpace(fileSystem, { task, directory, bytes: isShared ? 2 * bytes : bytes });
    if (temporary !== undefined) {
      requireSpace(fileSystem, { task, directory: temporary, bytes });
      if (areTemporaryFilesInMemory() && bytes > process.availableMemory() / 2) {
        const message = `${task} needs ${Math.ceil(bytes / MIB)} MiB in ${temporary}, which is held in memory; set SQLITE_TMPDIR to a directory on a disk`;
        throw new StateMachineError("STORAGE_FULL", message);
      }
      connection.pragma("temp_store = FILE");
    }
    try {
      connection.exec("VACUUM");
    } catch (error) {
      throw toStateMachineError(error, path);
    }
  });
}

/**
 * Checks that the directory of `target` has space for a copy of a store.
 * @throws StateMachineError `STORAGE_FULL`
 */
export function requireSpaceForCopy(connection: Connection, target: string): void {
  const request = { task: "the copy of the store", directory: dirname(target) };
  requireSpace(nodeFileSystem(), { ...request, bytes: usedBytes(connection) });
}
