import type { Awaitable, Position } from "../base/index.js";
import type { Digest, StateMachine } from "../replication/ports/index.js";
import type { ConflictReads, GraphReader } from "../storage/index.js";

/** The storage methods that the service uses: reads, positions, digests and snapshots. */
export type ServiceStorage = GraphReader &
  Pick<StateMachine, "getWALPosition" | "durablePosition" | "digest" | "snapshot" | "format"> & {
    /**
     * Recomputes the digest from every row, independently of the incremental digest.
     * @param read - a shared progress counter; element 0 counts the rows read
     */
    recomputeDigest?(read?: Int32Array): Awaitable<Digest>;
    /**
     * Total property size of these entities in bytes. Keys are in the format of
     * `ComparableContent`.
     */
    storedBytes?(keys: readonly string[], atLeast: Position): Promise<number>;
  } & Partial<ConflictReads>;
