import type { JsonValue } from "../../../base/index.ts";
import type { GraphView } from "../../graph/write-set.ts";
import { type Entity, emptyEntity, isEdgeKey, isNodeKey } from "../merge/entity.ts";
import type { HlcTimestamp } from "../merge/hlc.ts";
import type { Register, Version } from "../merge/register.ts";
import { edgeImage, nodeImage } from "./images.ts";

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
  const image = isEdgeKey(key)
    ? edgeImage(view.edge(id))
    : isNodeKey(key) && nodeImage(view.node(id));
  if (!image) return undefined;
  const empty = emptyEntity(key);
  const properties = Object.entries(image.properties) as [string, JsonValue][];
  return {
    ...empty,
    existence: baseRegister(base, true),
    shape: image.shape === undefined ? empty.shape : baseRegister(base, image.shape),
    labels: new Map(image.labels.map((label) => [label, baseRegister(base, true)])),
    properties: new Map(properties.map(([name, value]) => [name, baseRegister(base, value)])),
  };
}

function baseRegister({ origin, seq, ms, counter }: BaseWrite, value: JsonValue): Register {
  const version: Version = { origin, seq, ms, counter, value };
  return { versions: [version] };
}
