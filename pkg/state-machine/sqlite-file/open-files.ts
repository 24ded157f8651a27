import { type BigIntStats, statSync } from "node:fs";
import { StateMachineError } from "../../replication/ports/index.ts";

const SUFFIXES = ["", "-wal", "-shm"];

const statOf = (path: string): BigIntStats | undefined =>
  statSync(path, { bigint: true, throwIfNoEntry: false });

/**
 * SQLite keeps writing to a file that has been removed, where neither new readers nor a restart find
 * those writes. Another program removes the WAL file if it believes that it is the last connection.
 */
export class OpenFiles {
  /** As of the last check. */
  walBytes = 0;
  readonly #inodes: ReadonlyMap<string, bigint | undefined>;

  /** Call while the database is open in WAL mode. */
  constructor(database: string) {
    this.#inodes = new Map(SUFFIXES.map((one) => [database + one, statOf(database + one)?.ino]));
  }

  /** @returns an error if a path no longer names the open file */
  check(): StateMachineError | undefined {
    for (const [path, inode] of this.#inodes) {
      const stats = statOf(path);
      if (path.endsWith("-wal")) this.walBytes = Number(stats?.size ?? 0);
      if (stats?.ino === inode) continue;
      return new StateMachineError(
        "STORAGE_FAILED",
        `${path} was removed or replaced while the node had it open. Open the database read-only in other programs, and copy it with nornicctl snapshot save: reading its file in the node's process releases SQLite's locks`,
      );
    }
    return undefined;
  }
}
