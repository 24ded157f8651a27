import type { JsonValue } from "../../base/index.ts";
import {
  type EdgeRecord,
  edgeHash,
  edgeRecord,
  type IndexRecord,
  indexHash,
  indexId,
  indexRecord,
  type NodeRecord,
  nodeHash,
  nodeRecord,
} from "../graph/records.ts";
import { type RowRecord, rowHash, rowId, rowRecord } from "../tables/row.ts";
import type { ContentShape } from "./inspect-content.ts";

/** A record covered by the state digest: a node, an edge, an index or a table row. */
export type StoredRecord =
  | { readonly kind: "n"; readonly row: NodeRecord }
  | { readonly kind: "e"; readonly row: EdgeRecord }
  | { readonly kind: "i"; readonly row: IndexRecord }
  | { readonly kind: "t"; readonly row: RowRecord };
export type RecordKind = StoredRecord["kind"];

export function keyOf(record: StoredRecord): string {
  return `${record.kind}:${idOf(record)}`;
}

function idOf({ kind, row }: StoredRecord): string {
  if (kind === "i") return indexId(row);
  return kind === "t" ? rowId(row) : row.id;
}

/** Recomputes the hash from the record's fields, ignoring `row.hash`. */
export function hashOf(record: StoredRecord): number {
  if (record.kind === "n") return nodeHash(record.row);
  if (record.kind === "t") return rowHash(record.row);
  return record.kind === "e" ? edgeHash(record.row) : indexHash(record.row);
}

export interface ParsedKey {
  readonly kind: RecordKind;
  readonly id: string;
}

const KINDS: readonly RecordKind[] = ["n", "e", "i", "t"];

/** @throws Error if the string is not a record key */
export function parseKey(key: string): ParsedKey {
  const [kind, colon] = [key[0], key[1]];
  if (colon !== ":" || !KINDS.includes(kind as RecordKind)) throw new Error(`${key} is not a key`);
  return { kind: kind as RecordKind, id: key.slice(2) };
}

/** Serializes a record for another replica, without its hash. */
export function toValue(record: StoredRecord): JsonValue {
  const { hash: _, ...row } = record.row;
  return { kind: record.kind, ...row } as JsonValue;
}

/**
 * Inverse of `toValue`.
 * @throws Error if the value is malformed or belongs to another key
 */
export function fromValue(key: string, value: JsonValue): StoredRecord | undefined {
  if (value === null) return undefined;
  const record = toRecord(value as { readonly [name: string]: JsonValue });
  if (record === undefined || keyOf(record) !== key)
    throw new Error(`the repair record for ${key} is invalid`);
  return record;
}

function toRecord(v: { readonly [name: string]: JsonValue }): StoredRecord | undefined {
  const { kind, version } = v;
  const text = (...names: readonly string[]) => names.every((name) => typeof v[name] === "string");
  if (typeof version !== "number") return undefined;
  if (kind === "n" && text("id", "labels", "properties")) {
    const { id, labels, properties } = v as unknown as NodeRecord;
    return { kind, row: nodeRecord(id, labels, properties, version) };
  }
  if (kind === "e" && text("id", "from", "to", "type", "properties")) {
    return { kind, row: edgeRecord(v as unknown as EdgeRecord) };
  }
  if (kind === "t" && text("space", "key", "data")) {
    return { kind, row: rowRecord(v as unknown as RowRecord) };
  }
  if (kind === "i" && text("label", "property")) {
    const { label, property } = v as unknown as IndexRecord;
    return { kind, row: indexRecord({ label, property, version }) };
  }
  return undefined;
}

/** Accessors for the key, hash, version and value of a graph store's records. */
export const graphShape: ContentShape<StoredRecord> = {
  keyOf,
  hashOf,
  storedHashOf: (record) => record.row.hash,
  versionOf: (record) => record.row.version,
  toValue,
};
