import { withWriteConnection } from "./connection.ts";
import { openFile } from "./open-file.ts";
import { writeClusterId } from "./schema.ts";

/**
 * Changes the cluster id of a store, so that a new cluster can start from it. Durable on return.
 * @param path - a store that no process has open
 * @throws StateMachineError `STORAGE_FAILED` naming the process that has the file open
 */
export function renameCluster(path: string, clusterId: string): Promise<void> {
  return openFile(path, (lock) => {
    withWriteConnection(path, (connection) => {
      writeClusterId(connection, clusterId);
      connection.pragma("wal_checkpoint(TRUNCATE)");
    });
    lock.release();
  });
}
