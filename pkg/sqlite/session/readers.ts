import type { Awaitable } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Metadata } from "../file/metadata.ts";
import type { PackedResult } from "../format/command.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import type { StatementInfo } from "../sql/classify.ts";
import type { SqlParams } from "../values.ts";
import type { Session } from "../writer/executor.ts";

/** The state that a read transaction sees. */
export type Pinned = Pick<Metadata, "position" | "commandIndex">;

/** A read-only SQLite connection, which one statement or one transaction borrows. */
export interface BorrowedReader {
  /** Begins a read transaction. */
  pin(): Awaitable<Pinned>;
  read(info: StatementInfo, params: SqlParams, session: Session): Awaitable<PackedResult>;
  describe(info: StatementInfo): Awaitable<PackedResult>;
}

export interface Readers {
  /** @param isAbandoned - whether the caller has stopped waiting for its query */
  acquire(isAbandoned: () => boolean): BorrowedReader;
  release(reader: BorrowedReader): void;
}

export const FILE_CLOSED =
  "the node closed or replaced its file, or needed the disk space that the transaction held";

export function checkReaderCount(open: number): void {
  if (open < SQLITE_LIMITS.readersMax) return;
  const message = `${SQLITE_LIMITS.readersMax} read transactions are open on this node: end some`;
  throw new ReplicationError("OVERLOADED", message);
}
