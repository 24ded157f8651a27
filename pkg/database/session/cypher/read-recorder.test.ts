import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { Entries } from "../../../../test/contract/entries.ts";
import { type SeededRandom, seededRandom } from "../../../../test/support/index.ts";
import type { JsonValue } from "../../../base/index.ts";
import {
  GraphSnapshots,
  LEVEL_NEWEST,
  type Operation,
  openSqliteStorage,
  type QuerySource,
} from "../../../storage/index.ts";
import { ANY_TYPE, type KeyedGraph, type Links } from "../../../storage/keyed-graph.ts";
import { numericId, sortKey, toVector, VectorQuery } from "../../../storage/values/index.ts";
import { GRAPH_PREDICATES, graphFootprint } from "../../txn/coordinator/graph-footprint.ts";
import { ReadRecorder } from "./read-recorder.ts";

const NODES = ["a", "b", "c", "d"];
const EDGES = ["e", "f", "g"];
const LABELS = ["A", "B"];
const TYPES = ["T", "U"];
const VALUES: readonly JsonValue[] = [0, 1, { $float: "1.0" }, "x", [1]];
const SCHEMA: readonly Operation[] = [
  { op: "create_index", label: "A", property: "p" },
  { op: "create_schema", name: "both", type: "index", label: "B", properties: ["p", "q"] },
  {
    op: "create_schema",
    name: "edges",
    type: "index",
    entity: "relationship",
    label: "T",
    properties: ["p"],
  },
];

type Read = readonly [name: string, read: (source: QuerySource) => unknown];

/** Every method, with every argument of the test's small domain. */
function allReads(): Read[] {
  const reads: Read[] = [];
  const add = (read: Read[1], ...values: unknown[]) => reads.push([`${read} ${values}`, read]);
  for (const id of NODES) add((source) => source.node(id), id);
  for (const id of EDGES) add((source) => source.edge(id), id);
  for (const label of [...LABELS, undefined]) add((source) => source.countNodes(label), label);
  for (const type of [...TYPES, undefined]) add((source) => source.countEdges(type), type);
  add((source) => [source.labels(), source.edgeTypes(), source.propertyKeys()]);
  add((source) => [source.indexes(), source.definitions()]);
  for (const page of [{ limit: 1 }, { limit: 10 }]) {
    add((source) => source.nodes(page));
    for (const label of LABELS) add((source) => source.nodesByLabel(label, page), label);
    for (const type of [...TYPES, undefined]) add((source) => source.edges(type, page), type);
  }
  return [...reads, ...keyedReads()];
}

/** The reads of the query executor. Results name entities by id, because keys are local. */
function keyedReads(): Read[] {
  const reads: Read[] = [];
  const add = (read: (graph: KeyedGraph) => unknown, ...values: unknown[]) =>
    reads.push([`${read} ${values}`, (source) => read(source.keyed)]);
  const edgeIds = (graph: KeyedGraph, keys: readonly number[]) =>
    keys.map((key) => graph.edges.id(key));
  for (const id of NODES)
    add((graph) => {
      const key = graph.nodes.find(id);
      return key && [graph.labels(key), graph.nodes.column("p").get(key) === null];
    }, id);
  for (const id of EDGES)
    add((graph) => {
      const key = graph.edges.find(id);
      return key && [graph.types(key), graph.edges.column("p").get(key) === null];
    }, id);
  const query = new VectorQuery(toVector([2])!, "euclidean");
  for (const [entity, names] of [
    ["node", LABELS],
    ["edge", ["T"]],
  ] as const)
    for (const name of names)
      add((graph) => {
        const { keys, scores } = graph.vectors(entity, "p").scan(name, 0, query);
        const table = entity === "node" ? graph.nodes : graph.edges;
        return keys.flatMap((key, at) => (scores[at]! >= 0 ? [table.id(key), scores[at]] : []));
      }, name);
  for (const id of NODES)
    add((graph) => {
      const key = graph.nodes.find(id);
      return key && graph.vectors("node", "p").dimensions(key);
    }, id);
  for (const id of NODES)
    add((graph) => {
      const { keys } = graph.seekHashedIds("node", new Set([numericId(id)]), undefined, 10);
      return keys.map((key) => graph.nodes.id(key));
    }, id);
  for (const label of [...LABELS, undefined])
    add((graph) => graph.scanNodes(label, 0, 10).keys.map((key) => graph.nodes.id(key)), label);
  for (const type of [...TYPES, undefined]) {
    const typeKey = (graph: KeyedGraph) => (type === undefined ? ANY_TYPE : graph.typeKey(type));
    add((graph) => {
      const { keys } = graph.scanEdges(type, 0, 10);
      return keys.map((key, at) => (at % 3 === 0 ? graph.edges : graph.nodes).id(key));
    }, type);
    add((graph) => {
      const [source, target] = [graph.nodes.find("a"), graph.nodes.find("b")];
      return source && target && edgeIds(graph, graph.between(source, typeKey(graph), target));
    }, type);
    for (const isOutgoing of [true, false])
      add(
        (graph) => {
          const node = graph.nodes.find("a");
          const links: Links = { edges: [], ends: [], from: 0, to: 0, next: undefined };
          if (node !== undefined) graph.links(node, typeKey(graph), isOutgoing, links);
          return edgeIds(graph, Array.from(links.edges).slice(links.from, links.to));
        },
        type,
        isOutgoing,
      );
  }
  for (const label of ["A", "T"]) {
    const search = (graph: KeyedGraph, isRange: boolean) => {
      const index = graph.statistics.indexes.find((one) => one.label === label);
      if (index === undefined) throw new Error(`no index on ${label}`);
      const seek = { index: -index.id, from: sortKey(1), to: sortKey(3), isDescending: false };
      const { keys } = isRange
        ? graph.range(index, seek, undefined, 10)
        : graph.seek(index, "1", undefined, 10);
      return keys.map((key) => (label === "A" ? graph.nodes : graph.edges).id(key));
    };
    for (const isRange of [true, false]) add((graph) => search(graph, isRange), label, isRange);
  }
  return reads;
}

function randomOperation(random: SeededRandom): Operation {
  const [id, edge] = [random.pick(NODES), random.pick(EDGES)];
  const labels = LABELS.filter(() => random.chance(2, 3));
  const map = (values: readonly JsonValue[]) =>
    Object.fromEntries(
      ["p", "q"].filter(() => random.chance(2, 3)).map((name) => [name, random.pick(values)]),
    );
  const patch = map([...VALUES, null]);
  const guard = random.chance(1, 2) ? { if: { exists: false } } : {};
  const shape = { from: id, to: random.pick(NODES), type: random.pick(TYPES) };
  return random.pick<Operation>([
    { op: "put_node", id, labels, properties: map(VALUES), ...guard },
    { op: "put_node", id, labels, properties: map(VALUES) },
    { op: "patch_node", id, properties: patch },
    { op: "patch_node", id, labels },
    { op: "increment_node", id, property: "p", by: random.pick([-1, 1]) },
    { op: "touch_node", id },
    { op: "delete_node", id, detach: random.chance(1, 2) },
    { op: "put_edge", id: edge, ...shape, ...guard },
    { op: "put_edge", id: edge, ...shape },
    { op: "patch_edge", id: edge, properties: patch },
    { op: "increment_edge", id: edge, property: "p", by: 1 },
    { op: "touch_edge", id: edge },
    { op: "delete_edge", id: edge },
    { op: random.pick(["create_index", "drop_index"] as const), label: "B", property: "q" },
  ]);
}

async function openStore() {
  const folder = mkdtempSync(join(tmpdir(), "reads-"));
  const storage = await openSqliteStorage({ path: join(folder, "graph.db"), threads: "single" });
  const snapshots = new GraphSnapshots(storage.path);
  onTestFinished(async () => {
    snapshots.release();
    await storage.close();
    rmSync(folder, { recursive: true });
  });
  const log = new Entries();
  await storage.applyBatch([log.level(LEVEL_NEWEST), log.command(SCHEMA)]);
  return {
    async apply(operations: readonly Operation[]): Promise<void> {
      await storage.applyBatch([log.command(operations)]);
      await storage.committed(await storage.getWALPosition());
    },
    record(reads: readonly Read[]) {
      const snapshot = snapshots.open();
      const recorded = reads.map(([name, read]) => {
        const recorder = new ReadRecorder(snapshot.source);
        return { name, result: JSON.stringify(read(recorder)), keys: recorder.keys };
      });
      snapshot.close();
      return recorded;
    },
  };
}

it("if an operation changes the result of a read, its footprint intersects the read set", async () => {
  const store = await openStore();
  const random = seededRandom("read-set");
  const reads = allReads();
  const changed = new Set<number>();
  let before = store.record(reads);
  for (let step = 0; step < 1_000; step += 1) {
    const operation = randomOperation(random);
    const footprint = new Set(graphFootprint([operation]));
    await store.apply([operation]);
    const after = store.record(reads);
    for (const [at, { name, result, keys }] of before.entries()) {
      if (after[at]?.result === result) continue;
      changed.add(at);
      if (!keys.some((key) => footprint.has(key)))
        expect.unreachable(`step ${step}: ${JSON.stringify(operation)} changed ${name}`);
    }
    before = after;
  }
  expect(reads.filter((_, at) => !changed.has(at)).map(([name]) => name)).toEqual([]);
}, 120_000);

it("reads by id or index value do not intersect writes to other entities", async () => {
  const store = await openStore();
  const put = (id: string, p: number): Operation => ({
    op: "put_node",
    id,
    labels: ["A"],
    properties: { p },
  });
  await store.apply([put("a", 1), put("b", 2)]);
  const seek = (graph: KeyedGraph) =>
    graph.seek(graph.statistics.indexes.find(({ label }) => label === "A")!, "1", undefined, 10);
  const [read] = store.record([["", (source) => [source.node("a"), seek(source.keyed)]]]);
  const footprint = graphFootprint([
    put("c", 3),
    { op: "patch_node", id: "b", properties: { p: 4, q: 1 } },
    { op: "put_edge", id: "e", from: "b", to: "c", type: "T" },
    { op: "delete_node", id: "b", detach: true },
  ]);
  expect(read?.keys).toContain("n:a");
  expect(read?.keys.filter((key) => footprint.includes(key))).toEqual([]);
});

it.each<Operation>([
  { op: "put_edge", id: "e", from: "a", to: "b", type: "T", properties: { p: 1 } },
  { op: "patch_edge", id: "e", properties: { p: 1 } },
  { op: "patch_edge", id: "e", properties: { p: null } },
  { op: "increment_edge", id: "e", property: "p", by: 1 },
])("a write of a relationship property intersects readers of that property: %j", (operation) => {
  const footprint = graphFootprint([operation]);
  expect(footprint).toContain(GRAPH_PREDICATES.property("p"));
  expect(footprint).not.toContain(GRAPH_PREDICATES.property("q"));
  expect(footprint).not.toContain(GRAPH_PREDICATES.value("p", 1));
});
