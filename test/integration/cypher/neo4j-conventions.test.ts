import neo4j from "neo4j-driver";
import { describe, expect, it, onTestFinished } from "vitest";
import { useCypherServer } from "../../harness/cypher-server.ts";

const { rows, driver, url } = useCypherServer();

describe("errors that libraries branch on", () => {
  it.each([
    [
      "(x:P) REQUIRE x.k IS UNIQUE",
      "(:P {k: 1}), (:P {k: 1})",
      "already exists with label `P` and property `k`",
    ],
    [
      "(x:P) REQUIRE (x.a, x.b) IS NODE KEY",
      "(:P {a: 1, b: 2}), (:P {a: 1, b: 2})",
      "and properties `a`, `b`",
    ],
    [
      "()-[x:T]-() REQUIRE x.k IS UNIQUE",
      "()-[:T {k: 1}]->()-[:T {k: 1}]->()",
      "already exists with type `T` and property `k`",
    ],
    ["(x:P) REQUIRE x.k IS NOT NULL", "(:P)", "with label `P` must have the property `k`"],
    [
      "(x:P) REQUIRE x.k IS :: STRING",
      "(:P {k: 1})",
      "required the property `k` to be of type `STRING`, but was of type `INTEGER`",
    ],
  ])("a violation of %s has Neo4j's wording", async (rule, pattern, wording) => {
    await rows(`CREATE CONSTRAINT FOR ${rule}`);
    const expected = {
      code: "Neo.ClientError.Schema.ConstraintValidationFailed",
      message: expect.stringContaining(wording),
    };
    await expect(rows(`CREATE ${pattern}`)).rejects.toMatchObject(expected);
    await expect(driver().executeQuery(`CREATE ${pattern}`)).rejects.toMatchObject(expected);
  });

  it.each([
    [
      "CALL { CREATE () } IN TRANSACTIONS",
      "DatabaseError.Transaction.TransactionStartFailed",
      "can only be executed in an implicit transaction",
    ],
    ["RETURN", "ClientError.Statement.SyntaxError", "Invalid input"],
    ["RETURN 1 / 0", "ClientError.Statement.ArithmeticError", "/ by zero"],
  ])("%s fails with %s", async (text, code, wording) => {
    const expected = { code: `Neo.${code}`, message: expect.stringContaining(wording) };
    await expect(driver().executeQuery(text)).rejects.toMatchObject(expected);
  });

  it.each([
    ["CREATE OR REPLACE ROLE", "auditor"],
    ["DROP ROLE", "reader"],
    ["DROP DATABASE", "movies"],
    ["CREATE COMPOSITE DATABASE", "all"],
    ["GRANT", "IMPERSONATE (ann) ON DBMS TO admin"],
    ["GRANT", "ROLE MANAGEMENT ON DBMS TO admin"],
    ["SHOW PRIVILEGES", ""],
    ["SHOW USER PRIVILEGES", ""],
  ])("%s is rejected by name", async (command, rest) => {
    await expect(rows(`${command} ${rest}`)).rejects.toMatchObject({
      code: "Neo.ClientError.Statement.UnsupportedAdministrationCommand",
      message: expect.stringContaining(`${command} is not supported`),
    });
  });

  it("takes the words of those commands as variables too", async () => {
    expect(await rows("CREATE user = (role:User) RETURN length(user)")).toEqual([[0]]);
  });
});

describe("the database system", () => {
  const onSystem = (text: string) => driver().executeQuery(text, {}, { database: "system" });

  it("describes the server to a routing driver that found it by discovery", async () => {
    const { bolt_routing } = (await (await fetch(url())).json()) as { bolt_routing: string };
    const routing = neo4j.driver(bolt_routing);
    onTestFinished(() => routing.close());
    const { records, summary } = await routing.executeQuery(
      "SHOW DATABASES",
      {},
      { database: "system" },
    );
    expect(summary.database.name).toBe("system");
    const host = {
      address: new URL(bolt_routing).host,
      role: "primary",
      writer: true,
      aliases: [],
    };
    expect(records.map((record) => record.toObject())).toMatchObject([
      { name: "neo4j", type: "standard", default: true, ...host },
      { name: "system", type: "system", default: false, ...host },
    ]);
  });

  it.each([
    ["SHOW DATABASE System YIELD name", ["system"]],
    ["SHOW HOME DATABASE YIELD name", ["neo4j"]],
    ["SHOW CURRENT USER", ["everybody", ["admin"], false, false, null]],
    ["CALL dbms.showCurrentUser()", ["everybody", ["admin"], []]],
    ["CALL dbms.components() YIELD edition", ["community"]],
    ["CALL db.info() YIELD name", ["system"]],
    ["CALL db.ping()", [true]],
    ["SHOW TRANSACTIONS YIELD database, parameters WHERE database = 'system'", ["system", null]],
    ["USE neo4j MATCH (n) RETURN count(n)", [0]],
  ])("answers %s", async (text, row) => {
    expect((await onSystem(text)).records.map((record) => [...record.values()])).toEqual([row]);
  });

  it.each([
    "MATCH (n) RETURN n",
    "CREATE ()",
    "RETURN COUNT { () }",
    "CALL db.labels()",
    "SHOW INDEXES",
    "CREATE INDEX FOR (a:A) ON (a.k)",
  ])("has no graph for %s", async (text) => {
    await expect(onSystem(text)).rejects.toThrow("holds no graph");
    await expect(rows(`USE system ${text}`)).rejects.toThrow("holds no graph");
    // A repeated statement can take a faster path.
    await rows(text);
    const session = driver().session({ database: "system" });
    onTestFinished(() => session.close());
    await expect(session.run(text)).rejects.toThrow("holds no graph");
  });
});
