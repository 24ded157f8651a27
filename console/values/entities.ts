import type { Json, JsonMap } from "../api/types.ts";

export interface GraphNode {
  readonly id: string;
  readonly labels: readonly string[];
  readonly properties: JsonMap;
}

export interface GraphEdge {
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly type: string;
  readonly properties: JsonMap;
}

export interface Subgraph {
  readonly nodes: readonly GraphNode[];
  readonly edges: readonly GraphEdge[];
}

export const isList = (value: Json | undefined): value is readonly Json[] => Array.isArray(value);

export const isMap = (value: Json | undefined): value is JsonMap =>
  typeof value === "object" && value !== null && !isList(value);

/** Returns the type tag and content of a value in the API's `exact` format, such as `$date`. */
export function tagOf(value: JsonMap): readonly [string, unknown] | undefined {
  const keys = Object.keys(value);
  const [key = ""] = keys;
  return keys.length === 1 && /^\$[^$]/.test(key) ? [key, value[key]] : undefined;
}

/** The `exact` format doubles the leading `$` of a key, to tell it from a type tag. */
export const plainKey = (key: string): string => (key.startsWith("$$") ? key.slice(1) : key);

export const escapedKey = (key: string): string => (key.startsWith("$") ? `$${key}` : key);

/** Returns the distinct nodes and relationships anywhere in a value, in order of appearance. */
export function entitiesIn(root: Json): Subgraph {
  const nodes = new Map<string, GraphNode>();
  const edges = new Map<string, GraphEdge>();
  const visit = (value: Json): void => {
    if (isList(value)) value.forEach(visit);
    if (!isMap(value)) return;
    const [tag, content] = tagOf(value) ?? [];
    if (tag === undefined) Object.values(value).forEach(visit);
    else if (tag === "$node") nodes.set((content as GraphNode).id, content as GraphNode);
    else if (tag === "$edge") edges.set((content as GraphEdge).id, content as GraphEdge);
    else if (tag === "$path") {
      for (const node of (content as Subgraph).nodes) nodes.set(node.id, node);
      for (const edge of (content as Subgraph).edges) edges.set(edge.id, edge);
    }
  };
  visit(root);
  return { nodes: [...nodes.values()], edges: [...edges.values()] };
}
