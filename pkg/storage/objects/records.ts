import { canonicalText, contentHash } from "../canonical.ts";
import type { Replica } from "./catalogue.ts";

/** Unmounting its segment invalidates a copy, even if the segment is mounted again. */
export interface MountedReplica extends Replica {
  readonly mount: number;
}

/** A stored object. `replicas` is canonical JSON, and `hash` is the record's checksum. */
export interface ObjectRecord {
  readonly key: string;
  /** 1 once the object's upload has completed. */
  readonly complete: 0 | 1;
  /** Log index of the `put_start` command that began the object's upload. */
  readonly put: number;
  readonly startedMs: number;
  readonly replicas: string;
  readonly version: number;
  readonly hash: number;
}

export interface SegmentRecord {
  readonly segment: string;
  readonly address: string;
  readonly bytes: number;
  readonly used: number;
  /** Log index of the command that mounted the segment. */
  readonly mount: number;
  readonly version: number;
  readonly hash: number;
}

type Unhashed<R> = Omit<R, "hash">;

export function objectHash(o: Unhashed<ObjectRecord>): number {
  return contentHash(
    `o\0${o.key}\0${o.complete}\0${o.put}\0${o.startedMs}\0${o.replicas}\0${o.version}`,
  );
}

export function segmentHash(s: Unhashed<SegmentRecord>): number {
  return contentHash(
    `s\0${s.segment}\0${s.address}\0${s.bytes}\0${s.used}\0${s.mount}\0${s.version}`,
  );
}

export function objectRecord(object: Unhashed<ObjectRecord>): ObjectRecord {
  return { ...object, hash: objectHash(object) };
}

export function segmentRecord(segment: Unhashed<SegmentRecord>): SegmentRecord {
  return { ...segment, hash: segmentHash(segment) };
}

export function replicasText(replicas: readonly MountedReplica[]): string {
  return canonicalText(
    replicas.map(({ segment, offset, bytes, mount }) => ({ bytes, mount, offset, segment })),
  );
}

/** Returns the log index at which a segment was mounted; undefined if it is not mounted. */
export type MountOf = (segment: string) => number | undefined;

/** The copies on mounted segments. An object without one is hidden from reads. */
export function liveReplicas(object: ObjectRecord, mountOf: MountOf): readonly Replica[] {
  return (JSON.parse(object.replicas) as MountedReplica[])
    .filter(({ segment, mount }) => mountOf(segment) === mount)
    .map(({ segment, offset, bytes }) => ({ segment, offset, bytes }));
}
