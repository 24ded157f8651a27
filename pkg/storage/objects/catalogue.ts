import type { LogIndex, Position } from "../../base/index.ts";
import type { StateMachine } from "../../replication/ports/index.ts";
import type { Change, Page } from "../graph/graph.ts";

/**
 * The location of one copy of an object: a byte range in a segment. A segment is a storage area
 * outside this database, registered with `mount_segment`. The caller allocates the range; the
 * catalogue only records it.
 */
export interface Replica {
  readonly segment: string;
  readonly offset: number;
  readonly bytes: number;
}

/** One write to the object catalogue. Each log entry holds exactly one operation. */
export type ObjectOperation =
  /**
   * Begins a put (the upload of an object) by reserving its key and segment space. The object is
   * invisible until `put_end`.
   */
  | { readonly op: "put_start"; readonly key: string; readonly replicas: readonly Replica[] }
  /**
   * Completes a put. `put` is the version returned by `put_start`, so a client cannot complete
   * another client's put.
   */
  | { readonly op: "put_end"; readonly key: string; readonly put: number }
  | { readonly op: "put_revoke"; readonly key: string; readonly put: number }
  | { readonly op: "remove"; readonly key: string; readonly version?: number }
  | {
      readonly op: "mount_segment";
      readonly segment: string;
      readonly bytes: number;
      /** The address at which clients reach the segment. Opaque to the catalogue. */
      readonly address: string;
    }
  /** Discards the segment's replicas permanently: a remounted segment is empty. */
  | { readonly op: "unmount_segment"; readonly segment: string }
  /** Evicts the listed objects, except those whose version has changed since they were chosen. */
  | {
      readonly op: "evict";
      readonly objects: readonly { readonly key: string; readonly version: number }[];
    };

/** The result of a command. `version` is the log index of the last write, or 0 after a deletion. */
export type ObjectResult =
  | {
      readonly op: Exclude<ObjectOperation["op"], "evict">;
      readonly id: string;
      readonly outcome: "created" | "updated" | "deleted" | "unchanged";
      readonly version: number;
    }
  | {
      readonly op: "evict";
      readonly evicted: readonly string[];
      /** Keys that were not evicted: already deleted, rewritten, or with a put in flight. */
      readonly kept: readonly string[];
    };

/** A readable object: its put has completed and it has a replica on a mounted segment. */
export interface StoredObject {
  readonly key: string;
  /** The object's replicas, excluding those on unmounted segments. */
  readonly replicas: readonly Replica[];
  readonly version: LogIndex;
}

/** A put that has started but not completed. */
export interface PendingPut {
  readonly key: string;
  readonly put: LogIndex;
  /** Start time by the leader's clock, in milliseconds since the Unix epoch. */
  readonly startedMs: number;
}

export interface Segment {
  readonly segment: string;
  readonly address: string;
  readonly bytes: number;
  /** Bytes allocated to replicas, including puts in flight. */
  readonly used: number;
  readonly version: LogIndex;
}

export interface Evictable {
  readonly key: string;
  readonly version: number;
  /**
   * Bytes that evicting the object would free on mounted segments; 0 if the object has no replica
   * left.
   */
  readonly bytes: number;
}

/** One change made by a command, as published in the change stream. */
export type ObjectEffect =
  | { readonly kind: "put_started"; readonly key: string; readonly replicas: readonly Replica[] }
  | { readonly kind: "put_ended"; readonly key: string; readonly replicas: readonly Replica[] }
  | { readonly kind: "put_revoked" | "object_removed" | "object_evicted"; readonly key: string }
  | {
      readonly kind: "segment_mounted";
      readonly segment: string;
      readonly bytes: number;
      readonly address: string;
    }
  | { readonly kind: "segment_unmounted"; readonly segment: string };

export interface PageQuery {
  /** Maximum number of items in the page, from 1 to 10,000. */
  readonly limit: number;
  /** The `cursor` of the previous page. */
  readonly cursor?: string | undefined;
}

export interface CatalogueCounts {
  readonly segments: number;
  /** Number of objects, including those that have no mounted replica but are not evicted yet. */
  readonly objects: number;
  readonly pending: number;
}

/**
 * A state machine that records the locations of objects. Pass it to `createReplicator`, write with
 * `encodeObjectOperation`, and read through these methods. Each read sees one consistent state at
 * or after `atLeast`, a position from `Replicator.read`. Calls fail with `CLOSED` after `close`,
 * and with `LAGGING` if `atLeast` is not applied yet.
 */
export interface ObjectCatalogue extends StateMachine {
  readonly path: string;
  getObject(key: string, atLeast: Position): Promise<StoredObject | undefined>;
  /** Returns a page of readable objects, ordered by the UTF-8 bytes of their keys. */
  findObjects(
    query: PageQuery & { readonly prefix?: string | undefined },
    atLeast: Position,
  ): Promise<Page<StoredObject>>;
  /** Returns a page of incomplete puts, ordered by key, so that abandoned ones can be revoked. */
  pendingPuts(query: PageQuery, atLeast: Position): Promise<Page<PendingPut>>;
  /** Returns the mounted segments, ordered by name. */
  segments(atLeast: Position): Promise<readonly Segment[]>;
  /** Eviction candidates, oldest put first. */
  evictable(query: PageQuery, atLeast: Position): Promise<Page<Evictable>>;
  counts(atLeast: Position): Promise<CatalogueCounts>;
  /**
   * Up to `limit` changes with an index above `after`, oldest first.
   * @throws ReplicationError `COMPACTED` if those changes are no longer retained
   */
  changes(after: LogIndex, limit: number): Promise<readonly Change<ObjectEffect>[]>;
}
