import type { JsonValue } from "../../../base/index.js";
import type { EdgeRecord, NodeRecord } from "../../graph/records.js";
import type { GraphView } from "../../graph/write-set.js";
import { type Entity, emptyEntity, isEdgeKey, isNodeKey } from "../merge/entity.js";
import type { HlcTimestamp } from "../merge/hlc.js";
import type { Register, Version } from "../merge/register.js";

/**
 * The synthetic write that stands for all data from before the region was bootstrapped. It has no
 * rows of its own: a graph record without CRDT metadata is attributed to this write.
 */
export interface BaseWrite extends HlcTimestamp {
  readonly seq: number;
}

/**
 * Builds the entity for a graph record that has no CRDT metadata, attributed to the base write.
 * @returns undefined if the graph has no such record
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
