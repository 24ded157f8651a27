/** Functions that build and take apart paths, and `apoc.convert.toTree`. */

import {
  type EdgeValue,
  isList,
  type NodeValue,
  numericId,
  PathValue,
  type Value,
} from "../../../storage/values/index.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import type { Procedure } from "../procedure.ts";
import { LIST, PATH } from "../types.ts";
import { badArgument, Config } from "./config.ts";
import { apocFunction, apocProcedure, type List, mapOf, NO_ENTRIES } from "./define.ts";
import { elementsOf } from "./value-text.ts";
import { endsOf } from "./virtual.ts";

function extended(
  { nodes: given, edges }: PathValue,
  more: readonly EdgeValue[],
  run: ExecutionState,
): PathValue {
  const nodes = [...given];
  for (const edge of more) {
    const { id } = nodes.at(-1) as NodeValue;
    if (id !== edge.from && id !== edge.to)
      throw badArgument(`Relationship ${edge.id} does not continue the path at node ${id}`);
    nodes.push(endsOf(edge, run)[id === edge.from ? 1 : 0]);
  }
  return new PathValue(nodes, [...edges, ...more]);
}

export const PATH_FUNCTIONS: readonly FunctionDefinition[] = [
  apocFunction(
    "path.create",
    "A path from a node along relationships.",
    { startNode: "NODE", rels: ["LIST<RELATIONSHIP?>?", []] },
    PATH,
    ({ startNode, rels }, run) =>
      extended(
        new PathValue([startNode], []),
        (rels ?? []).filter((edge) => edge !== null),
        run,
      ),
  ),
  apocFunction(
    "path.slice",
    "A part of a path.",
    { path: "PATH", offset: ["INTEGER", 0], length: ["INTEGER", -1] },
    PATH,
    ({ path: { nodes, edges }, offset, length }) => {
      const from = Math.min(Math.max(0, offset), edges.length);
      const to = length === -1 ? edges.length : from + Math.max(0, length);
      return new PathValue(nodes.slice(from, to + 1), edges.slice(from, to));
    },
  ),
  apocFunction(
    "path.combine",
    "The concatenation of two paths.",
    { path1: "PATH?", path2: "PATH?" },
    PATH,
    ({ path1, path2 }, run) => {
      if (path1 === null || path2 === null) return path1 ?? path2;
      if (path1.nodes.at(-1)?.id !== path2.nodes[0]?.id)
        throw badArgument("The second path must start where the first one ends");
      return extended(path1, path2.edges, run);
    },
  ),
  apocFunction(
    "path.elements",
    "The nodes and relationships of a path, alternating.",
    { path: "PATH" },
    LIST,
    ({ path }) => elementsOf(path),
  ),
];

/** Selects properties by the first of the labels or types that has a filter. */
function propertyFilter(filters: ReadonlyMap<string, Value>) {
  for (const [name, keys] of filters) {
    const signs = new Set(
      isList(keys) ? keys.map((key) => (typeof key === "string" ? key.startsWith("-") : null)) : [],
    );
    if (signs.size !== 1 || signs.has(null))
      throw badArgument(
        `The filter for ${name} must list properties to include, or -properties to exclude`,
      );
  }
  return (names: readonly string[], { properties }: NodeValue | EdgeValue): [string, Value][] => {
    const keys = names.map((name) => filters.get(name)).find(Boolean) as
      | readonly string[]
      | undefined;
    const isKept = (key: string): boolean =>
      !keys || (keys[0]?.startsWith("-") ? !keys.includes(`-${key}`) : keys.includes(key));
    return [...properties].filter(([key]) => isKept(key));
  };
}

type Branch = Map<string, Value>;

/** Paths with a common prefix share its branches, so every path is one chain from a root. */
function toTrees(
  paths: readonly PathValue[],
  lowersCase: boolean,
  given: Value,
  run: ExecutionState,
): List {
  const config = new Config(given, ["nodes", "rels", "sortPaths"]);
  const ofNode = propertyFilter(config.map("nodes"));
  const ofEdge = propertyFilter(config.map("rels"));
  const branchOf = (node: NodeValue): Branch => {
    const labels = [...node.labels].sort();
    return new Map([
      ...mapOf({ _id: numericId(node.id), _elementId: node.id, _type: labels.join(":") }),
      ...ofNode(labels, node),
    ]);
  };
  const roots = new Map(
    paths.map(({ nodes: [start] }) => [start?.id, branchOf(start as NodeValue)]),
  );
  const children = new Map<Branch, Map<string, Branch>>();
  const lists = new Set<Value>();
  const ordered = config.boolean("sortPaths", true)
    ? paths.toSorted((a, b) => b.edges.length - a.edges.length)
    : paths;
  for (const { nodes, edges } of ordered) {
    let parent = roots.get(nodes[0]?.id) as Branch;
    for (const [at, edge] of edges.entries()) {
      run.step();
      const known = children.get(parent) ?? new Map<string, Branch>();
      children.set(parent, known);
      if (!known.has(edge.id)) {
        const type = lowersCase ? edge.type.toLowerCase() : edge.type;
        const child = branchOf(nodes[at + 1] as NodeValue);
        for (const [key, value] of [
          ...mapOf({ _id: numericId(edge.id), _elementId: edge.id }),
          ...ofEdge([type], edge),
        ])
          child.set(`${type}.${key}`, value);
        const siblings = (parent.get(type) ?? []) as Value[];
        if (parent.has(type) && !lists.has(siblings))
          throw badArgument(
            `A node has a property and relationships named ${type}: exclude the property with the config key nodes`,
          );
        lists.add(siblings);
        siblings.push(child);
        parent.set(type, siblings);
        known.set(edge.id, child);
      }
      parent = known.get(edge.id) as Branch;
    }
  }
  return roots.size === 0 ? [NO_ENTRIES] : [...roots.values()];
}

export const TO_TREE: Procedure = apocProcedure(
  "convert.toTree",
  "Paths as nested maps, one for each start node.",
  { paths: "LIST<PATH>?", lowerCaseRels: ["BOOLEAN", true], config: ["MAP?", NO_ENTRIES] },
  { value: "MAP" },
  ({ paths, lowerCaseRels, config }, run) =>
    toTrees(paths ?? [], lowerCaseRels, config, run).map((tree) => [tree]),
);
