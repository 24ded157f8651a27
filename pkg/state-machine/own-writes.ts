import { NO_POSITION, type Position } from "../base/index.js";
import { ReplicationError } from "../replication/errors.js";
import {
  READ_LEVELS,
  type ReadLevel,
  type ReadOptions,
  type Replicator,
} from "../replication/replicator.js";

/**
 * SM-20: the read barrier of an application's node. The leader acknowledges a forwarded write
 * before this node has applied it, so a read without an explicit level also waits for that.
 */
export class OwnWrites {
  readonly #replicator: Pick<Replicator, "read">;
  readonly #level: ReadLevel;
  readonly #applied: () => Position;
  #last: Position = NO_POSITION;

  constructor(replicator: Pick<Replicator, "read">, level: ReadLevel, applied: () => Position) {
    this.#replicator = replicator;
    this.#level = level;
    this.#applied = applied;
  }

  record(receipt: Position): void {
    if (isBefore(this.#last, receipt)) this.#last = receipt;
  }

  get areApplied(): boolean {
    return !isBefore(this.#applied(), this.#last);
  }

  async barrier(options: ReadOptions & { readonly level?: ReadLevel | undefined }): Promise<void> {
    const { level = this.#level, timeoutMs } = options;
    if (!READ_LEVELS.includes(level)) {
      const message = `level must be one of ${READ_LEVELS.join(", ")}`;
      throw new ReplicationError("INVALID", message, { field: "level" });
    }
    const after = this.#last;
    await this.#replicator.read(level, options);
    if (options.level !== undefined || !isBefore(this.#applied(), after)) return;
    try {
      await this.#replicator.read("ONE", { after, timeoutMs });
    } catch (error) {
      if (isBefore(this.#applied(), after)) throw error;
    }
  }
}

/** A later term wins: an asynchronous pair can lose a write in a failover, and it never arrives. */
function isBefore(one: Position, other: Position): boolean {
  return one.term === other.term ? one.index < other.index : one.term < other.term;
}
