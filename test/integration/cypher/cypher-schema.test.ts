import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { useCypherServer } from "../../harness/cypher-server.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { openGraph } from "../../harness/library.ts";
import { until } from "../../harness/until.ts";

const { rows, value, driver, url } = useCypherServer();
const names = async (what: string) => (await rows(`SHOW ${what} YIELD name`)).flat().sort();
const VIOLATED = { code: "Neo.ClientError.Schema.ConstraintValidationFailed" };
const unique = (name: string) => `CREATE CONSTRAINT ${name} FOR (u:U) REQUIRE u.mail IS UNIQUE`;

describe("schema statements distinguish indexes from constraints", () => {
  it.each(["DROP INDEX mail", "DROP INDEX mail IF EXISTS", "DROP INDEX ON :U(mail)"])(
    "%s keeps the constraint",
    async (drop) => {
      await rows(unique("mail"));
      await expect(rows(drop)).rejects.toThrow("Index belongs to constraint");
      await expect(rows("CREATE (:U {mail: 1}), (:U {mail: 1})")).rejects.toMatchObject(VIOLATED);
    },
  );

  it("DROP INDEX keeps an existence constraint, and DROP CONSTRAINT keeps an index", async () => {
    await rows("CREATE CONSTRAINT c FOR (u:U) REQUIRE u.mail IS NOT NULL");
    await rows("CREATE INDEX i FOR (u:U) ON (u.name)");
    await expect(rows("DROP INDEX c")).rejects.toThrow("use DROP CONSTRAINT");
    await expect(rows("DROP CONSTRAINT i")).rejects.toThrow("use DROP INDEX");
    await rows("DROP INDEX c IF EXISTS");
    await rows("DROP CONSTRAINT i IF EXISTS");
    expect([await names("CONSTRAINTS"), await names("INDEXES")]).toEqual([["c"], ["i"]]);
  });

  it("an equivalent rule under another name is not created", async () => {
    await rows(unique("one"));
    await expect(rows(unique("two"))).rejects.toMatchObject({
      code: "Neo.ClientError.Schema.ConstraintAlreadyExists",
    });
    await rows(unique("two IF NOT EXISTS"));
    await rows("CREATE INDEX i FOR (u:U) ON (u.name)");
    await rows("CREATE INDEX j IF NOT EXISTS FOR (u:U) ON (u.name)");
    expect(await names("INDEXES")).toEqual(["i", "one"]);
  });

  it("one transaction can replace a constraint by an equivalent one", async () => {
    await rows(unique("one"));
    const session = driver().session();
    await session.executeWrite(async (transaction) => {
      await transaction.run("DROP CONSTRAINT one");
      await transaction.run(unique("two"));
    });
    await session.close();
    expect(await names("CONSTRAINTS")).toEqual(["two"]);
  });

  it("different constraints whose derived names are equal are both created", async () => {
    await rows("CREATE CONSTRAINT IF NOT EXISTS FOR (n:A_b) REQUIRE n.c IS UNIQUE");
    await rows("CREATE CONSTRAINT IF NOT EXISTS FOR (n:A) REQUIRE n.b_c IS UNIQUE");
    await expect(rows("CREATE (:A {b_c: 1}), (:A {b_c: 1})")).rejects.toMatchObject(VIOLATED);
  });
});

describe.each(["$id", "$$id"])("a property called %s", (name) => {
  const key = `\`${name}\``;

  it.each([`FOR (n:D) ON (n.${key})`, `named FOR (n:D) ON (n.${key}, n.other)`])(
    "is found with the index %s",
    async (index) => {
      await rows(`CREATE (:D {${key}: 'a', other: 1})`);
      await rows(`CREATE INDEX ${index}`);
      await rows("CALL db.awaitIndexes()");
      const match = `MATCH (n:D {${key}: 'a', other: 1}) RETURN count(n)`;
      expect(await value(match)).toBe(1);
      expect(await value(`MATCH (n:D) WHERE n.${key} STARTS WITH 'a' RETURN count(n)`)).toBe(1);
      await rows(`MERGE (:D {${key}: 'a', other: 1})`);
      expect(await value("MATCH (n:D) RETURN count(n)")).toBe(1);
      const { summary } = await driver().executeQuery(`EXPLAIN ${match}`);
      expect(JSON.stringify(summary.plan)).toContain("NodeIndexSeek");
      expect((await value("SHOW INDEXES YIELD properties"))[0]).toBe(name);
      expect((await rows("CALL db.propertyKeys()")).flat()).toContain(name);
    },
  );

  it("is covered by constraints", async () => {
    await rows(`CREATE CONSTRAINT FOR (n:D) REQUIRE n.${key} IS NODE KEY`);
    await rows(`CREATE (:D {${key}: 'a'})`);
    await expect(rows(`CREATE (:D {${key}: 'a'})`)).rejects.toMatchObject(VIOLATED);
    await expect(rows("CREATE (:D)")).rejects.toMatchObject(VIOLATED);
  });

  it("is indexed, constrained and incremented over HTTP", async () => {
    const node = { labels: ["D"], properties: { [name]: 1 } };
    const commands = [
      { op: "create_index", label: "D", property: name },
      { op: "create_schema", name: "u", type: "unique", label: "D", properties: [name] },
      { op: "put_node", id: "a", ...node },
    ];
    expect((await httpRequest(`${url()}/commands`, "POST", { commands })).status).toBe(200);
    expect((await httpRequest(`${url()}/nodes/b`, "PUT", node)).status).toBe(409);
    await httpRequest(`${url()}/nodes/a/increment`, "POST", { property: name, by: 2 });
    const found = await httpRequest(`${url()}/nodes?label=D&where.${encodeURIComponent(name)}=3`);
    expect(found.body.items).toMatchObject([{ id: "a", properties: { [name]: 3 } }]);
    expect((await httpRequest(`${url()}/indexes`)).body.items).toEqual([
      { label: "D", property: name },
    ]);
  });
});

it("rules that an earlier version stored without the escape are rebuilt, or refuse writes", async () => {
  const dataDir = mkdtempSync(path.join(tmpdir(), "schema-"));
  let graph = await openGraph({ dataDir });
  onTestFinished(async () => {
    await graph.close();
    rmSync(dataDir, { recursive: true });
  });
  const column = async (text: string) =>
    (await graph.query(text)).records.map((record) => Object.values(record).join(" ")).sort();
  await graph.query("CREATE (:Clean {`$id`: 1}), (:Dirty {`$id`: 1}), (:Dirty {`$id`: 1})");
  await graph.query("CREATE (:Old {`$no`: 1}), (:Old {`$no`: 1})");
  await graph.replicator.apply(
    encodeOperations([
      { op: "create_index", label: "Dirty", property: "$id" },
      { op: "create_schema", name: "clean", type: "unique", label: "Clean", properties: ["$id"] },
      { op: "create_schema", name: "old", type: "unique", label: "Old", properties: ["$no"] },
      { op: "create_schema", name: "dirty", type: "unique", label: "Dirty", properties: ["$id"] },
    ]),
  );
  const count = "MATCH (n:Dirty {`$id`: 1}) RETURN count(n)";
  expect(await column(count)).toEqual(["2"]);
  await graph.close();

  graph = await openGraph({ dataDir });
  const states = () => column("SHOW INDEXES YIELD name, state");
  await until("the repair ends", async () => (await states()).includes("clean ONLINE"));
  expect(await states()).toContain("dirty FAILED");
  expect(await column(count)).toEqual(["2"]);
  await expect(graph.query("CREATE (:Clean {`$id`: 1})")).rejects.toThrow('constraint "clean"');

  for (const write of [
    () => graph.put("x", { labels: ["Dirty"], properties: { $id: 1 } }),
    () => graph.query("UNWIND range(1, 300) AS n CREATE (:Dirty {`$id`: 1})"),
    () => graph.query("MATCH (n:Clean) SET n:Dirty"),
    () => graph.query("MATCH (n:Dirty) SET n.`$id` = 2"),
  ])
    await expect(write()).rejects.toThrow(/constraint "dirty" has not been enforced/);
  await graph.query("MATCH (n:Dirty) SET n.other = 1 CREATE (:Other {`$id`: 1})");
  expect(await column(count)).toEqual(["2"]);
  await graph.query("DROP CONSTRAINT old");
  await graph.query("CREATE (:Old {`$no`: 1})");

  await graph.query("MATCH (n:Dirty) WITH n LIMIT 1 DELETE n");
  await graph.query(
    "CREATE CONSTRAINT dirty IF NOT EXISTS FOR (n:Dirty) REQUIRE n.`$id` IS UNIQUE",
  );
  await graph.put("y", { labels: ["Dirty"], properties: { $id: 2 } });
  await expect(graph.put("x", { labels: ["Dirty"], properties: { $id: 1 } })).rejects.toThrow(
    'constraint "dirty"',
  );
});

it("a constraint on relationships that is created over HTTP holds over Bolt, and the reverse", async () => {
  const post = (...commands: readonly object[]) =>
    httpRequest(`${url()}/commands`, "POST", { commands });
  const on = { op: "create_schema", entity: "relationship", label: "R", properties: ["p"] };
  const typed = { ...on, name: "typed", type: "property_type", propertyType: "STRING|INTEGER" };
  expect((await post(typed, { op: "put_node", id: "n" })).status).toBe(200);
  expect((await post({ ...typed, name: "map", propertyType: "MAP" })).status).toBe(400);
  await expect(rows("CREATE ()-[:R {p: 1.0}]->()")).rejects.toMatchObject(VIOLATED);
  await rows("CREATE CONSTRAINT one FOR ()-[r:R]-() REQUIRE r.p IS UNIQUE");
  await rows("CREATE ()-[:R {p: 1}]->()");
  const edge = { op: "put_edge", id: "e", from: "n", to: "n", type: "R", properties: { p: 1 } };
  expect((await post(edge)).body.code).toBe("CONSTRAINT_VIOLATED");
  expect(await names("RELATIONSHIP CONSTRAINTS")).toEqual(["one", "typed"]);
});
