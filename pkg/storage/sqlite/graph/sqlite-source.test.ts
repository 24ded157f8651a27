import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Entries } from "../../../../test/contract/entries.ts";
import type { EdgeFilter, GraphSource, SourceEdge } from "../../graph-source.ts";
import { openSqliteStorage } from "../../open-sqlite-storage.ts";
import type { SqliteStorage } from "../sqlite-storage.ts";
import { GraphSnapshots } from "./graph-snapshots.ts";

let folder: string;
let storage: SqliteStorage;
let snapshots: GraphSnapshots;
let log: Entries;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "source-"));
  storage = await openSqliteStorage({ path: join(folder, "graph.db"), threads: "single" });
  snapshots = new GraphSnapshots(storage.path);
  storage.onRelease(() => snapshots.release());
  log = new Entries();
});

afterEach(async () => {
  snapshots.release();
  await storage.close();
  rmSync(folder, { recursive: true });
});

async function write(...operations: Parameters<Entries["command"]>[0]): Promise<void> {
  await storage.applyBatch([log.command(operations)]);
}

async function latest<T>(read: (source: GraphSource) => T): Promise<T> {
  await storage.committed(await storage.getWALPosition());
  const snapshot = snapshots.open();
  try {
    return read(snapshot.source);
  } finally {
    snapshot.close();
  }
}

const edge = (id: string, from: string, to: string, type: string) =>
  ({ op: "put_edge", id, from, to, type }) as const;

/** Reads in pages of two, so that every ordering is also tested with a cursor. */
function allEdges(source: GraphSource, node: string, filter: EdgeFilter): string[] {
  const found: SourceEdge[] = [];
  for (;;) {
    const page = source.edgesOf(node, filter, { after: found.at(-1), limit: 2 });
    found.push(...page);
    if (page.length < 2) return found.map(({ id }) => id);
  }
}

test("ST-42 a snapshot is isolated from later writes", async () => {
  await write({ op: "put_node", id: "a", properties: { n: 1 } });
  await storage.committed(await storage.getWALPosition());
  const before = snapshots.open();
  await write({ op: "put_node", id: "a", properties: { n: 2 } }, { op: "put_node", id: "b" });
  expect(before.position.index).toBe(1);
  expect(before.source.node("a")).toEqual({
    id: "a",
    labels: [],
    properties: '{"n":1}',
    version: 1,
  });
  expect(before.source.node("b")).toBeUndefined();
  before.close();
  expect(await latest((source) => source.nodes({ limit: 9 }).map(({ id }) => id))).toEqual([
    "a",
    "b",
  ]);
});

test("ST-42 closing a snapshot twice does not affect the next one", async () => {
  await write({ op: "put_node", id: "a", properties: { n: 1 } });
  await storage.committed(await storage.getWALPosition());
  const first = snapshots.open();
  first.close();
  const second = snapshots.open();
  first.close();
  await write({ op: "put_node", id: "a", properties: { n: 2 } });
  await storage.committed(await storage.getWALPosition());
  expect(second.source.node("a")?.properties).toBe('{"n":1}');
  second.close();
});

test("ST-42 paginates a node's edges by direction, type and other endpoint", async () => {
  await write(
    { op: "put_node", id: "a" },
    { op: "put_node", id: "b" },
    { op: "put_node", id: "c" },
    edge("1", "a", "c", "KNOWS"),
    edge("2", "a", "b", "KNOWS"),
    edge("3", "a", "a", "KNOWS"),
    edge("4", "b", "a", "LIKES"),
    edge("5", "c", "a", "KNOWS"),
    edge("6", "a", "b", "LIKES"),
  );
  await latest((source) => {
    const all = (filter: EdgeFilter) => allEdges(source, "a", filter);
    expect(all({ direction: "out" })).toEqual(["1", "2", "3", "6"]);
    expect(all({ direction: "out", type: "KNOWS" })).toEqual(["3", "2", "1"]);
    expect(all({ direction: "in" })).toEqual(["3", "4", "5"]);
    expect(all({ direction: "both" })).toEqual(["1", "2", "3", "6", "4", "5"]);
    expect(all({ direction: "both", type: "KNOWS" })).toEqual(["3", "2", "1", "5"]);
    expect(all({ direction: "both", other: "b" })).toEqual(["2", "6", "4"]);
    expect(all({ direction: "out", other: "b", type: "LIKES" })).toEqual(["6"]);
    expect(source.edges("LIKES", { limit: 9 }).map(({ id }) => id)).toEqual(["4", "6"]);
  });
});

test("ST-42 nodes are found by label and by indexed value, and counted", async () => {
  await write(
    { op: "create_index", label: "Shop", property: "zip" },
    { op: "put_node", id: "a", labels: ["Shop"], properties: { zip: "1" } },
    { op: "put_node", id: "b", labels: ["Shop", "Bar"], properties: { zip: 1 } },
    { op: "put_node", id: "c", labels: ["Bar"], properties: { zip: "1", size: [1] } },
    edge("e", "a", "b", "NEXT_TO"),
  );
  await latest((source) => {
    const byZip = (value: string) =>
      source.nodesByValue({ label: "Shop", property: "zip", value }, { limit: 9 });
    expect(byZip('"1"')?.map(({ id }) => id)).toEqual(["a"]);
    expect(byZip("1")?.map(({ id }) => id)).toEqual(["b"]);
    expect(
      source.nodesByValue({ label: "Bar", property: "zip", value: "1" }, { limit: 9 }),
    ).toBeUndefined();
    expect(source.nodesByLabel("Bar", { after: "b", limit: 9 }).map(({ id }) => id)).toEqual(["c"]);
    expect([source.countNodes(), source.countNodes("Shop"), source.countEdges()]).toEqual([
      3, 2, 1,
    ]);
    expect([source.countEdges("NEXT_TO"), source.countEdges("NONE")]).toEqual([1, 0]);
    expect(source.labels()).toEqual(["Bar", "Shop"]);
    expect(source.edgeTypes()).toEqual(["NEXT_TO"]);
    expect(source.propertyKeys()).toEqual(["size", "zip"]);
    expect(source.indexes()).toEqual([{ label: "Shop", property: "zip" }]);
  });
});

test("ST-42 a restore waits for other connections to close, which then see the new state", async () => {
  await write({ op: "put_node", id: "old" });
  const snapshot = await storage.snapshot();
  await write({ op: "put_node", id: "new" });
  await storage.committed(await storage.getWALPosition());
  const open = snapshots.open();
  await storage.restore(snapshot.chunks());
  await snapshot.close();
  expect(() => open.source.node("old")).toThrow();
  open.close();
  expect(await latest((source) => source.nodes({ limit: 9 }).map(({ id }) => id))).toEqual(["old"]);
});
