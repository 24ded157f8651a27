import { afterEach, beforeEach, describe, expect, it } from "vitest";
import {
  allRows,
  openQueryFixture,
  type QueryFixture,
} from "../../../../test/support/query-fixture.ts";
import { QueryError } from "../index.ts";

let room: QueryFixture;
beforeEach(async () => {
  room = await openQueryFixture();
});
afterEach(() => room.close());

const JSON_ROWS = { kind: "json", jsonFormat: "readable" } as const;

describe("statements", () => {
  it("QU-1 a statement's writes form one command, and are visible to the next statement", async () => {
    await room.rows(
      "CREATE (:Person {name: $name})-[:KNOWS {since: 1840}]->(:Person {name: 'Charles'})",
      {
        name: "Ada",
      },
    );
    expect(room.entries).toHaveLength(1);
    expect(
      await room.rows("MATCH (a:Person)-[k:KNOWS]->(b) RETURN a.name, k.since, b.name"),
    ).toEqual([["Ada", 1840, "Charles"]]);
  });

  it("QU-1 a failed statement writes nothing", async () => {
    const failing = room.rows("CREATE (n:Thing) WITH n RETURN 1 / 0");
    await expect(failing).rejects.toMatchObject({
      code: "Neo.ClientError.Statement.ArithmeticError",
    });
    expect(room.entries).toEqual([]);
    expect(await room.rows("MATCH (n) RETURN count(n)")).toEqual([[0]]);
  });

  it("QU-2 a transaction reads its own writes, and others see them after the commit", async () => {
    const mine = await room.queries.begin();
    await allRows(await mine.run("CREATE (:Thing {n: 1})", {}, JSON_ROWS));
    expect(await allRows(await mine.run("MATCH (t:Thing) RETURN t.n", {}, JSON_ROWS))).toEqual([
      [1],
    ]);
    expect(await room.rows("MATCH (t:Thing) RETURN t.n")).toEqual([]);
    await mine.commit();
    expect(await room.rows("MATCH (t:Thing) RETURN t.n")).toEqual([[1]]);
  });

  it("QU-2 a rollback discards every write", async () => {
    const mine = await room.queries.begin();
    await allRows(await mine.run("CREATE (:Thing)", {}, JSON_ROWS));
    await mine.rollback();
    expect(await room.rows("MATCH (t) RETURN count(t)")).toEqual([[0]]);
  });

  it("QU-3 an update is a patch that preserves concurrent writes to other properties", async () => {
    await room.rows("CREATE (:Thing {a: 1, b: 1})");
    const mine = await room.queries.begin();
    await allRows(await mine.run("MATCH (t:Thing) SET t.a = 2", {}, JSON_ROWS));
    const [[id]] = (await room.rows("MATCH (t:Thing) RETURN elementId(t)")) as [[string]];
    await room.write([{ op: "patch_node", id, properties: { b: 2 } }]);
    await mine.commit();
    expect(await room.rows("MATCH (t:Thing) RETURN t.a, t.b")).toEqual([[2, 2]]);
  });

  it("QU-4 retries a transaction after a write conflict if the rows already returned are unchanged", async () => {
    await room.rows("CREATE (:Counter {n: 0})");
    const mine = await room.queries.begin();
    await mine.run("MATCH (c:Counter) SET c.n = c.n + 1 RETURN c.n", {}, JSON_ROWS);
    const [[id]] = (await room.rows("MATCH (t:Counter) RETURN elementId(t)")) as [[string]];
    await room.write([{ op: "patch_node", id, properties: { n: 10 } }]);
    await mine.commit();
    expect(await room.rows("MATCH (c:Counter) RETURN c.n")).toEqual([[11]]);
  });

  it("QU-4 fails with a transient error if a retry would change rows already returned", async () => {
    await room.rows("CREATE (:Counter {n: 0})");
    const mine = await room.queries.begin();
    await allRows(await mine.run("MATCH (c:Counter) RETURN c.n", {}, JSON_ROWS));
    await mine.run("MATCH (c:Counter) SET c.n = 1", {}, JSON_ROWS);
    const [[id]] = (await room.rows("MATCH (t:Counter) RETURN elementId(t)")) as [[string]];
    await room.write([{ op: "patch_node", id, properties: { n: 10 } }]);
    const error = await mine.commit().catch((reason: unknown) => reason);
    expect(error).toBeInstanceOf(QueryError);
    expect((error as QueryError).isTransient).toBe(true);
    expect(await room.rows("MATCH (c:Counter) RETURN c.n")).toEqual([[10]]);
  });
});

describe("concurrency", () => {
  it("QU-5 16 workers claim 100 jobs, each once", async () => {
    await room.rows("UNWIND range(1, 100) AS n CREATE (:Job {n: n, state: 'open'})");
    const claimed: unknown[] = [];
    const work = async () => {
      for (;;) {
        const [row] = await room.rows(
          `MATCH (j:Job {state: 'open'}) WITH j ORDER BY j.n LIMIT 1
           SET j.state = 'taken' RETURN j.n`,
        );
        if (row === undefined) return;
        claimed.push(row[0]);
      }
    };
    await Promise.all(Array.from({ length: 16 }, work));
    expect(claimed).toHaveLength(100);
    expect(new Set(claimed).size).toBe(100);
  });

  it("QU-5 concurrent increments of one counter lose no update", async () => {
    await room.rows("CREATE (:Counter {n: 0})");
    const add = async () => {
      for (let i = 0; i < 10; i += 1) await room.rows("MATCH (c:Counter) SET c.n = c.n + 1");
    };
    await Promise.all(Array.from({ length: 32 }, add));
    expect(await room.rows("MATCH (c:Counter) RETURN c.n")).toEqual([[320]]);
  });

  it("QU-6 concurrent MERGEs create each entity once", async () => {
    const merge = async () => {
      for (let n = 0; n < 20; n += 1) await room.rows("MERGE (:Thing {n: $n})", { n });
    };
    await Promise.all(Array.from({ length: 16 }, merge));
    expect(await room.rows("MATCH (t:Thing) RETURN count(t), count(DISTINCT t.n)")).toEqual([
      [20, 20],
    ]);
  });
});

describe("client features", () => {
  it("CALL IN TRANSACTIONS commits in batches, and requires autocommit", async () => {
    await room.rows(
      "UNWIND range(1, 10) AS n CALL (n) { CREATE (:Thing {n: n}) } IN TRANSACTIONS OF 4 ROWS",
    );
    expect(room.entries.map((operations) => operations.length)).toEqual([4, 4, 2]);
    const mine = await room.queries.begin();
    const statement = "UNWIND [1] AS n CALL (n) { CREATE (:Thing) } IN TRANSACTIONS";
    await expect(mine.run(statement, {}, JSON_ROWS)).rejects.toThrow("in autocommit mode");
    await mine.rollback();
  });

  it("procedures describe the graph and the server", async () => {
    await room.rows(
      "CREATE (:Person {name: 'Ada', tags: ['a']})-[:KNOWS {since: 1840}]->(:Person {name: 'B'})",
    );
    expect(await room.rows("CALL db.labels()")).toEqual([["Person"]]);
    expect(await room.rows("CALL db.relationshipTypes()")).toEqual([["KNOWS"]]);
    expect(await room.rows("CALL db.propertyKeys()")).toEqual([["name"], ["since"], ["tags"]]);
    expect(
      await room.rows("CALL dbms.components() YIELD versions RETURN versions[0] STARTS WITH '5.'"),
    ).toEqual([[true]]);
    expect(
      await room.rows(
        "CALL db.schema.nodeTypeProperties() YIELD nodeType, propertyName, propertyTypes, mandatory",
      ),
    ).toEqual([
      [":`Person`", "name", ["String"], true],
      [":`Person`", "tags", ["StringArray"], false],
    ]);
    expect(
      await room.rows(`CALL db.schema.visualization() YIELD nodes, relationships
        RETURN [n IN nodes | n.name], [r IN relationships | type(r)]`),
    ).toEqual([[["Person"], ["KNOWS"]]]);
  });
});

it("stores values without a JSON equivalent with their types", async () => {
  await room.rows(`CREATE (:Event {day: date('2026-02-03'), whole: 2.0, large: 9007199254740993,
    place: point({latitude: 46.9, longitude: 7.4}), lasts: duration('PT1H')})`);
  const types = ["day", "whole", "large", "place", "lasts"].map((name) => `e.${name} IS :: `);
  expect(
    await room.rows(
      `MATCH (e:Event) RETURN ${types[0]}DATE, ${types[1]}FLOAT, ${types[2]}INTEGER,
       ${types[3]}POINT, ${types[4]}DURATION, e.large`,
    ),
  ).toEqual([[true, true, true, true, true, "9007199254740993"]]);
});

describe("indexes and constraints", () => {
  it("ST-65 QU-10 a unique constraint rejects a duplicate on every write path", async () => {
    await room.rows("CREATE CONSTRAINT mail IF NOT EXISTS FOR (p:Person) REQUIRE p.mail IS UNIQUE");
    await room.rows("CREATE CONSTRAINT mail IF NOT EXISTS FOR (p:Person) REQUIRE p.mail IS UNIQUE");
    await room.rows("CREATE (:Person {mail: 'a@b.example'}), (:Person)");
    await expect(room.rows("CREATE (:Person {mail: 'a@b.example'})")).rejects.toMatchObject({
      code: "CONSTRAINT_VIOLATED",
      message: expect.stringContaining('constraint "mail" on Person'),
    });
    const both = { labels: ["Person"], properties: { mail: "x" } };
    const twice = room.write([
      { op: "put_node", id: "1", ...both },
      { op: "put_node", id: "2", ...both },
    ]);
    await expect(twice).rejects.toMatchObject({ code: "CONSTRAINT_VIOLATED" });
    expect(await room.rows("MATCH (p:Person) RETURN count(p)")).toEqual([[2]]);
    expect(await room.rows("SHOW CONSTRAINTS YIELD name, type")).toEqual([["mail", "UNIQUENESS"]]);
    await room.rows("DROP CONSTRAINT mail");
    await room.rows("CREATE (:Person {mail: 'a@b.example'})");
  });

  it("QU-10 a unique value can move between nodes within one command", async () => {
    await room.rows("CREATE CONSTRAINT key FOR (p:Seat) REQUIRE (p.row, p.seat) IS NODE KEY");
    await room.rows(
      "CREATE (:Seat {row: 1, seat: 1, by: 'a'}), (:Seat {row: 1, seat: 2, by: 'b'})",
    );
    await room.rows("MATCH (s:Seat) SET s.seat = 3 - s.seat");
    expect(await room.rows("MATCH (s:Seat) RETURN s.by ORDER BY s.seat")).toEqual([["b"], ["a"]]);
    await expect(room.rows("CREATE (:Seat {row: 1})")).rejects.toThrow("has no seat");
  });

  it("QU-10 rejects a constraint that existing data violates, and names two nodes", async () => {
    await room.rows("CREATE (:Person {n: 1}), (:Person {n: 1})");
    const create = room.rows("CREATE CONSTRAINT FOR (p:Person) REQUIRE p.n IS UNIQUE");
    await expect(create).rejects.toThrow("have the same n");
    expect(await room.rows("SHOW CONSTRAINTS YIELD name")).toEqual([]);
  });

  it("builds a constraint over many nodes concurrently with writes, and reports violations", async () => {
    await room.rows("UNWIND range(1, 2500) AS n CREATE (:Part {n: n, m: n % 1250})");
    const entries = room.entries.length;
    await room.rows("CREATE CONSTRAINT n FOR (p:Part) REQUIRE p.n IS NODE KEY");
    expect(room.entries.length - entries).toBe(2);
    const show = "SHOW INDEXES YIELD name, state, populationPercent";
    expect(await room.rows(show)).toEqual([["n", "ONLINE", 100]]);
    await expect(room.rows("CREATE (:Part {n: 7})")).rejects.toThrow("have the same n");
    expect(await room.rows("MATCH (p:Part {n: 7}) RETURN p.m")).toEqual([[7]]);
    const unique = room.rows("CREATE CONSTRAINT m FOR (p:Part) REQUIRE p.m IS UNIQUE");
    await expect(unique).rejects.toThrow(
      /^constraint "m" on Part: nodes "\d+" and "\d+", .* have the same m$/,
    );
    const id = await room.rows("MATCH (p:Part {n: 2000}) REMOVE p.m RETURN elementId(p)");
    const exists = room.rows("CREATE CONSTRAINT m FOR (p:Part) REQUIRE p.m IS NOT NULL");
    await expect(exists).rejects.toThrow(`node "${id}" has no m`);
    expect(await room.rows("SHOW INDEXES YIELD name")).toEqual([["n"]]);
  });

  it("indexes are named, serve single-property lookups, and change no result", async () => {
    await room.rows("UNWIND range(1, 20) AS n CREATE (:Thing {n: n, m: n % 3})");
    await room.rows("CREATE INDEX by_n IF NOT EXISTS FOR (t:Thing) ON (t.n)");
    await room.rows("CREATE INDEX FOR (t:Thing) ON (t.m)");
    expect(await room.rows("MATCH (t:Thing {n: 7}) RETURN t.m")).toEqual([[1]]);
    expect(await room.rows("SHOW INDEXES YIELD name, properties")).toEqual([
      ["index_Thing_m", ["m"]],
      ["by_n", ["n"]],
    ]);
    await room.rows("DROP INDEX by_n");
    await room.rows("DROP INDEX index_Thing_m");
    await room.rows("DROP INDEX by_n IF EXISTS");
    const schema = async () => [
      ...(await room.rows(
        "SHOW INDEXES YIELD labelsOrTypes, properties, type WHERE type = 'RANGE'",
      )),
      ...(await room.rows("SHOW CONSTRAINTS YIELD name")),
    ];
    const before = await schema();
    const older = [
      "INDEX ON :Old(n)",
      "CONSTRAINT ON (o:Old) ASSERT o.m IS UNIQUE",
      "CONSTRAINT ON (o:Old) ASSERT exists(o.k)",
      "CONSTRAINT ON (o:Old) ASSERT (o.a, o.b) IS NODE KEY",
    ];
    for (const one of older) await room.rows(`CREATE ${one}`);
    expect((await schema()).length).toBeGreaterThanOrEqual(before.length + 4);
    for (const one of older) await room.rows(`DROP ${one}`);
    expect(await schema()).toEqual(before);
    await expect(room.rows("DROP INDEX ON :Old(n)")).rejects.toThrow("no index on :Old(n)");
    expect(await room.rows("SHOW INDEXES YIELD name")).toEqual([]);
  });
});
