import { existsSync } from "node:fs";
import type { Awaitable, Position } from "../../base/index.js";
import { ReplicationError } from "../../replication/errors.js";
import { fileCheck } from "../../replication/ports/content.js";
import type { SnapshotReader } from "../../replication/ports/index.js";
import type { OfflineState } from "../../replication/ports/state-kind.js";
import { storedTables } from "../file/catalog.js";
import { toStorageError } from "../file/files.js";
import { Scanner } from "../scan/scanner.js";
import { ReplicaSnapshots } from "./snapshots.js";

/** Reads the file of a stopped node in this thread, without changing it. */
export function stoppedReplica(database: string): OfflineState {
  // A crash may have interrupted a replacement after its commit point.
  const file = [`${database}.new`, database].find((one) => existsSync(one));
  if (file === undefined) throw new ReplicationError("NOT_FOUND", `${database} does not exist`);
  const scan = async <T>(use: (scanner: Scanner, at: Position) => Awaitable<T>): Promise<T> => {
    const scanner = new Scanner();
    try {
      return await use(scanner, scanner.pin(file));
    } catch (error) {
      throw toStorageError(error, file);
    } finally {
      scanner.release();
    }
  };
  const check = () =>
    scan(async (scanner, position) => {
      const connection = scanner.pinned();
      const problem = await scanner.findCorruption();
      const other = problem ? [`${file}: ${problem}`] : [];
      return { ...fileCheck(position, storedTables(connection).length, other), isStructural: true };
    });
  const snapshot = async (): Promise<SnapshotReader> => {
    const snapshots = new ReplicaSnapshots(file);
    try {
      const reader = await snapshots.take(() => scan((scanner) => scanner.findCorruption()));
      return { ...reader, close: () => reader.close().finally(() => snapshots.closeFile()) };
    } catch (error) {
      snapshots.closeFile();
      throw error;
    }
  };
  return { content: { check }, snapshot };
}
