import type { Awaitable, Position } from "../../base/index.ts";
import type { Digest, StateMachine } from "../../replication/ports/index.ts";
import type { CachedRequest, ConflictReads, GraphReader, User } from "../../storage/index.ts";

/** The storage methods that the service uses: reads, log positions, digests and snapshots. */
export type ServiceStorage = GraphReader &
  Pick<
    StateMachine,
    "getWALPosition" | "durablePosition" | "digest" | "snapshot" | "format" | "content"
  > & {
    /**
     * Recomputes the digest from every row, independently of the digest that is updated with each
     * write.
     * @param read - a shared progress counter; element 0 counts the rows read
     */
    recomputeDigest?(read?: Int32Array): Awaitable<Digest>;
    /** Both digests at one position, from a store that is written while it recomputes. */
    digestsOfSnapshot?(read: Int32Array): Promise<readonly [recomputed: Digest, stored: Digest]>;
    /** Total bytes of the properties of the entities with these keys, such as `n:ID`. */
    storedBytes?(keys: readonly string[], atLeast: Position): Promise<number>;
    /** Counts the entities with these keys, the edges of the nodes `withEdges`, and their properties. */
    storedCounts?(
      keys: readonly string[],
      withEdges: readonly string[],
      atLeast: Position,
    ): Promise<Readonly<Record<"entities" | "edges" | "properties", number>>>;
    /** Looks a request id up in the idempotency cache. */
    findRequest?(requestId: string): Promise<CachedRequest | undefined>;
    /** All users, sorted by name. */
    users?(atLeast: Position): Promise<readonly User[]>;
  } & Partial<ConflictReads>;
