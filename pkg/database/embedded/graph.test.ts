import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import neo4j from "neo4j-driver";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { DateValue } from "../../storage/values/index.ts";
import { type FindQuery, type Graph, openGraph } from "./index.ts";

const settings = { "cluster.threads": "single" } as const;
let folder: string;
let graph: Graph;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "library-"));
  graph = await openGraph({ dataDir: folder, settings });
});
afterEach(async () => {
  await graph.close();
  rmSync(folder, { recursive: true });
});

it("writes are visible to reads and the change stream, also after reopening", async () => {
  await graph.put("ada", { labels: ["Person"], properties: { name: "Ada", born: 1815 } });
  await graph.put("charles", { labels: ["Person"], properties: { name: "Charles" } });
  await graph.putEdge("wrote", { from: "ada", to: "charles", type: "WROTE_TO" });
  const { receipt } = await graph.patch("ada", { properties: { born: null } });
  expect(receipt.durability).toBe("local");
  await graph.close();

  graph = await openGraph({ dataDir: folder, settings });
  expect((await graph.get("ada"))?.properties).toEqual({ name: "Ada" });
  const people = await graph.find({
    label: "Person",
    where: [{ property: "name", value: "Charles" }],
  });
  expect(people.items.map(({ id }) => id)).toEqual(["charles"]);
  expect((await graph.edges("ada", { direction: "out" })).items).toHaveLength(1);
  const indexes: number[] = [];
  for await (const change of graph.changes({ after: 1 })) indexes.push(change.index);
  expect(indexes).toHaveLength(3);
});

it("finds nodes by range and by ids, sorts and counts them", async () => {
  interface Ship {
    readonly name: string;
    readonly tons: number;
    readonly sails: Date;
  }
  const ships = [
    ["a", { name: "Anna", tons: 900, sails: new Date("2026-05-01") }],
    ["b", { name: "Berta", tons: 40, sails: new Date("2026-03-01") }],
    ["c", { name: "Clara", tons: 300, sails: new Date("2026-04-01") }],
  ] as const;
  await graph.write(
    ships.map(([id, properties]) => ({ op: "put_node", id, labels: ["Ship"], properties })),
  );
  await graph.put("$", { labels: ["Ship"], properties: { $ref: 1 } });
  const ids = async (query: FindQuery) => (await graph.find(query)).items.map(({ id }) => id);
  const label = "Ship";
  expect(await ids({ label, where: [{ property: "tons", gte: 40, lt: 900 }] })).toEqual(["b", "c"]);
  const spring = [{ property: "sails", gt: new Date("2026-03-01"), lte: new Date("2026-05-01") }];
  expect(await ids({ label, where: spring, orderBy: "sails" })).toEqual(["c", "a"]);
  expect(await graph.count({ label, where: spring })).toBe(2);
  expect(await graph.count()).toBe(4);
  expect(await ids({ where: [{ property: "$ref", value: 1 }] })).toEqual(["$"]);
  expect(await ids({ ids: ["c", "gone", "a"] })).toEqual(["c", "a"]);

  const orderBy = { property: "tons", descending: true };
  const first = await graph.find<Ship>({ label, orderBy, limit: 2, count: true });
  expect([first.total, first.items.map(({ properties }) => properties.name)]).toEqual([
    4,
    [undefined, "Anna"],
  ]);
  expect(await ids({ label, orderBy, cursor: first.cursor })).toEqual(["c", "b"]);
  const both = graph.find({ where: [{ property: "tons", value: 1, gt: 0 }] });
  await expect(both).rejects.toThrow("where: tons needs either value, or some of gt");
});

it("records are plain objects whose values keep their types", async () => {
  const { columns, records, summary } = await graph.query(
    `CREATE (n:Event {list: [1, 'a']})
     RETURN date('2026-02-03') AS day, 9007199254740993 AS count, n.list AS list, n AS node,
       2.0 AS half`,
  );
  expect(columns).toEqual(["day", "count", "list", "node", "half"]);
  expect(summary.counters.nodesCreated).toBe(1);
  const [record] = records;
  expect(record?.day).toBeInstanceOf(DateValue);
  expect(record).toMatchObject({ count: 9007199254740993n, list: [1, "a"], half: 2 });
  expect(record?.node).toMatchObject({ labels: ["Event"], properties: { list: [1, "a"] } });
  const names: unknown[] = [];
  for await (const row of graph.stream("UNWIND $names AS name RETURN name", { names: ["a", "b"] }))
    names.push(row.name);
  expect(names).toEqual(["a", "b"]);
});

it("round-trips arbitrary documents and dates", async () => {
  const document = {
    $ref: "#/a",
    $date: "x",
    list: [{ $oid: 1 }, 1.5, 6e23],
    __proto: { "": null },
  };
  await graph.put("doc", { properties: { document, at: new Date("2026-01-02T03:04:05Z") } });
  const stored = await graph.get("doc");
  expect(stored?.properties.document).toEqual(document);
  expect(String(stored?.properties.at)).toBe("2026-01-02T03:04:05Z");
});

it("a transaction is atomic, and is retried after a write conflict", async () => {
  await graph.query(
    "CREATE (:Account {name: 'a', balance: 100}), (:Account {name: 'b', balance: 0})",
  );
  const move = () =>
    graph.transaction(async (transaction) => {
      const [from] = await transaction.query<{ balance: number }>(
        "MATCH (a:Account {name: 'a'}) RETURN a.balance AS balance",
      );
      await transaction.query("MATCH (a:Account {name: 'a'}) SET a.balance = $balance", {
        balance: (from?.balance ?? 0) - 10,
      });
      await transaction.query("MATCH (b:Account {name: 'b'}) SET b.balance = b.balance + 10");
    });
  await Promise.all([move(), move(), move()]);
  const failing = graph.transaction(async (transaction) => {
    await transaction.query("MATCH (a:Account) SET a.balance = 0");
    throw new Error("changed my mind");
  });
  await expect(failing).rejects.toThrow("changed my mind");
  const { records } = await graph.query(
    "MATCH (a:Account) RETURN a.name AS name, a.balance AS balance ORDER BY name",
  );
  expect(records).toEqual([
    { name: "a", balance: 70 },
    { name: "b", balance: 30 },
  ]);
});

it("a query with a request id is idempotent", async () => {
  const create = () => graph.query("CREATE (:Order {n: 1})", {}, { requestId: "order-1" });
  await create();
  await create();
  const { records } = await graph.query("MATCH (o:Order) RETURN count(o) AS count");
  expect(records).toEqual([{ count: 1 }]);
});

it("a temporary graph leaves no files behind", async () => {
  const tempRoot = mkdtempSync(join(folder, "temporary-"));
  vi.stubEnv("TMPDIR", tempRoot);
  const temporary = await openGraph({ settings }).finally(() => vi.unstubAllEnvs());
  await temporary.put("a");
  expect(readdirSync(tempRoot)).toHaveLength(1);
  await temporary.close();
  expect(readdirSync(tempRoot)).toEqual([]);
});

it("Neo4j drivers see the same graph and need the configured password", async () => {
  const served = await openGraph({
    bolt: "127.0.0.1:0",
    settings: { ...settings, auth: "ada:secret" },
  });
  await served.put("ada", { labels: ["Person"], properties: { name: "Ada" } });
  const query = async (auth?: Parameters<typeof neo4j.driver>[1]) => {
    const driver = neo4j.driver(served.boltUrl ?? "", auth);
    const { records } = await driver
      .executeQuery("MATCH (p:Person) RETURN p.name")
      .finally(() => driver.close());
    return records[0]?.get(0);
  };
  expect(await query(neo4j.auth.basic("ada", "secret"))).toBe("Ada");
  await expect(query()).rejects.toThrow();
  const taken = openGraph({ bolt: served.boltUrl?.replace("bolt://", ""), settings });
  await expect(taken).rejects.toThrow(/Bolt cannot listen: .*EADDRINUSE/);
  await served.close();
  expect(graph.boltUrl).toBeNull();
});

it("timeoutMs ends a running query", async () => {
  const endless = "UNWIND range(1, 99999) AS a UNWIND range(1, 99999) AS b RETURN count(a + b)";
  await expect(graph.query(endless, {}, { timeoutMs: 50 })).rejects.toMatchObject({
    code: "Neo.ClientError.Transaction.TransactionTimedOutClientConfiguration",
  });
});

it("serializable transactions are retried instead of committing write skew", async () => {
  await graph.query("UNWIND [1, 2] AS k CREATE (:Doctor {k: k, onCall: true})");
  const onCall = "MATCH (d:Doctor {onCall: true}) RETURN d.k";
  const leave = (k: number) =>
    graph.transaction(
      async ({ query }) => {
        if ((await query(onCall)).length === 2)
          await query("MATCH (d:Doctor {k: $k}) SET d.onCall = false", { k });
      },
      { serializable: true },
    );
  await Promise.all([leave(1), leave(2)]);
  expect((await graph.query(onCall)).records).toHaveLength(1);
});
