import { EdgeValue, NodeValue, PathValue, type Value } from "../../values/index.js";
import type { Row, Running } from "../run/running.js";
import type { PathSpec } from "./spec.js";

/** Assembles a named path from the slots of its first node and its relationships. */
export function pathOf(path: PathSpec, row: Row, run: Running): PathValue {
  const first = nodeAt(row[path.nodes[0] as number] as Value, run);
  const nodes = [first];
  const edges: EdgeValue[] = [];
  let end = first.id;
  for (const slot of path.edges) {
    const found = row[slot] as EdgeValue | readonly EdgeValue[];
    for (const edge of found instanceof EdgeValue ? [found] : found) {
      end = edge.from === end ? edge.to : edge.from;
      edges.push(edge);
      nodes.push(nodeAt(end, run));
    }
  }
  return new PathValue(nodes, edges);
}

function nodeAt(value: Value, run: Running): NodeValue {
  if (value instanceof NodeValue) return value;
  return run.writeSet.node(value as string) ?? new NodeValue(value as string, [], new Map());
}
