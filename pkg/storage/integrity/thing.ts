import type { JsonValue } from "../../base/index.js";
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
} from "../graph/records.js";
import { type RowRecord, rowHash, rowId, rowRecord } from "../tables/row.js";
import type { ContentShape } from "./inspect-content.js";

/** A stored record that the digest covers: a node, an edge, an index or a table row. */
export type Thing =
  | { readonly kind: "n"; readonly row: NodeRecord }
  | { readonly kind: "e"; readonly row: EdgeRecord }
  | { readonly kind: "i"; readonly row: IndexRecord }
  | { readonly kind: "t"; readonly row: RowRecord };
export type ThingKind = Thing["kind"];

export function keyOf(thing: Thing): string {
  return `${thing.kind}:${idOf(thing)}`;
}

function idOf({ kind, row }: Thing): string {
  if (kind === "i") return indexId(row);
  return kind === "t" ? rowId(row) : row.id;
}

/** Recomputes the hash from the record's fields, ignoring `row.hash`. */
export function hashOf(thing: Thing): number {
  if (thing.kind === "n") return nodeHash(thing.row);
  if (thing.kind === "t") return rowHash(thing.row);
  return thing.kind === "e" ? edgeHash(thing.row) : indexHash(thing.row);
}

export interface ParsedKey {
  readonly kind: ThingKind;
  readonly id: string;
}

const KINDS: readonly ThingKind[] = ["n", "e", "i", "t"];

/** @throws Error if the string is not a record key */
export function parseKey(key: string): ParsedKey {
  const [kind, colon] = [key[0], key[1]];
  if (colon !== ":" || !KINDS.includes(kind as ThingKind)) throw new Error(`${key} is not a key`);
  return { kind: kind as ThingKind, id: key.slice(2) };
}

/** Serializes a record for another replica, without its hash. */
export function toValue(thing: Thing): JsonValue {
  const { hash: _, ...row } = thing.row;
  return { kind: thing.kind, ...row } as JsonValue;
}

/**
 * Inverse of `toValue`.
 * @throws Error if the value is malformed or belongs to another key
 */
export function fromValue(key: string, value: JsonValue): Thing | undefined {
  if (value === null) return undefined;
  const thing = toThing(value as { readonly [name: string]: JsonValue });
  if (thing === undefined || keyOf(thing) !== key) throw new Error(`the record of ${key} is wrong`);
  return thing;
}

function toThing(v: { readonly [name: string]: JsonValue }): Thing | undefined {
  const { kind, version } = v;
  const text = (...names: readonly string[]) => names.every((name) => typeof v[name] === "string");
  if (typeof version !== "number") return undefined;
  if (kind === "n" && text("id", "labels", "properties")) {
    const { id, labels, properties } = v as Record<string, string>;
    return {
      kind,
      row: nodeRecord(id as string, labels as string, properties as string, version),
    };
  }
  if (kind === "e" && text("id", "from", "to", "type", "properties")) {
    const { id, from, to, type, properties } = v as unknown as EdgeRecord;
    return { kind, row: edgeRecord({ id, from, to, type, properties, version }) };
  }
  if (kind === "t" && text("space", "key", "data")) {
    const { space, key, data } = v as unknown as RowRecord;
    return { kind, row: rowRecord({ space, key, data, version }) };
  }
  if (kind === "i" && text("label", "property")) {
    const { label, property } = v as unknown as IndexRecord;
    return { kind, row: indexRecord({ label, property, version }) };
  }
  return undefined;
}

/** Accessors for the records of the graph model. */
export const graphShape: ContentShape<Thing> = {
  keyOf,
  hashOf,
  keptHashOf: (thing) => thing.row.hash,
  versionOf: (thing) => thing.row.version,
  toValue,
};
