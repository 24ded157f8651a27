import { createHash } from "node:crypto";
import type { Position } from "../../base/index.js";
import type { PackedResult } from "../command.js";
import { SQLITE_LIMITS } from "../limits.js";
import type { StatementInfo } from "../sql/classify.js";
import { type SqlParams, stringify } from "../values.js";
import type { Session } from "../writer/executor.js";
import type { LeaderTransaction } from "./leader-transaction.js";
import type { PooledReader, ReaderPool } from "./reader-pool.js";

interface PastRead {
  readonly sql: string;
  readonly params: SqlParams;
  readonly digest: string;
}

/** The local snapshot that a transaction reads until its first write. */
export class ReadSnapshot {
  readonly position: Position;
  readonly #pool: ReaderPool;
  readonly #reader: PooledReader;
  readonly #commandIndex: number;
  /** Undefined if the reads cannot be repeated on the leader. */
  #reads: PastRead[] | undefined;

  constructor(pool: ReaderPool, mayWrite: boolean) {
    this.#pool = pool;
    this.#reader = pool.acquire();
    this.#reads = mayWrite ? [] : undefined;
    try {
      const { position, commandIndex } = this.#reader.pin();
      this.position = position;
      this.#commandIndex = commandIndex;
    } catch (error) {
      this.release();
      throw error;
    }
  }

  read(info: StatementInfo, params: SqlParams, session: Session): PackedResult {
    // An error reveals something about the data too, and leaves `#reads` undefined.
    const reads = this.#reads;
    this.#reads = undefined;
    const result = this.#reader.read(info, params, session);
    if (reads === undefined || reads.length >= SQLITE_LIMITS.repeatedReadsMax) return result;
    reads.push({ sql: info.sql, params, digest: digestOf(result) });
    this.#reads = reads;
    return result;
  }

  /**
   * Whether the reads still hold under the write lock. SQLite fails the transaction after any other
   * write, which on a follower of a busy cluster would be nearly always.
   */
  async isCurrent(leader: LeaderTransaction, commandIndex: number): Promise<boolean> {
    if (commandIndex === this.#commandIndex) return true;
    for (const { sql, params, digest } of this.#reads ?? []) {
      const result = await leader.execute("statement", sql, params).catch(() => undefined);
      if (result === undefined || digestOf(result) !== digest) return false;
    }
    return this.#reads !== undefined;
  }

  release(): void {
    this.#pool.release(this.#reader);
  }
}

function digestOf([, , columns, rows]: PackedResult): string {
  return createHash("sha256")
    .update(stringify([columns, rows]))
    .digest("base64");
}
