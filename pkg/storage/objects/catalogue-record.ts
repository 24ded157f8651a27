import type { JsonValue } from "../../base/index.ts";
import type { ContentShape } from "../integrity/inspect-content.ts";
import {
  type ObjectRecord,
  objectHash,
  objectRecord,
  type SegmentRecord,
  segmentHash,
  segmentRecord,
} from "./records.ts";

/** A record that the digest covers. Leases and pins are not replicated, so they are not. */
export type CatalogueRecord =
  | { readonly kind: "o"; readonly row: ObjectRecord }
  | { readonly kind: "s"; readonly row: SegmentRecord };

export function keyOf(record: CatalogueRecord): string {
  return record.kind === "o" ? `o:${record.row.key}` : `s:${record.row.segment}`;
}

/** Recomputes the hash from the record's fields, ignoring `row.hash`. */
export function hashOf(record: CatalogueRecord): number {
  return record.kind === "o" ? objectHash(record.row) : segmentHash(record.row);
}

export const catalogueShape: ContentShape<CatalogueRecord> = {
  keyOf,
  hashOf,
  storedHashOf: (record) => record.row.hash,
  versionOf: (record) => record.row.version,
  toValue: ({ kind, row: { hash: _, ...row } }) => ({ kind, ...row }) as JsonValue,
};

/**
 * Inverse of `toValue`.
 * @throws Error if the value is malformed or belongs to another key
 */
export function fromValue(key: string, value: JsonValue): CatalogueRecord | undefined {
  if (value === null) return undefined;
  const record = toRecord(value as { readonly [name: string]: JsonValue });
  if (record === undefined || keyOf(record) !== key)
    throw new Error(`the repair record for ${key} is invalid`);
  return record;
}

function toRecord(v: { readonly [name: string]: JsonValue }): CatalogueRecord | undefined {
  const are = (type: string, ...names: readonly string[]) =>
    names.every((name) => typeof v[name] === type);
  if (
    v.kind === "o" &&
    are("string", "key", "replicas") &&
    are("number", "complete", "put", "startedMs", "version")
  ) {
    const { key, complete, put, startedMs, replicas, version } = v as unknown as ObjectRecord;
    return { kind: "o", row: objectRecord({ key, complete, put, startedMs, replicas, version }) };
  }
  if (
    v.kind === "s" &&
    are("string", "segment", "address") &&
    are("number", "bytes", "used", "mount", "version")
  ) {
    const { segment, address, bytes, used, mount, version } = v as unknown as SegmentRecord;
    return { kind: "s", row: segmentRecord({ segment, address, bytes, used, mount, version }) };
  }
  return undefined;
}
