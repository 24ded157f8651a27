import {
  EdgeValue,
  isMap,
  NodeValue,
  numericId,
  type PathValue,
  type Value,
} from "../../../storage/values/index.ts";
import { VirtualEdge } from "../apoc/virtual.ts";
import type { ExecutionState } from "../executor/state.ts";
import { ANY, EDGE, INTEGER, listOf, MAP, NODE, STRING } from "../types.ts";
import type { FunctionDefinition } from "./definition.ts";

const entity = { name: "entity", kinds: ["node", "edge"] } as const;
const node = { name: "node", kinds: ["node"] } as const;
const relationship = { name: "relationship", kinds: ["edge"] } as const;
const path = { name: "path", kinds: ["path"] } as const;

function endOf(
  edge: EdgeValue,
  end: "source" | "target",
  { graph, writeSet }: ExecutionState,
): Value {
  if (edge instanceof VirtualEdge) return edge.ends[end === "source" ? 0 : 1];
  const own = graph.keyOf(edge);
  const key =
    own === undefined
      ? (writeSet.findNode(end === "source" ? edge.from : edge.to) ?? null)
      : graph.livingEnd(own, end);
  return key === null || graph.isDeleted("node", key) ? null : graph.handle("node", key);
}

function propertiesOf(value: Value, run: ExecutionState): ReadonlyMap<string, Value> {
  if (value instanceof NodeValue || value instanceof EdgeValue)
    return run.graph.living(value).properties;
  return isMap(value) ? value : new Map();
}

export const GRAPH_FUNCTIONS: readonly FunctionDefinition[] = [
  {
    name: "id",
    category: "Scalar",
    description: "The id of a node or relationship as a number; elementId() is exact.",
    parameters: [entity],
    returns: INTEGER,
    call: ([value]) => numericId((value as NodeValue | EdgeValue).id),
  },
  {
    name: "elementId",
    category: "Scalar",
    description: "The id of a node or relationship.",
    parameters: [entity],
    returns: STRING,
    call: ([value]) => (value as NodeValue | EdgeValue).id,
  },
  {
    name: "labels",
    category: "List",
    description: "The labels of a node.",
    parameters: [node],
    returns: listOf(STRING),
    call: ([value], run) => run.graph.labelsOf(value as NodeValue),
  },
  {
    name: "type",
    category: "Scalar",
    description: "The type of a relationship.",
    parameters: [relationship],
    returns: STRING,
    call: ([value]) => (value as EdgeValue).type,
  },
  {
    name: "startNode",
    category: "Scalar",
    description: "The start node of a relationship.",
    parameters: [relationship],
    returns: NODE,
    call: ([value], run) => endOf(value as EdgeValue, "source", run),
  },
  {
    name: "endNode",
    category: "Scalar",
    description: "The end node of a relationship.",
    parameters: [relationship],
    returns: NODE,
    call: ([value], run) => endOf(value as EdgeValue, "target", run),
  },
  {
    name: "properties",
    category: "Scalar",
    description: "All properties of a node or relationship as a map.",
    parameters: [{ name: "entity", kinds: ["node", "edge", "map"] }],
    returns: MAP,
    call: ([value], run) => propertiesOf(value as Value, run),
  },
  {
    name: "keys",
    category: "List",
    description: "The names of the properties of a node, relationship or map.",
    parameters: [{ name: "entity", kinds: ["node", "edge", "map"] }],
    returns: listOf(STRING),
    call: ([value], run) => [...propertiesOf(value as Value, run).keys()],
  },
  {
    name: "nodes",
    category: "List",
    description: "The nodes of a path.",
    parameters: [path],
    returns: listOf(NODE),
    call: ([value]) => (value as PathValue).nodes,
  },
  {
    name: "relationships",
    category: "List",
    description: "The relationships of a path.",
    parameters: [path],
    returns: listOf(EDGE),
    call: ([value]) => (value as PathValue).edges,
  },
  {
    name: "length",
    category: "Scalar",
    description: "The number of relationships in a path.",
    parameters: [path],
    returns: INTEGER,
    call: ([value]) => (value as PathValue).edges.length,
  },
  {
    name: "exists",
    category: "Predicate",
    description: "Whether a property exists; null for a property of null.",
    parameters: [{ name: "property" }],
    returns: ANY,
    takesNull: true,
    call: ([value]) => value !== null,
  },
];
