import { contentHash } from "../../canonical.ts";
import type { GraphStore } from "../../graph/graph-rules.ts";
import type { IndexRecord } from "../../graph/records.ts";
import type { RowStore } from "../../tables/row-store.ts";

/** A row of encoded CRDT metadata. */
export interface TextRecord {
  readonly id: string;
  readonly text: string;
  /** Index of the log entry that wrote the row. */
  readonly version: number;
  readonly hash: number;
}

/**
 * Flags on an entity that let a scan find the entities in a given condition. A flag may stay set
 * after its condition has ended, but is never missing while the condition holds.
 */
export const Mark = {
  /** Contains a tombstone, so it is a candidate for GC. */
  hasTombstone: 1,
  /** The entity has conflicting versions from concurrent writes in different regions. */
  conflicted: 2,
  /** A live edge that is invisible because an endpoint is deleted. */
  hidden: 4,
  /** A node or visible edge that violates a constraint. */
  violating: 8,
} as const;

export interface EntityIndexing {
  /** A bit mask of `Mark` values. */
  readonly marks: number;
  /** For an edge: the nodes that become an endpoint of one of its versions. */
  readonly addedEndpoints: readonly string[];
  /** For an edge: the nodes that are no longer an endpoint of any version. */
  readonly removedEndpoints: readonly string[];
}

/** Consecutive encoded changes of one region. */
export interface ChangeRun {
  readonly origin: string;
  readonly firstSeq: number;
  readonly texts: readonly string[];
}

/**
 * Stores the materialized graph, the CRDT metadata of its entities, the region's own metadata and
 * the changes that other regions may still need.
 */
export interface RegionStore extends GraphStore {
  /** Holds the users. A region has no SQL tables. */
  readonly tableRows: RowStore;
  /** Named and unnamed indexes and constraints, in no particular order. */
  allIndexes(): Iterable<IndexRecord>;
  entity(key: string): TextRecord | undefined;
  changeEntity(
    before: TextRecord | undefined,
    after: TextRecord | undefined,
    place: EntityIndexing,
  ): void;
  markEntity(key: string, marks: number): void;
  /** The edges, also deleted and hidden ones, that end at the node in any version. */
  edgeKeysAt(nodeId: string): readonly string[];
  /** The keys greater than `after` that have any of these `Mark` flags, ascending. */
  markedKeys(marks: number, after: string, limit: number): readonly string[];
  notes(): Iterable<TextRecord>;
  changeNote(before: TextRecord | undefined, after: TextRecord | undefined): void;
  appendChanges(run: ChangeRun): void;
  /** A row that also holds changes after `upTo` is kept. */
  dropChanges(origin: string, upTo: number): void;
}

/** The key of an entity's CRDT metadata in the digest and in replica comparisons. */
export function entityDigestKey(key: string): string {
  return `r:${key}`;
}

export function noteDigestKey(id: string): string {
  return `s:${id}`;
}

export function textHash(digestKey: string, text: string, version: number): number {
  return contentHash(`${digestKey}\0${text}\0${version}`);
}

export function entityRecord(key: string, text: string, version: number): TextRecord {
  return { id: key, text, version, hash: textHash(entityDigestKey(key), text, version) };
}

export function isValidEntityRow({ id, text, version, hash }: TextRecord): boolean {
  return hash === textHash(entityDigestKey(id), text, version);
}

export function noteRecord(id: string, text: string, version: number): TextRecord {
  return { id, text, version, hash: textHash(noteDigestKey(id), text, version) };
}
