import { createHash } from "node:crypto";
import type { Position } from "../../base/index.ts";
import type { PackedResult } from "../format/command.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import type { StatementInfo } from "../sql/classify.ts";
import { type SqlParams, stringify } from "../values.ts";
import type { Session } from "../writer/executor.ts";
import type { LeaderTransaction } from "./leader-transaction.ts";
import type { BorrowedReader, Pinned, Readers } from "./readers.ts";

interface PastRead {
  readonly info: StatementInfo;
  readonly params: SqlParams;
  readonly digest: string;
}

/** The local snapshot that a transaction reads until its first write. */
export class ReadSnapshot {
  readonly position: Position;
  readonly commandIndex: number;
  readonly #pool: Readers;
  readonly #reader: BorrowedReader;
  /** Undefined if the reads cannot be repeated on the leader. */
  #reads: PastRead[] | undefined;

  private constructor(pool: Readers, reader: BorrowedReader, pinned: Pinned, mayWrite: boolean) {
    this.position = pinned.position;
    this.#pool = pool;
    this.#reader = reader;
    this.commandIndex = pinned.commandIndex;
    this.#reads = mayWrite ? [] : undefined;
  }

  static async open(
    pool: Readers,
    mayWrite: boolean,
    isAbandoned: () => boolean,
  ): Promise<ReadSnapshot> {
    const reader = pool.acquire(isAbandoned);
    try {
      return new ReadSnapshot(pool, reader, await reader.pin(), mayWrite);
    } catch (error) {
      pool.release(reader);
      throw error;
    }
  }

  async read(info: StatementInfo, params: SqlParams, session: Session): Promise<PackedResult> {
    // An error reveals something about the data too, and leaves `#reads` undefined.
    const reads = this.#reads;
    this.#reads = undefined;
    const result = await this.#reader.read(info, params, session);
    if (reads === undefined || reads.length >= SQLITE_LIMITS.repeatedReadsMax) return result;
    reads.push({ info, params, digest: digestOf(result) });
    this.#reads = reads;
    return result;
  }

  /**
   * Whether the reads still hold under the write lock. SQLite fails the transaction after any other
   * write, which on a follower of a busy cluster would be nearly always.
   */
  async isCurrent(leader: LeaderTransaction, commandIndex: number): Promise<boolean> {
    if (commandIndex === this.commandIndex) return true;
    for (const { info, params, digest } of this.#reads ?? []) {
      const { sql, rowsMax } = info;
      const result = await leader.execute("statement", sql, params, rowsMax).catch(() => undefined);
      if (result === undefined || digestOf(result, rowsMax) !== digest) return false;
    }
    return this.#reads !== undefined;
  }

  release(): void {
    this.#pool.release(this.#reader);
  }
}

function digestOf([, , columns, rows]: PackedResult, rowsMax?: number): string {
  return createHash("sha256")
    .update(stringify([columns, rows?.slice(0, rowsMax)]))
    .digest("base64");
}
