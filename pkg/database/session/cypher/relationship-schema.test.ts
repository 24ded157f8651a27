import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { begin, untilBlocked } from "../../../../test/support/query-clients.ts";
import { openQueryFixture, type QueryFixture } from "../../../../test/support/query-fixture.ts";
import { NO_POSITION } from "../../../base/index.ts";
import { systemTimers } from "../../../runtime/node/index.ts";

let db: QueryFixture;
beforeEach(async () => {
  db = await openQueryFixture({ timers: systemTimers });
});
afterEach(() => db.close());

const VIOLATED = { code: "CONSTRAINT_VIOLATED" };
const ON_R = "FOR ()-[r:R]-()";
const link = (properties: string, type = "R"): string => `CREATE ()-[:${type} ${properties}]->()`;
const names = async (what: string) => (await db.rows(`SHOW ${what} YIELD name`)).flat().sort();

describe("constraints on relationships", () => {
  it.each([
    ["r.a IS UNIQUE", ["{a: 2}", "{}", "{}"], ["{a: 1}", "{a: 1.0}"]],
    ["(r.a, r.b) IS REL UNIQUE", ["{a: 1, b: 2}", "{a: 1}", "{a: 1}"], ["{a: 1, b: 1}"]],
    ["r.a IS NOT NULL", ["{a: 1}"], ["{b: 1}"]],
    ["(r.a, r.b) IS RELATIONSHIP KEY", ["{a: 1, b: 2}"], ["{a: 1, b: 1}", "{a: 3}"]],
    ["r.a IS :: INTEGER", ["{a: 1}", "{}"], ["{a: 1.0}", "{a: '1'}"]],
  ])("%s", async (rule, accepted, rejected) => {
    await db.rows(link("{a: 1, b: 1}"));
    await db.rows(`CREATE CONSTRAINT c ${ON_R} REQUIRE ${rule}`);
    for (const properties of accepted) await db.rows(link(properties));
    for (const properties of rejected) {
      await expect(db.rows(link(properties))).rejects.toThrow(/constraint "c" on R.*relationship/);
      await db.rows(link(properties, "Other"));
      await db.rows(`CREATE (:R ${properties})`);
    }
    await db.rows("DROP CONSTRAINT c");
    await db.rows(link(rejected[0] as string));
    const again = db.rows(`CREATE CONSTRAINT c ${ON_R} REQUIRE ${rule}`);
    await expect(again).rejects.toMatchObject(VIOLATED);
  });

  it("are distinct from constraints on a label of the same name", async () => {
    await db.rows("CREATE CONSTRAINT FOR (n:R) REQUIRE n.a IS UNIQUE");
    await db.rows(`CREATE CONSTRAINT IF NOT EXISTS ${ON_R} REQUIRE r.a IS UNIQUE`);
    const mine = await begin(db);
    await mine.rows("CREATE (:R {a: 1})-[:R {a: 1}]->()");
    await mine.commit();
    await db.rows("DROP CONSTRAINT ON ()-[r:R]-() ASSERT r.a IS UNIQUE");
    expect(await names("CONSTRAINTS")).toEqual(["constraint_R_a_unique"]);
  });

  it("fail the statement that adds a duplicate, and accept a freed value", async () => {
    await db.rows(`CREATE CONSTRAINT ${ON_R} REQUIRE (r.a, r.b) IS KEY`);
    await db.rows("CREATE (:X)-[:R {a: 1, b: 1}]->()");
    await expect((await begin(db)).rows(link("{a: 1.0, b: 1}"))).rejects.toMatchObject(VIOLATED);
    const twice = await begin(db);
    await twice.rows(link("{a: 2, b: 1}"));
    await expect(twice.rows(link("{a: 2, b: 1}"))).rejects.toMatchObject(VIOLATED);
    const mine = await begin(db);
    await mine.rows("MATCH (x:X) DETACH DELETE x");
    await mine.rows(link("{a: 1}"));
    await mine.rows("MATCH ()-[r:R]->() SET r.b = 1");
    await mine.commit();
  });

  it("make other writers wait for an uncommitted value", async () => {
    await db.rows(`CREATE CONSTRAINT ${ON_R} REQUIRE r.a IS UNIQUE`);
    await db.write([{ op: "put_node", id: "n" }]);
    const put = { op: "put_edge", id: "e", from: "n", to: "n", type: "R", properties: { a: 1 } };
    const writers = [() => db.rows(link("{a: 0}")), () => db.service.write([put])];
    for (const [value, write] of writers.entries()) {
      const holder = await begin(db);
      await holder.rows(link(`{a: ${value}}`));
      const waiting = write();
      await untilBlocked(db, waiting);
      await holder.commit();
      await expect(waiting).rejects.toMatchObject(VIOLATED);
    }
  });

  it("are built from a backfilled index if there are many relationships", async () => {
    await db.rows("CREATE (n) WITH n UNWIND range(1, 2500) AS i CREATE (n)-[:R {a: i}]->(n)");
    const create = `CREATE CONSTRAINT c ${ON_R} REQUIRE r.a IS KEY`;
    for (const [flaw, message] of [
      ["{a: 7}", "have the same a"],
      ["{}", "has no a"],
    ]) {
      await db.rows(`CREATE (:Flaw)-[:R ${flaw}]->()`);
      await expect(db.rows(create)).rejects.toThrow(message);
      expect(await names("INDEXES")).toEqual([]);
      await db.rows("MATCH (n:Flaw) DETACH DELETE n");
    }
    await db.rows(create);
    expect(db.entries.at(-1)?.map(({ op }) => op)).toEqual(["drop_schema", "create_schema"]);
    await expect(db.rows(link("{a: 2500}"))).rejects.toMatchObject(VIOLATED);
  }, 60_000);

  it.each([`${ON_R} REQUIRE r.a IS NODE KEY`, "FOR (n:A) REQUIRE n.a IS RELATIONSHIP UNIQUE"])(
    "the wrong kind of entity is rejected: %s",
    (rule) => expect(db.rows(`CREATE CONSTRAINT ${rule}`)).rejects.toThrow("expected UNIQUE"),
  );
});

describe("property type constraints", () => {
  const SAMPLES: Readonly<Record<string, readonly string[]>> = {
    BOOLEAN: ["true"],
    STRING: ["'1'"],
    INTEGER: ["1", "9007199254740993"],
    FLOAT: ["1.0", "1.5", "1e300", "0.0 / 0.0"],
    DATE: ["date('2020-01-01')"],
    "LOCAL TIME": ["localtime('10:00')"],
    "ZONED TIME": ["time('10:00Z')"],
    "LOCAL DATETIME": ["localdatetime('2020-01-01T10:00')"],
    "ZONED DATETIME": ["datetime('2020-01-01T10:00Z')"],
    DURATION: ["duration('P1D')"],
    POINT: ["point({x: 1, y: 2})"],
    "LIST<INTEGER NOT NULL>": ["[1, 2]", "[]"],
    "LIST<FLOAT NOT NULL> | STRING": ["[1.0, 1.5]", "[1, 1.5]"],
  };

  it.each(Object.keys(SAMPLES))(
    "%s accepts exactly the values that IS :: accepts",
    async (type) => {
      await db.rows(`CREATE CONSTRAINT FOR (n:A) REQUIRE n.\`$p\` IS :: ${type}`);
      for (const value of [...Object.values(SAMPLES).flat(), "null"]) {
        const expected = await db.rows(`RETURN (${value}) IS :: ${type}`);
        const isAccepted = await db.rows(`CREATE (:A {\`$p\`: ${value}})`).then(
          () => true,
          (error) => (error.code === VIOLATED.code ? false : error),
        );
        expect([[isAccepted]], value).toEqual(expected);
      }
    },
  );

  it("fail the statement that writes the value or adds the label", async () => {
    await db.rows("CREATE CONSTRAINT c FOR (n:A) REQUIRE n.p IS TYPED INT");
    await db.rows(`CREATE CONSTRAINT ${ON_R} REQUIRE r.p IS :: INTEGER`);
    await db.rows("CREATE (:B {p: 'x'})");
    for (const text of ["CREATE (:A {p: 'x'})", "MATCH (n:B) SET n:A", link("{p: 'x'}")]) {
      const statement = (await begin(db)).rows(text);
      await expect(statement).rejects.toThrow("has the type STRING, and must be INTEGER");
    }
  });

  it.each([
    "MAP",
    "ANY",
    "INTEGER NOT NULL",
    "LIST<INTEGER>",
    "LIST<LIST<DATE!>!>",
    "LIST<INT! | FLOAT!>",
    "NUMBER",
  ])("%s cannot be required", (type) =>
    expect(db.rows(`CREATE CONSTRAINT FOR (n:A) REQUIRE n.p IS :: ${type}`)).rejects.toThrow(
      "cannot require",
    ),
  );

  it("one property has one type, however it is spelled", async () => {
    const create = (type: string) =>
      db.rows(`CREATE CONSTRAINT IF NOT EXISTS FOR (n:A) REQUIRE n.p IS :: ${type}`);
    await create("FLOAT | INT");
    await create("ANY<INTEGER | FLOAT | INTEGER>");
    await expect(create("FLOAT")).rejects.toThrow("already requires the type INTEGER | FLOAT");
    expect(await db.rows("SHOW CONSTRAINTS YIELD propertyType")).toEqual([["INTEGER | FLOAT"]]);
  });
});

describe("the catalog", () => {
  const INDEXES = [
    "TEXT INDEX text FOR (n:R) ON (n.a)",
    "INDEX range FOR (n:R) ON (n.a)",
    `POINT INDEX point ${ON_R} ON (r.a)`,
    "INDEX pair FOR ()<-[r:R]-() ON (r.a, r.b)",
    "LOOKUP INDEX labels FOR (n) ON EACH labels(n)",
    "LOOKUP INDEX types FOR ()-[r]-() ON EACH type(r)",
  ];
  const CONSTRAINTS = [
    `CONSTRAINT u ${ON_R} REQUIRE r.u IS UNIQUE`,
    `CONSTRAINT e ${ON_R} REQUIRE r.e IS NOT NULL`,
    `CONSTRAINT k ${ON_R} REQUIRE (r.k, r.l) IS KEY`,
    `CONSTRAINT t ${ON_R} REQUIRE r.t IS :: LIST<DATE NOT NULL> | DATE`,
    "CONSTRAINT n FOR (n:R) REQUIRE n.t IS :: POINT",
  ];
  beforeEach(async () => {
    for (const text of [...INDEXES, ...CONSTRAINTS]) await db.rows(`CREATE ${text}`);
  });

  it("is filtered by type and entity", async () => {
    const expected = {
      "TEXT INDEXES": ["text"],
      "POINT INDEXES": ["point"],
      "LOOKUP INDEXES": ["labels", "types"],
      "RANGE INDEXES": ["k", "pair", "range", "u"],
      "RELATIONSHIP UNIQUENESS CONSTRAINTS": ["u"],
      "REL EXISTENCE CONSTRAINTS": ["e"],
      "RELATIONSHIP KEY CONSTRAINTS": ["k"],
      "PROPERTY TYPE CONSTRAINTS": ["n", "t"],
      "NODE PROPERTY TYPE CONSTRAINTS": ["n"],
    };
    for (const [what, found] of Object.entries(expected))
      expect(await names(what), what).toEqual(found);
    const columns = "name, entityType, labelsOrTypes, properties, indexProvider";
    expect(
      await db.rows(
        `SHOW INDEXES YIELD ${columns} WHERE name IN ['point', 'types'] RETURN ${columns} ORDER BY name`,
      ),
    ).toEqual([
      ["point", "RELATIONSHIP", ["R"], ["a"], "point-1.0"],
      ["types", "RELATIONSHIP", null, null, "token-lookup-1.0"],
    ]);
  });

  it("is rebuilt by its createStatement column", async () => {
    const listing = async () => [
      await db.rows("SHOW INDEXES YIELD *"),
      await db.rows("SHOW CONSTRAINTS YIELD *"),
    ];
    const before = await listing();
    for (const [what, all] of [
      ["CONSTRAINT", "CONSTRAINTS"],
      ["INDEX", "INDEXES"],
    ]) {
      for (const [name, text] of await db.rows(`SHOW ${all} YIELD name, createStatement`)) {
        if (text === null) continue;
        await db.rows(`DROP ${what} ${name}`);
        expect(await names(all as string)).not.toContain(name);
        await db.rows(text as string);
      }
    }
    expect(await listing()).toEqual(before);
  });

  it("rejects an equivalent index under another name, or skips it", async () => {
    const before = await names("INDEXES");
    for (const text of INDEXES) {
      await expect(
        db.rows(`CREATE ${text.replace(/INDEX \w+/, "INDEX other")}`),
      ).rejects.toMatchObject({ code: "Neo.ClientError.Schema.IndexAlreadyExists" });
      await expect(db.rows(`CREATE ${text}`)).rejects.toThrow("equivalent index");
      await db.rows(`CREATE ${text.replace(/INDEX \w+/, "INDEX other IF NOT EXISTS")}`);
    }
    await expect(db.rows(`CREATE INDEX ${ON_R} ON (r.u)`)).rejects.toThrow('constraint "u"');
    expect(await names("INDEXES")).toEqual(before);
  });

  it("is published in the change stream", async () => {
    const changes = await db.storage.changes(NO_POSITION.index, 100);
    const common = { kind: "schema_created", entity: "relationship", label: "R" };
    expect(changes.flatMap(({ effects }) => effects)).toEqual(
      expect.arrayContaining([
        { ...common, name: "point", type: "index", indexType: "point", properties: ["a"] },
        {
          ...common,
          name: "t",
          type: "property_type",
          properties: ["t"],
          propertyType: "DATE | LIST<DATE NOT NULL>",
        },
      ]),
    );
  });
});

it("an index on relationships does not answer queries for nodes", async () => {
  await db.rows("CREATE (:R {a: 1})-[:R {a: 2}]->(:R {a: 2})");
  await db.rows(`CREATE INDEX ${ON_R} ON (r.a)`);
  for (const test of ["= 1", "< 2"])
    expect(await db.rows(`MATCH (n:R) WHERE n.a ${test} RETURN n.a`)).toEqual([[1]]);
});

it("the counters report indexes and constraints on relationships", async () => {
  const expected = {
    [`CREATE INDEX i ${ON_R} ON (r.a)`]: "indexesAdded",
    [`CREATE CONSTRAINT c ${ON_R} REQUIRE r.a IS :: DATE`]: "constraintsAdded",
    "DROP INDEX i": "indexesRemoved",
    "DROP CONSTRAINT c": "constraintsRemoved",
  };
  for (const [text, counter] of Object.entries(expected)) {
    const result = await db.queries.run(text, {}, { kind: "json", jsonFormat: "readable" });
    expect((await result.fetch(-1)).summary?.counters).toMatchObject({ [counter]: 1 });
  }
});
