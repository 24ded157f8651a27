import {
  EdgeValue as Edge,
  type EdgeValue,
  isList,
  isMap,
  NodeValue,
  PathValue,
  type Value,
  type ValueMap,
} from "../../values/index.js";
import { runtimeError } from "../errors.js";
import type { Running } from "./running.js";

/** A node as it is now. @throws CypherError `EntityNotFound` after its deletion */
export function livingNode(node: NodeValue, run: Running): NodeValue {
  const current = run.writeSet.currentNode(node);
  if (current !== undefined) return current;
  const message = `Node ${node.id} was deleted ${deletedBy(run)}`;
  throw runtimeError("EntityNotFound", "DeletedEntityAccess", message);
}

export function livingEdge(edge: EdgeValue, run: Running): EdgeValue {
  const current = run.writeSet.currentEdge(edge);
  if (current !== undefined) return current;
  const message = `Relationship ${edge.id} was deleted ${deletedBy(run)}`;
  throw runtimeError("EntityNotFound", "DeletedEntityAccess", message);
}

function deletedBy({ writeSet }: Running): string {
  return writeSet.isBatched ? "by this query or a concurrent transaction" : "earlier in this query";
}

const NOTHING: ValueMap = new Map();

/** A result's value with its nodes and relationships as they are at the end. */
export function settled(value: Value, run: Running): Value {
  if (value === null || typeof value !== "object") return value;
  if (value instanceof NodeValue) {
    return run.writeSet.currentNode(value) ?? new NodeValue(value.id, [], NOTHING);
  }
  if (value instanceof Edge) {
    return (
      run.writeSet.currentEdge(value) ??
      new Edge(value.id, value.type, value.from, value.to, NOTHING)
    );
  }
  if (isList(value)) return value.map((item) => settled(item, run));
  if (isMap(value)) return new Map([...value].map(([key, item]) => [key, settled(item, run)]));
  if (value instanceof PathValue) {
    return new PathValue(
      value.nodes.map((node) => settled(node, run) as NodeValue),
      value.edges.map((edge) => settled(edge, run) as EdgeValue),
    );
  }
  return value;
}
