import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { VirtualTime } from "../../../../test/support/index.ts";
import {
  allRows,
  openQueryFixture,
  type QueryFixture,
} from "../../../../test/support/query-fixture.ts";
import { readStore } from "../../../storage/sqlite/connection.ts";

const ROWS = { kind: "json", jsonFormat: "readable" } as const;
const MATCH = "UNWIND range(1, 300) AS i MATCH (a:A), (b:B)";
const LOAD = `${MATCH} CREATE (a)-[:R {v: a.v}]->(b)`;
const COUNTS = "MATCH ()-[r]->() RETURN r.v, count(*) ORDER BY r.v";
let fixture: QueryFixture;

beforeEach(async () => {
  // Time stands still, so only a read makes the store commit.
  fixture = await openQueryFixture({ timers: new VirtualTime() });
  await fixture.rows("CREATE (:A {v: 0}), (:B)");
});
afterEach(() => fixture.close());

const committedRelationships = () =>
  readStore(fixture.storage.path, (file) =>
    file.prepare("SELECT count(*) FROM edges").pluck().get(),
  );

async function inTransaction(...texts: readonly string[]): Promise<unknown> {
  const transaction = await fixture.queries.begin();
  let rows: unknown;
  for (const text of texts) rows = await allRows(await transaction.run(text, {}, ROWS));
  await transaction.commit();
  return rows;
}

it.each([
  ["autocommit statements", () => fixture.rows(LOAD), 900],
  ["transactions", () => inTransaction(LOAD), 900],
  [
    "batches",
    () => fixture.rows(`UNWIND [1, 2] AS n CALL () { ${LOAD} } IN TRANSACTIONS OF 1 ROWS`),
    1_800,
  ],
])("a load in %s forces no store commit until it is read", async (_name, load, count) => {
  const replay = vi.spyOn(fixture.host, "replay");
  for (let round = 0; round < 3; round += 1) await load();
  expect(committedRelationships()).toBe(0);
  expect(replay).not.toHaveBeenCalled();
  expect(await fixture.rows(COUNTS)).toEqual([[0, count]]);
});

it.each([
  "WITH a, b, COUNT { (a)-->() } AS v",
  "WITH a, b, size([(a)-->() | 1]) AS v",
  "WITH a, b, apoc.cypher.runFirstColumnSingle('MATCH (:A)-->() RETURN count(*)', {}) AS v",
  "OPTIONAL MATCH (a)-[r]->() WITH a, b, count(r) AS v",
  "CALL db.relationshipTypes() YIELD relationshipType WITH a, b, 300 * (count(*) - 1) AS v",
  "WITH a, b, a.v AS v SET a.v = v + 300 WITH *",
])("a statement with %s sees its previous execution", async (clauses) => {
  await fixture.rows("CREATE ()-[:OTHER {v: -1}]->()");
  const text = `MATCH (a:A), (b:B) ${clauses} UNWIND range(1, 300) AS i CREATE (a)-[:R {v: v}]->(b)`;
  for (let round = 0; round < 2; round += 1) await fixture.rows(text);
  expect(await fixture.rows(COUNTS)).toEqual([
    [-1, 1],
    [0, 300],
    [300, 300],
  ]);
});

it("a load sees the nodes that it has created", async () => {
  const text =
    "MATCH (n:A) WITH count(n) AS v UNWIND range(1, 300) AS i CREATE (:A)-[:R {v: v}]->()";
  for (let round = 0; round < 2; round += 1) await fixture.rows(text);
  expect(await fixture.rows(COUNTS)).toEqual([
    [1, 300],
    [301, 300],
  ]);
});

it("a load sees other writes, and a later statement of its transaction sees the load", async () => {
  const [[id]] = (await fixture.rows("MATCH (a:A) RETURN elementId(a)")) as [[string]];
  await fixture.rows(LOAD);
  await fixture.write([{ op: "patch_node", id, properties: { v: 1 } }]);
  await fixture.rows(LOAD);
  expect(await inTransaction(LOAD, COUNTS)).toEqual([
    [0, 300],
    [1, 600],
  ]);
});

it("a unique constraint on the relationships fails the statement that violates it", async () => {
  await fixture.rows("CREATE CONSTRAINT FOR ()-[r:R]-() REQUIRE r.v IS UNIQUE");
  const text = `${MATCH} CREATE (a)-[:R {v: i}]->(b)`;
  await inTransaction(text);
  const transaction = await fixture.queries.begin();
  await expect(transaction.run(text, {}, ROWS)).rejects.toThrow(/have the same v/);
});
