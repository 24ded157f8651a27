/** `apoc.create`: writes whose labels, types and keys are values; virtual entities; UUIDs. */

import type { EntityKind, Key } from "../../../storage/keyed-graph.ts";
import {
  EdgeValue,
  isList,
  type NodeValue,
  PathValue,
  type Value,
  type ValueMap,
} from "../../../storage/values/index.ts";
import { checkedProperties, withoutNulls } from "../executor/property-values.ts";
import type { ExecutionState } from "../executor/state.ts";
import {
  changeLabels,
  createEdge,
  createNode,
  entryOf,
  patchProperties,
} from "../executor/writes.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import { randomUuid } from "../functions/mathematics.ts";
import type { EdgeEntry, NodeEntry } from "../graph/entries.ts";
import type { Procedure } from "../procedure.ts";
import { EDGE, NODE, STRING } from "../types.ts";
import { badArgument, checkName } from "./config.ts";
import { apocFunction, apocProcedure, NO_ENTRIES, type Rows, volatile, writing } from "./define.ts";
import { resolveEntities, resolveNodes } from "./graph-access.ts";
import { fromLists } from "./map.ts";
import { refuseVirtual, virtualEdge, virtualNode } from "./virtual.ts";

type Names = readonly string[] | null;

const storable = (properties: ValueMap | null, run: ExecutionState): ValueMap =>
  checkedProperties(properties ?? NO_ENTRIES, undefined, run);

function* newNodes(
  labels: Names,
  properties: readonly (ValueMap | null)[],
  run: ExecutionState,
): Rows {
  const names = [...new Set(labels)].map(checkName);
  for (const own of properties)
    yield [createNode(run.context.newId("node"), names, storable(own, run), run).value];
}

/** Applies a change to each of the entities, and yields it. */
function* updated(
  kind: EntityKind,
  given: Value,
  run: ExecutionState,
  change: (entry: NodeEntry | EdgeEntry) => void,
): Rows {
  for (const item of isList(given) ? given : [given]) refuseVirtual(item);
  for (const key of yield* resolveEntities(run, kind, given)) {
    change(entryOf(kind, key, run) as NodeEntry | EdgeEntry);
    yield [run.graph.handle(kind, key)];
  }
}

export const patched = (
  kind: EntityKind,
  given: Value,
  patch: ValueMap,
  run: ExecutionState,
): Rows => updated(kind, given, run, (entry) => patchProperties(entry, storable(patch, run), run));

const labelUpdate = (
  name: string,
  description: string,
  change: (entry: NodeEntry, labels: readonly string[], run: ExecutionState) => void,
): Procedure =>
  apocProcedure(
    `create.${name}`,
    description,
    { nodes: "ANY?", labels: "LIST<STRING>?" },
    A_NODE,
    ({ nodes, labels }, run) => {
      const names = (labels ?? []).map(checkName);
      return updated("node", nodes, run, (entry) => change(entry as NodeEntry, names, run));
    },
  );

function propertyUpdates(kind: EntityKind): Procedure[] {
  const [infix, argument, columns] =
    kind === "node" ? (["", "nodes", A_NODE] as const) : (["Rel", "rels", A_RELATIONSHIP] as const);
  const target = { [argument]: "ANY?" } as Record<typeof argument, "ANY?">;
  return [
    apocProcedure(
      `create.set${infix}Property`,
      "Sets a property.",
      { ...target, key: "STRING", value: "ANY?" },
      columns,
      (values, run) => patched(kind, values[argument], new Map([[values.key, values.value]]), run),
    ),
    apocProcedure(
      `create.set${infix}Properties`,
      "Sets properties.",
      { ...target, keys: "LIST<STRING>", values: "LIST" },
      columns,
      (values, run) => patched(kind, values[argument], fromLists(values.keys, values.values), run),
    ),
    apocProcedure(
      `create.remove${infix}Properties`,
      "Removes properties.",
      { ...target, keys: "LIST<STRING>" },
      columns,
      (values, run) =>
        patched(kind, values[argument], new Map(values.keys.map((key) => [key, null])), run),
    ),
  ];
}

/** The copies of paths share the copy of an entity that they have in common. */
function* virtualPaths(paths: readonly PathValue[], run: ExecutionState): Rows {
  const nodes = new Map<string, NodeValue>();
  const edges = new Map<string, EdgeValue>();
  const copyOf = (id: string): NodeValue => nodes.get(id) as NodeValue;
  for (const path of paths) {
    for (const { id, labels, properties } of path.nodes)
      if (!nodes.has(id)) nodes.set(id, virtualNode(labels, properties, run));
    for (const { id, type, from, to, properties } of path.edges)
      if (!edges.has(id))
        edges.set(id, virtualEdge(type, [copyOf(from), copyOf(to)], properties, run));
    yield [
      new PathValue(
        path.nodes.map(({ id }) => copyOf(id)),
        path.edges.map(({ id }) => edges.get(id) as EdgeValue),
      ),
    ];
  }
}

const A_NODE = { node: "NODE" };
const A_RELATIONSHIP = { rel: "RELATIONSHIP" };
const ONE_NODE = { labels: "LIST<STRING>?", props: ["MAP?", NO_ENTRIES] } as const;
const NODES = { labels: "LIST<STRING>?", props: "LIST<MAP?>" } as const;
const ENDS = { from: "NODE", relType: "STRING", props: "MAP?", to: "NODE" } as const;

const WRITES: readonly Procedure[] = [
  apocProcedure("create.node", "Creates a node.", ONE_NODE, A_NODE, ({ labels, props }, run) =>
    newNodes(labels, [props], run),
  ),
  apocProcedure(
    "create.nodes",
    "Creates a node for each map.",
    NODES,
    A_NODE,
    ({ labels, props }, run) => newNodes(labels, props, run),
  ),
  apocProcedure(
    "create.relationship",
    "Creates a relationship.",
    ENDS,
    A_RELATIONSHIP,
    function* ({ from, relType, props, to }, run) {
      const [source, target] = (yield* resolveNodes(run, [from, to])) as [Key, Key];
      const properties = withoutNulls(storable(props, run));
      const edge = new EdgeValue(
        run.context.newId("edge"),
        checkName(relType),
        from.id,
        to.id,
        properties,
      );
      yield [createEdge(edge, source, target, run).value];
    },
  ),
  labelUpdate("addLabels", "Adds labels to nodes.", (entry, labels, run) =>
    changeLabels(entry, labels, true, run),
  ),
  labelUpdate("removeLabels", "Removes labels from nodes.", (entry, labels, run) =>
    changeLabels(entry, labels, false, run),
  ),
  labelUpdate("setLabels", "Replaces the labels of nodes.", (entry, labels, run) => {
    changeLabels(
      entry,
      entry.value.labels.filter((label) => !labels.includes(label)),
      false,
      run,
    );
    changeLabels(entryOf("node", entry.key, run) as NodeEntry, labels, true, run);
  }),
  ...propertyUpdates("node"),
  ...propertyUpdates("edge"),
];

export const CREATE_PROCEDURES: readonly Procedure[] = [
  ...WRITES.map(writing),
  apocProcedure("create.vNode", "A virtual node.", ONE_NODE, A_NODE, ({ labels, props }, run) => [
    [virtualNode(labels ?? [], props, run)],
  ]),
  apocProcedure(
    "create.vNodes",
    "A virtual node for each map.",
    NODES,
    A_NODE,
    ({ labels, props }, run) => props.map((own) => [virtualNode(labels ?? [], own, run)]),
  ),
  apocProcedure(
    "create.vRelationship",
    "A virtual relationship.",
    ENDS,
    A_RELATIONSHIP,
    ({ from, relType, props, to }, run) => [[virtualEdge(relType, [from, to], props, run)]],
  ),
  apocProcedure(
    "create.virtualPath",
    "Two virtual nodes and a relationship between them.",
    {
      labelsN: "LIST<STRING>",
      n: "MAP?",
      relType: "STRING",
      props: "MAP?",
      labelsM: "LIST<STRING>",
      m: "MAP?",
    },
    { from: "NODE", rel: "RELATIONSHIP", to: "NODE" },
    ({ labelsN, n, relType, props, labelsM, m }, run) => {
      const from = virtualNode(labelsN, n, run);
      const to = virtualNode(labelsM, m, run);
      return [[from, virtualEdge(relType, [from, to], props, run), to]];
    },
  ),
  apocProcedure(
    "create.clonePathToVirtual",
    "A virtual copy of a path.",
    { path: "PATH" },
    { path: "PATH" },
    ({ path }, run) => virtualPaths([path], run),
  ),
  apocProcedure(
    "create.clonePathsToVirtual",
    "Virtual copies of paths.",
    { paths: "LIST<PATH>" },
    { path: "PATH" },
    ({ paths }, run) => virtualPaths(paths, run),
  ),
  apocProcedure(
    "create.uuids",
    "Random UUIDs.",
    { count: "INTEGER" },
    { row: "INTEGER", uuid: "STRING" },
    function* ({ count }, run) {
      for (let row = 0; row < count; row += 1) yield [row, randomUuid(run)];
    },
  ),
];

function uuidToBase64(uuid: string): string {
  if (!/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(uuid))
    throw badArgument("A UUID has 32 hexadecimal digits, in groups of 8-4-4-4-12");
  return Buffer.from(uuid.replaceAll("-", ""), "hex").toString("base64").slice(0, -2);
}

export const CREATE_FUNCTIONS: readonly FunctionDefinition[] = [
  ...[
    apocFunction("create.vNode", "A virtual node.", ONE_NODE, NODE, ({ labels, props }, run) =>
      virtualNode(labels ?? [], props, run),
    ),
    apocFunction(
      "create.vRelationship",
      "A virtual relationship.",
      ENDS,
      EDGE,
      ({ from, relType, props, to }, run) => virtualEdge(relType, [from, to], props, run),
    ),
    apocFunction(
      "create.virtual.fromNode",
      "A virtual copy of a node, with some properties.",
      { node: "NODE", propertyNames: "LIST<STRING>" },
      NODE,
      ({ node, propertyNames }, run) => {
        const { labels, properties } = run.graph.living(node);
        return virtualNode(
          labels,
          new Map([...properties].filter(([key]) => propertyNames.includes(key))),
          run,
        );
      },
    ),
    apocFunction("create.uuid", "A random UUID.", {}, STRING, (_, run) => randomUuid(run)),
    apocFunction("create.uuidBase64", "A random UUID in Base64.", {}, STRING, (_, run) =>
      uuidToBase64(randomUuid(run)),
    ),
  ].map(volatile),
  apocFunction(
    "create.uuidHexToBase64",
    "Converts a UUID to Base64.",
    { uuid: "STRING" },
    STRING,
    ({ uuid }) => uuidToBase64(uuid),
  ),
  apocFunction(
    "create.uuidBase64ToHex",
    "Converts a UUID from Base64.",
    { base64Uuid: "STRING" },
    STRING,
    ({ base64Uuid }) => {
      if (!/^[A-Za-z\d+/]{22}(==)?$/.test(base64Uuid))
        throw badArgument("A UUID in Base64 has 22 characters");
      return Buffer.from(base64Uuid, "base64")
        .toString("hex")
        .replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
    },
  ),
];
