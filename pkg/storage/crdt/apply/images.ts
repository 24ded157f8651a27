import type { EdgeRecord, NodeRecord } from "../../graph/records.ts";
import type { Image } from "../conflicts/conflict-resolver.ts";

export function nodeImage(node: NodeRecord | undefined): Image | undefined {
  if (node === undefined) return undefined;
  return { labels: JSON.parse(node.labels), properties: JSON.parse(node.properties) };
}

export function edgeImage(edge: EdgeRecord | undefined): Image | undefined {
  if (edge === undefined) return undefined;
  const { from, to, type } = edge;
  return { labels: [], properties: JSON.parse(edge.properties), shape: { from, to, type } };
}

export function hasEnd(shape: unknown, id: string): boolean {
  const { from, to } = (shape ?? {}) as { readonly from?: string; readonly to?: string };
  return from === id || to === id;
}
