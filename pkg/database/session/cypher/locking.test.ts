import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { begin, untilBlocked } from "../../../../test/support/query-clients.ts";
import { openQueryFixture, type QueryFixture } from "../../../../test/support/query-fixture.ts";

let db: QueryFixture;
beforeEach(async () => {
  db = await openQueryFixture();
  await db.write([
    { op: "put_node", id: "a", labels: ["Item"], properties: { x: 0, y: 0, _lock: true } },
    { op: "put_node", id: "b", labels: ["Item"], properties: { x: 0, y: 0 } },
    { op: "put_edge", id: "e", from: "a", to: "b", type: "NEXT" },
    { op: "create_schema", name: "k", type: "unique", label: "Key", properties: ["k"] },
    { op: "create_schema", name: "seat", type: "key", label: "Seat", properties: ["row", "n"] },
  ]);
});
afterEach(() => db.close());

const A = "MATCH (a) WHERE elementId(a) = 'a'";
const AB = `${A} MATCH (b) WHERE elementId(b) = 'b'`;
const BOOK = "WITH a WHERE NOT (a)<-[:IN]-() CREATE (:Booking)-[:IN]->(a)";
const count = async (pattern: string) => (await db.rows(`RETURN COUNT { ${pattern} }`))[0]?.[0];

/** Runs `second` while the transaction of `first` is open, and requires it to wait. */
async function contend(first: string, second: () => Promise<unknown>): Promise<unknown> {
  const holder = await begin(db);
  await holder.rows(first);
  const waiting = second();
  await untilBlocked(db, waiting);
  await holder.commit();
  return waiting;
}

describe("write intent", () => {
  it.each([
    `${A} SET a._lock = true ${BOOK}`,
    `${A} CALL apoc.lock.nodes([a]) ${BOOK}`,
    `${A} MATCH (a)-[r]->() CALL apoc.lock.rels([r]) ${BOOK}`,
    `${A} MATCH (a)-[r]->() CALL apoc.lock.all([], [r]) ${BOOK}`,
    `${A} CREATE (l:Key {k: 1}) DELETE l ${BOOK}`,
    `${A} MERGE (l:Mutex {k: 1}) DELETE l ${BOOK}`,
  ])("excludes a second booking: %s", async (text) => {
    await contend(text, () => db.rows(text));
    expect(await count("(:Booking)")).toBe(1);
  });

  it("shared locks admit each other and block a writer", async () => {
    const lock = `${A} CALL apoc.lock.read.nodes([a]) RETURN a.x`;
    const reader = await begin(db);
    await reader.rows(lock);
    expect(await db.rows(lock)).toEqual([[0]]);
    await reader.commit();
    await contend(lock, () => db.rows(`${A} SET a.x = 1`));
  });

  it("a write that changes only some values is not mixed with a lock-free write", async () => {
    const mine = await begin(db);
    await mine.rows(`${A} SET a.x = 0, a.y = 2`);
    await db.write([{ op: "patch_node", id: "a", properties: { x: 1, y: 1 } }]);
    await mine.commit();
    expect(await db.rows(`${A} RETURN a.x, a.y`)).toEqual([[0, 2]]);
  });

  it("a new relationship waits for the deletion of its node, and then finds nothing", async () => {
    await db.rows("MERGE (:User {name: 'x'})");
    const link = `${A} MATCH (u:User) WHERE u.isNew IS NULL CREATE (u)-[:LIKES]->(a)`;
    const replace = `MATCH (u:User) DELETE u WITH count(*) AS c
      MERGE (n:User {name: 'x'}) SET n.isNew = true`;
    await contend(replace, () => db.rows(link));
    expect([await count("(:User)"), await count("()-[:LIKES]->()")]).toEqual([1, 0]);
  });

  it("relationships to the same node are created concurrently", async () => {
    const mine = await begin(db);
    await mine.rows(`${A} CREATE (:Fan)-[:LIKES]->(a)`);
    await db.rows(`${A} CREATE (:Fan)-[:LIKES]->(a)`);
    await mine.commit();
    expect(await count("()-[:LIKES]->()")).toBe(2);
  });

  it("a bulk update gets its turn beside a stream of increments", async () => {
    await db.rows("UNWIND range(1, 500) AS n CREATE (:Item {x: 0})");
    let [isDone, increments] = [false, 0];
    const increment = { op: "increment_node", id: "a", property: "x", by: 1 };
    const writer = (async () => {
      for (; !isDone; increments += 1) await db.service.write([increment]);
    })();
    await db.rows("MATCH (i:Item) SET i.flag = true").finally(() => {
      isDone = true;
    });
    await writer;
    expect(await db.rows(`${A} RETURN a.x, a.flag`)).toEqual([[increments, true]]);
  });

  it("a deadlock fails one transaction, and the other commits", async () => {
    const [one, other] = [await begin(db), await begin(db)];
    await one.rows(`${AB} SET a.x = 1`);
    await other.rows(`${AB} SET b.x = 2`);
    const waiting = one.rows(`${AB} SET b.x = 1`);
    await untilBlocked(db, waiting);
    await expect(other.rows(`${AB} SET a.x = 2`)).rejects.toMatchObject({
      code: "Neo.TransientError.Transaction.DeadlockDetected",
    });
    await waiting;
    await one.commit();
    expect(await db.rows(`${AB} RETURN a.x, b.x`)).toEqual([[1, 1]]);
  });

  it.each([1, 50])("a timeout of %d ms ends a lock wait", async (openMsMax) => {
    const holder = await begin(db);
    await holder.rows(`${A} SET a.x = 1`);
    await expect(db.rows(`${A} SET a.x = 2`, {}, { openMsMax })).rejects.toMatchObject({
      code: "Neo.ClientError.Transaction.TransactionTimedOutClientConfiguration",
    });
  });
});

describe("MERGE", () => {
  it.each([
    ["MERGE (:X:Y {a: 1, b: 2})", "MERGE (:Y:X {b: 2, a: 1})", "(:X)"],
    ["MERGE (:X {a: [1]})", "MERGE (:X {a: [1.0]})", "(:X)"],
    [`${AB} MERGE (a)-[:F]-(b)`, `${AB} MERGE (b)-[:F]-(a)`, "()-[:F]->()"],
    [`${AB} MERGE (a)-[:F {w: 1}]->(b)`, `${AB} MERGE (a)-[:F]->(b)`, "()-[:F]->()"],
  ])("QU-6 %s and %s create one entity", async (first, second, pattern) => {
    await contend(first, () => db.rows(second));
    expect(await count(pattern)).toBe(1);
  });

  const MERGE_AND_DELETE = "MERGE (u:U {name: 'x'}) WITH u, elementId(u) AS id DELETE u RETURN id";

  it("does not reuse the id of a deleted node", async () => {
    expect(await db.rows(MERGE_AND_DELETE)).not.toEqual(await db.rows(MERGE_AND_DELETE));
  });
});

describe("unique constraints", () => {
  const VIOLATED = { code: "CONSTRAINT_VIOLATED" };

  it.each([
    ["(:Key {k: 1})", "(:Key {k: 1.0})"],
    ["(:Seat {row: 1, n: 2})", "(:Seat {n: 2.0, row: 1})"],
  ])("fail the statement that duplicates %s", async (first, second) => {
    const mine = await begin(db);
    await mine.rows(`CREATE ${first}`);
    await expect(mine.rows(`CREATE ${second}`)).rejects.toMatchObject(VIOLATED);
    await db.rows(`CREATE ${first}`);
    await expect((await begin(db)).rows(`CREATE ${second}`)).rejects.toMatchObject(VIOLATED);
  });

  it("accept a value that the transaction has freed, and a key completed later", async () => {
    await db.rows("CREATE (:Key {k: 1}), (:Key {k: 2})");
    const mine = await begin(db);
    await mine.rows("MATCH (n:Key) SET n.k = 3 - n.k");
    await mine.rows("MATCH (n:Key {k: 1}) DELETE n");
    await mine.rows("CREATE (:Key {k: 1}), (:Seat {row: 1})");
    await mine.rows("MATCH (s:Seat) SET s.n = 1");
    await mine.commit();
    expect([await count("(:Key)"), await count("(:Seat)")]).toEqual([2, 1]);
  });

  it("make a write outside a transaction wait for an uncommitted value", async () => {
    const put = { op: "put_node", id: "k", labels: ["Key"], properties: { k: 1 } };
    const second = contend("CREATE (:Key {k: 1})", () => db.service.write([put]));
    await expect(second).rejects.toMatchObject(VIOLATED);
  });
});

describe("SERIALIZABLE", () => {
  const serializable = { serializable: true };
  const SUM = "MATCH (i:Item) RETURN sum(i.x)";

  it.each([
    ["write skew", SUM, `${AB} SET a.x = 1`, `${AB} SET b.x = 1`],
    ["a phantom", "MATCH (n:Doctor) RETURN count(n)", "CREATE (:Doctor)", "CREATE (:Doctor)"],
    [
      "a new relationship",
      `${A} RETURN COUNT { (a)--() }`,
      `${A} CREATE (a)-[:X]->()`,
      "CREATE ()",
    ],
  ])("prevents %s, which READ COMMITTED allows", async (_, read, first, second) => {
    const race = async (options: { serializable: boolean }) => {
      const [one, other] = [await begin(db, options), await begin(db, options)];
      await one.rows(read);
      await other.rows(read);
      await one.rows(first);
      await other.rows(second);
      await one.commit();
      return other.commit();
    };
    await expect(race(serializable)).rejects.toMatchObject({ isTransient: true });
    await race({ serializable: false });
  });

  it("reads one snapshot", async () => {
    const mine = await begin(db, serializable);
    expect(await mine.rows(SUM)).toEqual([[0]]);
    await db.rows(`${A} SET a.x = 5`);
    expect(await mine.rows(SUM)).toEqual([[0]]);
    await mine.commit();
  });

  it("commits transactions on disjoint unique keys", async () => {
    await db.rows("UNWIND [1, 2] AS k CREATE (:Key {k: k, n: 0})");
    const both = [await begin(db, serializable), await begin(db, serializable)];
    for (const [at, one] of both.entries()) {
      const update = "MATCH (n:Key {k: $k}) SET n.n = n.n + 1, n:Seen RETURN n.n";
      expect(await one.rows(update, { k: at + 1 })).toEqual([[1]]);
    }
    for (const one of both) await one.commit();
    expect(await db.rows("MATCH (n:Seen) RETURN n.n")).toEqual([[1], [1]]);
  });
});

describe("request ids", () => {
  const named = { requestId: "r" };

  it("QU-20 a repeated transaction reads what its first execution read", async () => {
    const buy = async () => {
      const mine = await begin(db, named);
      if ((await mine.rows(`${A} RETURN a.x`))[0]?.[0] !== 0) return "sold out";
      await mine.rows(`${A} SET a.x = 1`);
      await mine.commit();
      return "bought";
    };
    expect([await buy(), await buy()]).toEqual(["bought", "bought"]);
  });

  it.each([
    `${A} CALL apoc.util.validate(a.x > 0, 'sold out', []) SET a.x = 1 RETURN a.x`,
    "CREATE INDEX once FOR (i:Item) ON (i.x)",
  ])("QU-20 a statement that would fail a second time does not run: %s", async (text) => {
    const first = await db.rows(text, {}, named);
    expect(await db.rows(text, {}, named)).toEqual(first);
    await expect(db.rows(text)).rejects.toThrow();
  });

  it("QU-20 a commit that a version check refused succeeds on retry, once", async () => {
    const add = async (interfere: boolean) => {
      const mine = await begin(db, named);
      await mine.rows(`${A} SET a.x = a.x + 1`);
      if (interfere) await db.write([{ op: "patch_node", id: "a", properties: { x: 10 } }]);
      await mine.commit();
    };
    await add(true);
    await add(false);
    expect(await db.rows(`${A} RETURN a.x`)).toEqual([[11]]);
  });

  it("QU-20 concurrent duplicates return the same result", async () => {
    const add = () => db.rows(`${A} SET a.x = a.x + 1 RETURN a.x`, {}, named);
    expect(await Promise.all([add(), add(), add()])).toEqual([[[1]], [[1]], [[1]]]);
    expect(await db.rows(`${A} RETURN a.x`)).toEqual([[1]]);
  });
});
