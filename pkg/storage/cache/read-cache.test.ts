import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { type SeededRandom, seededRandom } from "../../../test/support/index.ts";
import { byteBudget, type JsonValue } from "../../base/index.ts";
import {
  type GraphSnapshot,
  GraphSnapshots,
  type GraphSource,
  LEVEL_NEWEST,
  type Operation,
  openSqliteStorage,
} from "../index.ts";
import { ANY_TYPE, type Links } from "../keyed-graph.ts";
import { KeyedLinks } from "../sqlite/graph/keyed-links.ts";
import { KeyedNodes } from "../sqlite/graph/keyed-records.ts";
import { numericId, parseStoredMap } from "../values/index.ts";
import { CachedSeeks } from "./cached-seeks.ts";
import { Page } from "./page.ts";
import { type CacheTuning, LOW_LATENCY_TUNING } from "./read-cache.ts";

const VALUES: readonly JsonValue[] = [
  0,
  -7,
  1.5,
  "x",
  "y".repeat(900),
  "z".repeat(5_000),
  { $float: "NaN" },
  [1, 2],
  true,
];
const ALL = { limit: 1_000_000 };

async function openStore(bytes: number, tuning: Partial<CacheTuning>) {
  const folder = mkdtempSync(join(tmpdir(), "cache-"));
  const storage = await openSqliteStorage({ path: join(folder, "graph.db"), threads: "single" });
  const budget = byteBudget(bytes);
  const snapshots = new GraphSnapshots(storage.path, budget, tuning);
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
  return { storage, snapshots, budget, apply };
}

function randomOperation(random: SeededRandom): Operation {
  const [node, edge] = [() => `n${random.below(14)}`, `e${random.below(24)}`];
  const labels = ["A", "B"].filter(() => random.chance(1, 2));
  const properties = random.chance(1, 6) ? {} : { p: random.pick(VALUES) };
  const shape = { from: node(), to: node(), type: random.pick(["T", "U"]), properties };
  return random.pick<Operation>([
    { op: "put_node", id: node(), labels, properties },
    { op: "put_node", id: node(), labels, properties },
    { op: "put_edge", id: edge, ...shape },
    { op: "put_edge", id: edge, ...shape },
    { op: "put_edge", id: edge, ...shape },
    { op: "patch_edge", id: edge, properties },
    { op: "delete_edge", id: edge },
    { op: "delete_node", id: node(), detach: random.chance(1, 2) },
  ]);
}

/** The graph as the queries by id give it, which know no cache. */
function byId(source: GraphSource) {
  const p = (text: string) => parseStoredMap(text).get("p") ?? null;
  const edges = source.edges(undefined, ALL);
  const at = (id: string, near: "from" | "to", far: "from" | "to") =>
    edges
      .filter((edge) => edge[near] === id)
      .map((edge) => [edge.id, edge.type, edge[far], p(edge.properties)]);
  return source.nodes(ALL).map(({ id, labels, properties }) => ({
    id,
    labels,
    isA: labels.includes("A"),
    p: p(properties),
    out: at(id, "from", "to"),
    in: at(id, "to", "from"),
    typed: at(id, "from", "to").filter(([, type]) => type === "U").length,
  }));
}

function byKey({ keyed }: GraphSource) {
  const [nodeColumn, edgeColumn] = [keyed.nodes.column("p"), keyed.edges.column("p")];
  const scan = (label: string | undefined) => {
    const keys: number[] = [];
    for (let after: number | undefined = 0; after !== undefined;) {
      const page = keyed.scanNodes(label, after, 3);
      keys.push(...page.keys);
      after = page.after;
    }
    return keys;
  };
  const at = (node: number, type: number, isOutgoing: boolean) => {
    const links: Links = { edges: [], ends: [], from: 0, to: 0, next: undefined };
    const found = [];
    do {
      keyed.links(node, type, isOutgoing, links);
      for (let index = links.from; index < links.to; index += 1) {
        const [edge, end] = [links.edges[index]!, links.ends[index]!];
        expect(
          isOutgoing ? keyed.between(node, type, end) : keyed.between(end, type, node),
        ).toContain(edge);
        found.push([
          keyed.edges.id(edge),
          keyed.types(edge)[0],
          keyed.nodes.id(end),
          edgeColumn.get(edge),
        ]);
      }
    } while (links.next !== undefined);
    return found.sort((a, b) => (a[0]! < b[0]! ? -1 : 1));
  };
  const labelled = scan("A");
  const all = scan(undefined);
  const mixed = [...all, null, ...all.toReversed()];
  for (const column of [nodeColumn, keyed.nodes.labelColumn]) {
    const values = [];
    if (column.getAll(mixed, mixed.length, values))
      expect(values).toEqual(mixed.map((key) => key && column.get(key)));
  }
  const nodes = all.map((key) => ({
    id: keyed.nodes.id(key),
    labels: keyed.labels(key),
    isA: labelled.includes(key),
    p: nodeColumn.get(key),
    out: at(key, ANY_TYPE, true),
    in: at(key, ANY_TYPE, false),
    typed: at(key, keyed.typeKey("U"), true).length,
  }));
  return nodes.sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** The ids that a snapshot finds by their hashes, among all that `randomOperation` uses. */
function byHash({ keyed }: GraphSource, entity: "node" | "edge") {
  const hashes = new Set(Array.from({ length: 24 }, (_, at) => numericId(`${entity[0]}${at}`)));
  const ids = [];
  let after: number | undefined;
  do {
    const page = keyed.seekHashedIds(entity, hashes, after, 3);
    ids.push(...page.keys.map((key) => keyed[`${entity}s`].id(key)));
    after = page.after;
  } while (after !== undefined);
  return ids.sort();
}

/** Keeps several snapshots open while writes continue, and reads from any of them. */
async function readBesideWrites(bytes: number, steps: number) {
  const { snapshots, budget, apply } = await openStore(bytes, {
    pageSize: 4,
    missesToCache: 2,
    missesToBuffer: 5,
    bufferBytes: 3_000,
  });
  const random = seededRandom(`cache ${bytes}`);
  const open: GraphSnapshot[] = [];
  for (let step = 0; step < steps; step += 1) {
    for (let count = random.below(3); count > 0; count -= 1) await apply(randomOperation(random));
    await apply(randomOperation(random), randomOperation(random));
    open.push(snapshots.open());
    const { source } = random.pick(open);
    expect(byKey(source), `step ${step}`).toEqual(byId(source));
    expect(byHash(source, "node")).toEqual(source.nodes(ALL).map(({ id }) => id));
    expect(byHash(source, "edge")).toEqual(source.edges(undefined, ALL).map(({ id }) => id));
    while (open.length > random.below(5)) open.splice(random.below(open.length), 1)[0]!.close();
  }
  snapshots.release();
  expect(budget.reserve(bytes) && !budget.reserve(1)).toBe(true);
}

describe("the read cache", () => {
  it.each([2 ** 24, 6_000, 0])(
    "RC-1 every open snapshot reads its own state, with a budget of %i bytes",
    (bytes) => readBesideWrites(bytes, 300),
  );

  it("the test above notices if an older snapshot is given newer content", async () => {
    vi.spyOn(Page.prototype, "isValidAt").mockReturnValue(true);
    await expect(readBesideWrites(2 ** 24, 300)).rejects.toThrow(
      /step \d+|to (include|contain|deeply equal)/,
    );
  });

  const chain = (count: number): Operation[] => [
    ...Array.from(
      { length: count },
      (_, at): Operation => ({
        op: "put_node",
        id: `n${at}`,
        labels: ["A"],
        properties: { p: at },
      }),
    ),
    ...Array.from(
      { length: count },
      (_, at): Operation => ({ op: "put_edge", id: `e${at}`, from: "n0", to: `n${at}`, type: "U" }),
    ),
  ];

  it("point reads fill a cold cache at a bounded pace, and in the end completely", async () => {
    const { snapshots, apply } = await openStore(2 ** 24, { ...LOW_LATENCY_TUNING, pageSize: 2 });
    await apply(...chain(400));
    const builds = vi.spyOn(KeyedNodes.prototype, "visit");
    const reads = vi.spyOn(KeyedNodes.prototype, "record");
    const readEach = (rounds: number) => {
      for (const spy of [builds, reads]) spy.mockClear();
      for (let at = 0; at < 400 * rounds; at += 1) {
        const snapshot = snapshots.open();
        snapshot.source.keyed.nodes.column("p").get(1 + (at % 400));
        snapshot.close();
      }
      return { builds: builds.mock.calls.length, reads: reads.mock.calls.length };
    };
    expect(readEach(2).builds).toBeLessThan(100);
    readEach(12);
    expect(readEach(1)).toEqual({ builds: 0, reads: 0 });
  });

  it("RC-2 a write patches the cache and does not discard it", async () => {
    const { snapshots, apply } = await openStore(2 ** 24, { pageSize: 16, missesToCache: 1 });
    await apply(...chain(200));
    const check = () => {
      const snapshot = snapshots.open();
      expect(byKey(snapshot.source)).toEqual(byId(snapshot.source));
      snapshot.close();
    };
    check();
    const reads = [
      vi.spyOn(KeyedNodes.prototype, "visit"),
      vi.spyOn(KeyedNodes.prototype, "record"),
      vi.spyOn(KeyedLinks.prototype, "page"),
      vi.spyOn(KeyedLinks.prototype, "read"),
    ];
    await apply(
      { op: "patch_node", id: "n5", properties: { p: "new" } },
      { op: "delete_edge", id: "e9" },
    );
    check();
    expect(reads.map(({ mock }) => mock.calls.length)).toEqual([1, 0, 0, 0]);
  });

  it("RC-1 a bulk read of integers ignores the changes that a newer snapshot has patched in", async () => {
    const { snapshots, apply } = await openStore(2 ** 24, { pageSize: 4, missesToCache: 1 });
    await apply(...chain(20));
    const older = snapshots.open().source;
    const expected = byKey(older);
    await apply({ op: "put_node", id: "n9", labels: ["B"], properties: { p: -1 } });
    const newer = snapshots.open().source;
    expect(byKey(newer)).toEqual(byId(newer));
    expect(byKey(older)).toEqual(expected);
  });

  it("RC-1 the hubs of a page with too many relationships are cached singly, and patched", async () => {
    const tuning = { pageSize: 16, missesToCache: 1, pageLinksMax: 100 };
    const { snapshots, budget, apply } = await openStore(2 ** 24, tuning);
    const link = (from: string, at: number): Operation => ({
      op: "put_edge",
      id: `${from}-${at}`,
      from,
      to: `n${at % 70}`,
      type: "U",
    });
    const star = (from: string, length: number) =>
      Array.from({ length }, (_, at) => link(from, at));
    await apply(...chain(70), ...star("n1", 110), ...star("n2", 3));
    const older = snapshots.open().source;
    expect(byKey(older)).toEqual(byId(older));
    await apply(link("n0", 500), link("n1", 500), link("n2", 500), { op: "delete_edge", id: "e9" });
    const newer = snapshots.open().source;
    const [reads, builds] = [
      vi.spyOn(KeyedLinks.prototype, "read"),
      vi.spyOn(KeyedLinks.prototype, "page"),
    ];
    expect(byKey(newer)).toEqual(byId(newer));
    const stored = reads.mock.calls.map(([node]) => newer.keyed.nodes.id(node));
    expect(["n0", "n1", "n2"].filter((id) => stored.includes(id))).toEqual(["n1", "n2"]);
    expect(builds).not.toHaveBeenCalled();
    expect(byKey(older)).toEqual(byId(older));
    snapshots.release();
    expect(budget.reserve(2 ** 24) && !budget.reserve(1)).toBe(true);
  });

  it("RC-3 a restore and a repair empty it", async () => {
    const { storage, snapshots, apply } = await openStore(2 ** 24, {
      pageSize: 16,
      missesToCache: 1,
    });
    const lookUp = (id: string) => {
      const snapshot = snapshots.open();
      expect(byKey(snapshot.source)).toEqual(byId(snapshot.source));
      const found = byKey(snapshot.source).find((node) => node.id === id)?.p;
      snapshot.close();
      return found;
    };
    await apply(...chain(20));
    const saved = await storage.snapshot();
    await apply({ op: "patch_node", id: "n5", properties: { p: "later" } });
    expect(lookUp("n5")).toBe("later");
    await storage.restore(saved.chunks());
    await saved.close();
    expect(lookUp("n5")).toBe(5);
    const value = { kind: "n", id: "n5", labels: "[]", properties: '{"p":"repaired"}', version: 2 };
    await storage.content?.repair([
      { key: "n:n5", value },
      { key: "e:e3", value: null },
    ]);
    expect(lookUp("n5")).toBe("repaired");
  });
});

it("RC-1 cached index seeks equal a scan in every open snapshot", async () => {
  const { snapshots, apply } = await openStore(2 ** 24, {});
  await apply({ op: "create_index", label: "A", property: "p" });
  const random = seededRandom("seeks");
  const open: GraphSnapshot[] = [];
  const [reads, get] = [{ cached: 0 }, CachedSeeks.prototype.get];
  vi.spyOn(CachedSeeks.prototype, "get").mockImplementation(function (this: CachedSeeks, ...args) {
    const keys = get.apply(this, args);
    if (keys !== undefined) reads.cached += 1;
    return keys;
  });
  for (let step = 0; step < 80; step += 1) {
    await apply(randomOperation(random));
    open.push(snapshots.open());
    for (const { source } of open) {
      const { keyed } = source;
      const [index] = keyed.statistics.indexes;
      for (let run = 0; run < 100; run += 1) {
        const value = VALUES[run % 4]!;
        const { keys } = keyed.seek(index!, JSON.stringify(value), undefined, 100);
        if (run < 96) continue;
        const expected = byId(source).filter(({ isA, p }) => isA && p === value);
        expect(keys.map((key) => keyed.nodes.id(key))).toEqual(expected.map(({ id }) => id));
      }
    }
    if (open.length > 2) open.splice(random.below(3), 1)[0]!.close();
  }
  expect(reads.cached).toBeGreaterThan(1_000);
});

it.each([false, true])(
  "a commit of too many relationships to list keeps the nodes cached, unless one changes (%s)",
  async (changesNode) => {
    const { snapshots, budget, apply } = await openStore(1 << 26, { missesToCache: 1 });
    const edge = (id: string): Operation => ({ op: "put_edge", id, from: "a", to: "a", type: "T" });
    const node = (p: number): Operation => ({ op: "put_node", id: "a", properties: { p } });
    const read = ({ source: { keyed } }: GraphSnapshot) => {
      const links: Links = { edges: [], ends: [], from: 0, to: 0, next: undefined };
      let degree = 0;
      do {
        keyed.links(1, ANY_TYPE, true, links);
        degree += links.to - links.from;
      } while (links.next !== undefined);
      return [keyed.nodes.column("p").get(1), degree];
    };
    await apply(node(1), edge("first"));
    const older = snapshots.open();
    expect(read(older)).toEqual([1, 1]);
    const position = older.source.keyed.changePosition();
    const edges = Array.from({ length: 27_000 }, (_, at) => edge(`e${at}`));
    await apply(...edges, node(changesNode ? 2 : 1));
    const newer = snapshots.open();
    const isEmpty = budget.reserve(budget.bytesMax);
    if (isEmpty) budget.release(budget.bytesMax);
    expect(isEmpty).toBe(changesNode);
    expect(newer.source.keyed.changesSince(position, Infinity)).toBeUndefined();
    const expected = [
      [1, 1],
      [changesNode ? 2 : 1, 27_001],
      [1, 1],
    ];
    expect([older, newer, older].map(read)).toEqual(expected);
  },
);
