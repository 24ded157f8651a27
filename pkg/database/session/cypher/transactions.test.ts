import { readdirSync } from "node:fs";
import { dirname } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import {
  allRows,
  openQueryFixture,
  type QueryFixture,
} from "../../../../test/support/query-fixture.ts";
import { silentLogger } from "../../../runtime/index.ts";
import { systemClock, systemRandom, systemTimers } from "../../../runtime/node/index.ts";
import { openQueries } from "../index.ts";

let room: QueryFixture;
beforeEach(async () => {
  room = await openQueryFixture();
});
afterEach(() => room.close());

const JSON_ROWS = { kind: "json", jsonFormat: "readable" } as const;
const TERMINATED = { code: "Neo.ClientError.Transaction.TransactionTerminated" };

describe("indexes and constraints in a transaction", () => {
  it("QU-12 commit together with the transaction's data writes", async () => {
    const mine = await room.queries.begin();
    await mine.run("CREATE INDEX first FOR (t:Thing) ON (t.a)", {}, JSON_ROWS);
    await mine.run("CREATE (:Thing {a: 1})", {}, JSON_ROWS);
    await mine.run("CREATE CONSTRAINT second FOR (t:Thing) REQUIRE t.b IS UNIQUE", {}, JSON_ROWS);
    await mine.commit();
    expect(await room.rows("SHOW INDEXES YIELD name")).toEqual([["first"], ["second"]]);
    expect(await room.rows("MATCH (t:Thing) RETURN t.a")).toEqual([[1]]);
  });

  it("QU-12 a duplicate name is rejected, except with IF NOT EXISTS", async () => {
    await room.rows("CREATE INDEX first FOR (t:Thing) ON (t.a)");
    const again = room.rows("CREATE CONSTRAINT first FOR (t:Thing) REQUIRE t.b IS UNIQUE");
    await expect(again).rejects.toThrow('already an index or constraint called "first"');
    await room.rows("CREATE INDEX first IF NOT EXISTS FOR (t:Thing) ON (t.a)");
  });
});

describe("transaction life cycle", () => {
  beforeEach(() => room.rows("CREATE (:Counter {n: 0})"));
  const add = "MATCH (c:Counter) SET c.n = c.n + 1";

  it("QU-13 an error aborts the transaction and releases its locks", async () => {
    const mine = await room.queries.begin();
    await mine.run(add, {}, JSON_ROWS);
    await expect(mine.run("RETURN 1 / 0", {}, JSON_ROWS)).rejects.toThrow("zero");
    await expect(mine.commit()).rejects.toThrow("has ended");
    await room.rows(add);
    expect(await room.rows("MATCH (c:Counter) RETURN c.n")).toEqual([[1]]);
  });

  it("QU-14 a client that disconnects during a lock wait leaves no locks", async () => {
    const first = await room.queries.begin();
    await first.run(add, {}, JSON_ROWS);
    const leaving = new AbortController();
    const second = await room.queries.begin({ signal: leaving.signal });
    const waiting = second.run(add, {}, JSON_ROWS);
    const third = room.rows(add);
    leaving.abort();
    await expect(waiting).rejects.toMatchObject(TERMINATED);
    await first.commit();
    await third;
    expect(await room.rows("MATCH (c:Counter) RETURN c.n")).toEqual([[2]]);
  });

  it("QU-14 the timeout cancels the running statement", async () => {
    const long = "UNWIND range(1, 9999) AS a UNWIND range(1, 9999) AS b RETURN count(a + b)";
    await expect(room.rows(long, {}, { openMsMax: 50 })).rejects.toMatchObject({
      code: "Neo.ClientError.Transaction.TransactionTimedOutClientConfiguration",
    });
  });

  it("QU-17 a fully consumed result fails validation if a retry would return another record", async () => {
    const mine = await room.queries.begin();
    expect(await allRows(await mine.run("MATCH (j:Job) RETURN j.n", {}, JSON_ROWS))).toEqual([]);
    await mine.run(add, {}, JSON_ROWS);
    const [[id]] = (await room.rows("MATCH (c:Counter) RETURN elementId(c)")) as [[string]];
    await room.write([
      { op: "put_node", id: "1", labels: ["Job"] },
      { op: "patch_node", id, properties: { n: 5 } },
    ]);
    await expect(mine.commit()).rejects.toMatchObject({ isTransient: true });
  });
});

it("MERGE finds the node that a concurrent transaction created with the same unique value", async () => {
  await room.rows("CREATE CONSTRAINT FOR (p:Person) REQUIRE p.mail IS UNIQUE");
  const mine = await room.queries.begin();
  const merge = "MERGE (p:Person {mail: 'a@b.example'}) SET p.seen = true";
  await mine.run(merge, {}, JSON_ROWS);
  const properties = { mail: "a@b.example", name: "Ada" };
  await room.write([{ op: "put_node", id: "rival", labels: ["Person"], properties }]);
  await mine.commit();
  expect(await room.rows("MATCH (p:Person) RETURN p.name, p.seen")).toEqual([["Ada", true]]);
});

it("setting and then removing a property serializes two writers", async () => {
  await room.rows("CREATE (:Room {seats: 1})");
  const book = async () => {
    const mine = await room.queries.begin();
    await mine.run("MATCH (r:Room) SET r.lock = 1 REMOVE r.lock", {}, JSON_ROWS);
    const statement = `MATCH (r:Room) WHERE COUNT { (r)<-[:IN]-() } < r.seats CREATE (r)<-[:IN]-(:Guest)`;
    await mine.run(statement, {}, JSON_ROWS);
    return mine;
  };
  const mine = await book();
  const [[id]] = (await room.rows("MATCH (r:Room) RETURN elementId(r)")) as [[string]];
  // Simulates a commit on another cluster node, which bypasses this node's locks.
  await room.write([
    { op: "touch_node", id },
    { op: "put_node", id: "1", labels: ["Guest"] },
    { op: "put_edge", id: "2", from: "1", to: id, type: "IN" },
  ]);
  await mine.commit();
  expect(await room.rows("MATCH (g:Guest) RETURN count(g)")).toEqual([[1]]);
});

it("QU-18 batches committed before a failure persist, and the error reports them", async () => {
  const failing = room.rows(
    "UNWIND [1, 2, 3, 0] AS n CALL (n) { CREATE (:Thing {n: 6 / n}) } IN TRANSACTIONS OF 2 ROWS",
  );
  await expect(failing).rejects.toMatchObject({
    hasWritten: true,
    message: expect.stringContaining("first batch wrote is committed"),
  });
  expect(await room.rows("MATCH (t:Thing) RETURN count(t)")).toEqual([[2]]);
});

const DEPS = {
  threads: "single",
  importDir: null,
  random: systemRandom,
  logger: silentLogger,
  clock: systemClock,
  timers: systemTimers,
} as const;

it("closing the query engine releases the database file and leaves no auxiliary files", async () => {
  const queries = await openQueries({ ...room, ...DEPS, readLevel: "ONE" });
  await allRows(await queries.run("MATCH (n) RETURN n", {}, JSON_ROWS));
  await queries.close();
  await room.replicator.shutdown();
  const names = readdirSync(dirname(room.storage.path));
  expect(names.filter((name) => name.startsWith("graph.db-"))).toEqual([]);
});

it("reads without a consistency level use the node's default", async () => {
  const read = vi.spyOn(room.replicator, "read");
  const queries = await openQueries({ ...room, ...DEPS, readLevel: "LEADER" });
  await allRows(await queries.run("RETURN 1", {}, JSON_ROWS));
  await allRows(await queries.run("RETURN 1", {}, JSON_ROWS, { level: "ONE" }));
  await queries.close();
  expect(read.mock.calls.map(([level]) => level)).toEqual(["LEADER", "ONE"]);
});

it("the wait for a leader counts towards the timeout of the call", async () => {
  let waitedMs = 0;
  const clock = {
    wallMs: () => systemClock.wallMs(),
    monotonicMs: () => systemClock.monotonicMs() + waitedMs,
  };
  const queries = await openQueries({ ...room, ...DEPS, clock, readLevel: "LEADER" });
  const read = room.replicator.read.bind(room.replicator);
  vi.spyOn(room.replicator, "read").mockImplementationOnce((...args) => {
    waitedMs = 59_990;
    return read(...args);
  });
  const options = { timeoutMs: 60_000, openMsMax: 60_000 };
  const late = queries.run("CALL apoc.util.sleep(5000) CREATE (:Late)", {}, JSON_ROWS, options);
  await expect(late).rejects.toThrow("took longer than its limit");
  await queries.close();
  expect(await room.rows("MATCH (n:Late) RETURN count(n)")).toEqual([[0]]);
});

it.each([
  [5_000, 60_000],
  [300_000, undefined],
])("a large commit never shortens a commit timeout of %d ms", async (commitTimeoutMs, expected) => {
  const write = vi.spyOn(room.service, "write");
  const queries = await openQueries({ ...room, ...DEPS, commitTimeoutMs, readLevel: "LEADER" });
  await allRows(await queries.run("UNWIND range(0, 1000) AS i CREATE ()", {}, JSON_ROWS));
  await queries.close();
  expect(write.mock.lastCall?.[1]).toMatchObject({ timeoutMs: expected });
});
