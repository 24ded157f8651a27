import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { type SeededRandom, seededRandom } from "../../../test/support/index.ts";
import {
  randomProperty,
  randomVector,
  referenceSearch,
} from "../../../test/support/vector-model.ts";
import { byteBudget } from "../../base/index.ts";
import {
  type GraphSnapshot,
  GraphSnapshots,
  type GraphSource,
  LEVEL_NEWEST,
  type Operation,
  openSqliteStorage,
} from "../index.ts";
import type { EntityKind } from "../keyed-graph.ts";
import { KeyedNodes } from "../sqlite/graph/keyed-records.ts";
import { toVector, VectorQuery } from "../values/index.ts";
import { Page } from "./page.ts";

const DIMENSIONS = 20;
const ALL = { limit: 1_000_000 };

async function openStore(bytes: number, pageSize: number) {
  const folder = mkdtempSync(join(tmpdir(), "vectors-"));
  const storage = await openSqliteStorage({ path: join(folder, "graph.db"), threads: "single" });
  const budget = byteBudget(bytes);
  const snapshots = new GraphSnapshots(storage.path, budget, { pageSize, missesToCache: 2 });
  storage.onRelease(() => snapshots.release());
  onTestFinished(async () => {
    snapshots.release();
    await storage.close();
    rmSync(folder, { recursive: true });
  });
  const log = new Entries();
  await storage.applyBatch([log.level(LEVEL_NEWEST)]);
  const apply = async (...operations: readonly Operation[]) => {
    await storage.applyBatch([log.command(operations)]);
    await storage.committed(await storage.getWALPosition());
  };
  const inSnapshot = <T>(read: (source: GraphSource) => T): T => {
    const snapshot = snapshots.open();
    try {
      return read(snapshot.source);
    } finally {
      snapshot.close();
    }
  };
  return { storage, snapshots, budget, apply, inSnapshot };
}

/** Compares a scan, or the scores of single keys, with the records that the store has by id. */
function check(source: GraphSource, entity: EntityKind, random: SeededRandom, message = ""): void {
  const [name, similarity] = [
    random.pick(["A", "B"]),
    random.pick(["cosine", "euclidean"] as const),
  ];
  const given = randomVector(random, DIMENSIONS + (random.chance(1, 8) ? 1 : 0));
  const query = new VectorQuery(toVector(given)!, similarity);
  const records = entity === "node" ? source.nodesByLabel(name, ALL) : source.edges(name, ALL);
  const table = entity === "node" ? source.keyed.nodes : source.keyed.edges;
  const column = source.keyed.vectors(entity, "v");
  const found: [string, number][] = [];
  if (random.chance(1, 3))
    for (const { id } of records) found.push([id, column.score(table.find(id)!, query)]);
  else {
    for (let from: number | undefined = 0; from !== undefined;) {
      const { keys, scores, next } = column.scan(name, from, query);
      for (const [at, key] of keys.entries()) found.push([table.id(key), scores[at]!]);
      from = next;
    }
  }
  const stored = records.map(({ id, properties }) => [id, JSON.parse(properties).v] as const);
  expect(Object.fromEntries(found.filter(([, score]) => !Number.isNaN(score))), message).toEqual(
    Object.fromEntries(referenceSearch(stored, similarity, given, Infinity)),
  );
}

function randomOperation(random: SeededRandom): Operation {
  const [node, edge] = [() => `n${random.below(20)}`, `e${random.below(20)}`];
  const labels = ["A", "B"].filter(() => random.chance(2, 3));
  const properties = random.chance(1, 8) ? {} : { v: randomProperty(random, DIMENSIONS) };
  return random.pick<Operation>([
    { op: "put_node", id: node(), labels, properties },
    { op: "put_node", id: node(), labels, properties },
    { op: "patch_node", id: node(), labels },
    { op: "put_edge", id: edge, from: node(), to: node(), type: labels[0] ?? "B", properties },
    { op: "put_edge", id: edge, from: node(), to: node(), type: "A", properties },
    { op: "patch_edge", id: edge, properties },
    { op: "delete_edge", id: edge },
    { op: "delete_node", id: node(), detach: random.chance(1, 2) },
  ]);
}

async function searchBesideWrites(bytes: number): Promise<void> {
  const { snapshots, budget, apply } = await openStore(bytes, 8);
  const random = seededRandom(`vectors ${bytes}`);
  const open: GraphSnapshot[] = [];
  for (let step = 0; step < 300; step += 1) {
    for (let count = random.below(4); count > 0; count -= 1) await apply(randomOperation(random));
    open.push(snapshots.open());
    for (const entity of ["node", "edge", "node"] as const)
      check(random.pick(open).source, entity, random, `step ${step}`);
    while (open.length > random.below(5)) open.splice(random.below(open.length), 1)[0]!.close();
  }
  snapshots.release();
  expect(budget.reserve(bytes) && !budget.reserve(1)).toBe(true);
}

it.each([2 ** 24, 8_000, 0])(
  "RC-1 every open snapshot scores its own vectors, with a budget of %i bytes",
  searchBesideWrites,
);

it("the test above notices if an older snapshot is given newer vectors", async () => {
  const valid = vi.spyOn(Page.prototype, "isValidAt").mockReturnValue(true);
  onTestFinished(() => valid.mockRestore());
  await expect(searchBesideWrites(2 ** 24)).rejects.toThrow(/step \d+/);
});

const nodes = (count: number, dimensions: number, random: SeededRandom): Operation[] =>
  Array.from({ length: count }, (_, at) => ({
    op: "put_node",
    id: `n${at}`,
    labels: ["A", "B"],
    properties: { v: randomVector(random, dimensions), at },
  }));

function scanAll({ keyed }: GraphSource, dimensions: number): void {
  const query = new VectorQuery(toVector(new Array(dimensions).fill(1))!, "cosine");
  for (let from: number | undefined = 0; from !== undefined;)
    from = keyed.vectors("node", "v").scan("A", from, query).next;
}

it("RC-2 after a write, a search reads only the changed vectors, however large", async () => {
  const random = seededRandom("large");
  const rawBytes = 200 * 1_536 * 4;
  const { apply, inSnapshot } = await openStore(Math.floor(1.1 * rawBytes), 64);
  await apply(...nodes(200, 1_536, random));
  inSnapshot((source) => scanAll(source, 1_536));
  const reads = vi.spyOn(KeyedNodes.prototype, "record");
  onTestFinished(() => reads.mockRestore());
  const bulkReads = vi.spyOn(KeyedNodes.prototype, "visitFloats");
  onTestFinished(() => bulkReads.mockRestore());
  await apply(...nodes(2, 1_536, random), { op: "delete_node", id: "n77" });
  inSnapshot((source) => scanAll(source, 1_536));
  expect(reads).toHaveBeenCalledTimes(2);
  expect(bulkReads).not.toHaveBeenCalled();
});

it("the other properties of a record with a large vector are cached", async () => {
  const { apply, inSnapshot } = await openStore(2 ** 24, 64);
  await apply(...nodes(60, 1_536, seededRandom("columns")));
  const read = ({ keyed }: GraphSource) =>
    keyed.scanNodes("A", 0, 100).keys.map((key) => keyed.nodes.column("at").get(key));
  inSnapshot(read);
  const reads = vi.spyOn(KeyedNodes.prototype, "record");
  onTestFinished(() => reads.mockRestore());
  expect(inSnapshot(read)).toEqual(Array.from({ length: 60 }, (_, at) => at));
  expect(reads).not.toHaveBeenCalled();
});

it("RC-3 a search sees a restore and a repair", async () => {
  const random = seededRandom("restore");
  const { storage, apply, inSnapshot } = await openStore(2 ** 24, 8);
  const checkOften = () => {
    for (let count = 0; count < 8; count += 1)
      inSnapshot((source) => check(source, "node", random));
  };
  await apply(...nodes(20, DIMENSIONS, random));
  const saved = await storage.snapshot();
  await apply(...nodes(10, DIMENSIONS, random));
  checkOften();
  await storage.restore(saved.chunks());
  await saved.close();
  checkOften();
  const properties = JSON.stringify({ v: randomVector(random, DIMENSIONS) });
  const value = { kind: "n", id: "n5", labels: '["A","B"]', properties, version: 2 };
  await storage.content?.repair([
    { key: "n:n5", value },
    { key: "n:n6", value: null },
  ]);
  checkOften();
});
