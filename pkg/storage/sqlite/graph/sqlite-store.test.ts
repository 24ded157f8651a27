import Database from "better-sqlite3";
import { afterEach, beforeEach, expect, test } from "vitest";
import { edgeRecord, nodeRecord } from "../../graph/records.ts";
import { checkRecords, noFindings } from "../../integrity/check-records.ts";
import type { Connection } from "../connection.ts";
import { SqliteContent } from "../integrity/sqlite-content.ts";
import { prepareSchema } from "../schema.ts";
import { graphModel } from "./graph-model.ts";
import { SqliteReader } from "./sqlite-reader.ts";
import { SqliteStore } from "./sqlite-store.ts";
import { definePropertiesText } from "./stored-properties.ts";

let connection: Connection;
let store: SqliteStore;
beforeEach(() => {
  connection = new Database(":memory:");
  definePropertiesText(connection);
  const identity = { model: "graph", clusterId: undefined, rememberedRequestsMax: 10 };
  prepareSchema(connection, identity, graphModel);
  store = new SqliteStore(connection);
});
afterEach(() => void connection.close());

const addNode = (id: string) => store.changeNode(id, undefined, nodeRecord(id, '["L"]', "{}", 1));
const addEdge = (id: string, from: string, to: string) =>
  store.changeEdge(
    id,
    undefined,
    edgeRecord({ id, from, to, type: "T", properties: "{}", version: 1 }),
  );
const edgeIds = (node: string, limit: number, charsMax?: number) =>
  store.edgesOf(node, limit, charsMax).map(({ id }) => id);

async function expectValid(): Promise<void> {
  store.flush();
  const found = noFindings();
  await checkRecords(new SqliteContent(connection), found, async () => {});
  expect(found).toMatchObject({ lookUps: 0, damagedCount: 0, other: [] });
}

test("an edge that is written before its nodes, or beside batched ones, refers to them", async () => {
  addEdge("early", "a", "b");
  store.batchInserts(() => {
    for (const id of ["b", "c", "a"]) addNode(id);
    addEdge("late", "c", "a");
  });
  await expectValid();
  expect(edgeIds("a", 9)).toEqual(["early", "late"]);
});

test("a node that is created again gets a new key, also after a restart", async () => {
  const keyOfA = () => connection.prepare("SELECT key FROM nodes WHERE id = 'a'").pluck().get();
  addNode("a");
  const first = keyOfA();
  store.changeNode("a", store.node("a"), undefined);
  store.flush();
  store = new SqliteStore(connection);
  addNode("a");
  addEdge("loop", "a", "a");
  expect(keyOfA()).toBeGreaterThan(first as number);
  expect(edgeIds("a", 9)).toEqual(["loop"]);
  await expectValid();
});

test("a list of edges that a size limit can shorten has the lowest ids", () => {
  for (const id of ["hub", "x"]) addNode(id);
  for (const id of ["e4", "e3", "e1"]) addEdge(id, "hub", "x");
  addEdge("e2", "x", "hub");
  expect(edgeIds("hub", 2, 1_000)).toEqual(["e1", "e2"]);
  expect(edgeIds("hub", 4)).toEqual(["e1", "e2", "e3", "e4"]);
});

test("a node with more than 2,000 edges in both directions is a hub", () => {
  const isHub = () =>
    new SqliteReader(connection, 10).isHub({ nodeId: "a", direction: "in", limit: 1 });
  for (const id of ["a", "b"]) addNode(id);
  for (let at = 0; at < 2_000; at += 1) addEdge(`e${at}`, "a", "b");
  expect(isHub()).toBe(false);
  addEdge("back", "b", "a");
  expect(isHub()).toBe(true);
});

test("finding one edge of a hub does not read the others", () => {
  for (const id of ["hub", "x"]) addNode(id);
  for (let at = 0; at < 100; at += 1) addEdge(`e${at}`, "hub", "x");
  let reads = 0;
  connection.function("counted", (id) => {
    reads += 1;
    return id;
  });
  connection.exec(`CREATE TEMP VIEW edges AS SELECT key, source, token, target, from_id, to_id, type,
    properties, version, hash, id FROM main.edges WHERE counted(key)`);
  expect(edgeIds("hub", 1, 1_000)).toHaveLength(1);
  expect(reads).toBeLessThan(5);
});
