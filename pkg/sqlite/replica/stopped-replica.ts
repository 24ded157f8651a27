import { existsSync } from "node:fs";
import type { Awaitable, Position } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { fileCheck } from "../../replication/ports/content.ts";
import type { SnapshotReader } from "../../replication/ports/index.ts";
import type { OfflineState } from "../../replication/ports/state-kind.ts";
import { storedTables } from "../file/catalog.ts";
import { toStorageError } from "../file/files.ts";
import { Scanner } from "../scan/scanner.ts";
import { ReplicaSnapshots } from "./snapshots.ts";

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
