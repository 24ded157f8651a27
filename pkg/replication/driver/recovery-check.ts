import type { Position } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { LogStore } from "../ports/index.ts";

/**
 * FC-017, FC-042: checks that the state machine's last applied entry lies within the log, and that
 * the log has the same term at that index.
 * @throws ReplicationError `STORAGE_FAILED`
 */
export function checkLogMatchesState(log: LogStore, applied: Position): void {
  if (applied.index > log.last.index) {
    throw new ReplicationError(
      "STORAGE_FAILED",
      `the log ends at ${log.last.index}, but the storage is at ${applied.index}: the log was lost or restored from an old backup`,
      { hint: "restore both from one snapshot: nornicctl snapshot restore FILE" },
    );
  }
  if (applied.index + 1 < log.firstIndex) {
    throw new ReplicationError(
      "STORAGE_FAILED",
      `the log begins at ${log.firstIndex}, but the storage is at ${applied.index}: the entries in between are missing`,
      { hint: "restore from a snapshot: nornicctl snapshot restore FILE" },
    );
  }
  const term = log.termAt(applied.index);
  if (applied.index > 0 && term !== undefined && term !== applied.term) {
    throw new ReplicationError(
      "STORAGE_FAILED",
      `entry ${applied.index} has term ${term} in the log and ${applied.term} in the storage: they belong to different histories`,
      { hint: "restore both from one snapshot: nornicctl snapshot restore FILE" },
    );
  }
}
