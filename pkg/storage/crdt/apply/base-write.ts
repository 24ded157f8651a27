import type { JsonValue } from "../../../base/index.js";
import type { EdgeRecord, NodeRecord } from "../../graph/records.js";
import type { GraphView } from "../../graph/write-set.js";
import { type Entity, emptyEntity, isEdgeKey, isNodeKey } from "../merge/entity.js";
import type { HlcTimestamp } from "../merge/hlc.js";
import type { Register, Version } from "../merge/register.js";

/**
 * A synthetic write that stands for all data that existed before the region was bootstrapped for
 * multi-region replication. A node or edge without CRDT metadata counts as written by it, so that
 * data needs no metadata rows.
 */
export interface BaseWrite extends HlcTimestamp {
  readonly seq: number;
}

/**
 * Builds the CRDT state of a node or edge that has no CRDT metadata, as if the base write had set
 * all its fields.
 * @returns undefined if the graph has no such node or edge
 */
export function baseEntity(
  view: GraphView,
  base: BaseWrite | undefined,
  key: string,
): Entity | undefined {
  if (base === undefined) return undefined;
  const id = key.slice(2);
  if (isEdgeKey(key)) {
    const edge = view.edge(id);
    return edge === undefined ? undefined : edgeEntity(key, edge, base);
  }
  const node = isNodeKey(key) ? view.node(id) : undefined;
  return node === undefined ? undefined : nodeEntity(key, node, base);
}

function nodeEntity(key: string, node: NodeRecord, base: BaseWrite): Entity {
  const labels = JSON.parse(node.labels) as readonly string[];
  return {
    ...emptyEntity(key),
    existence: baseRegister(base, true),
    labels: new Map(labels.map((label) => [label, baseRegister(base, true)])),
    properties: propertiesOf(node, base),
  };
}

function edgeEntity(key: string, edge: EdgeRecord, base: BaseWrite): Entity {
  const { from, to, type } = edge;
  return {
    ...emptyEntity(key),
    existence: baseRegister(base, true),
    shape: baseRegister(base, { from, to, type }),
    properties: propertiesOf(edge, base),
  };
}

function propertiesOf(record: { readonly properties: string }, base: BaseWrite) {
  const properties = JSON.parse(record.properties) as Record<string, JsonValue>;
  return new Map(
    Object.entries(properties).map(([name, value]) => [name, baseRegister(base, value)]),
  );
}

function baseRegister({ origin, seq, ms, counter }: BaseWrite, value: JsonValue): Register {
  const version: Version = { origin, seq, ms, counter, value };
  return { versions: [version] };
}
