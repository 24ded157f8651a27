import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { openQueryFixture, type QueryFixture } from "../../../../../test/support/query-fixture.ts";
import { createTestService } from "../../../../../test/support/service.ts";
import type { HttpServer } from "../../../../admin/http/listener.ts";
import { silentLogger } from "../../../../runtime/index.ts";
import { systemClock, systemRandom, systemTimers } from "../../../../runtime/node/index.ts";
import { parseTokens } from "../../../service/index.ts";
import { createHttpServer } from "../server.ts";

let fixture: QueryFixture;
let server: HttpServer;
let base: string;

beforeEach(async () => {
  fixture = await openQueryFixture();
  const { service } = createTestService({
    clock: systemClock,
    timers: systemTimers,
    random: systemRandom,
    authentication: parseTokens(
      "read reader reader-token-1234567890\nwrite writer writer-token-1234567890\n",
    ),
  });
  server = await createHttpServer({
    service,
    queries: fixture.queries,
    address: { host: "127.0.0.1", port: 0 },
    timers: systemTimers,
    random: systemRandom,
    logger: silentLogger,
    metricsText: () => "",
    httpOf: (node) => (node === "n2" ? "http://n2.example:7474" : undefined),
  });
  base = `http://127.0.0.1:${(await server.listen()).port}`;
});

afterEach(async () => {
  await server.close();
  await fixture.close();
});

function httpRequest(path: string, body: unknown, headers: Record<string, string> = {}) {
  return fetch(base + path, {
    method: "POST",
    headers: {
      "content-type": "application/json",
      authorization: "Bearer writer-token-1234567890",
      ...headers,
    },
    body: JSON.stringify(body),
  });
}

it("a query returns columns, rows, a summary and a bookmark", async () => {
  const made = await httpRequest("/query", {
    statement: "CREATE (n:Person {name: $name}) RETURN n.name AS name",
    parameters: { name: "Ada" },
  });
  expect(made.status).toBe(200);
  expect(made.headers.get("nornic-bookmark")).toMatch(/^nb1:/);
  expect(await made.json()).toMatchObject({
    columns: ["name"],
    rows: [["Ada"]],
    summary: { counters: { nodesCreated: 1 } },
  });
});

it("a stream has a line for the columns, for each row, and for the summary", async () => {
  const statement = "UNWIND range(1, 3) AS n RETURN n";
  const response = await httpRequest("/query", { statement }, { accept: "application/x-ndjson" });
  const lines = (await response.text()).trim().split("\n");
  expect(lines.slice(0, 4)).toEqual(['{"columns":["n"]}', "[1]", "[2]", "[3]"]);
  expect(JSON.parse(lines[4] ?? "")).toMatchObject({ summary: { mode: "run" } });
});

it("HT-41 a query that times out names the limit it exceeded", async () => {
  const statement = "UNWIND range(1, 9999) AS a UNWIND range(1, 9999) AS b RETURN count(a + b)";
  const response = await httpRequest("/query?timeout=50ms", { statement });
  expect(response.status).toBe(400);
  expect(await response.json()).toMatchObject({
    code: "INVALID",
    outcome: "not_applied",
    field: "timeout",
    detail: expect.stringContaining("0.05 s"),
  });
});

it("HT-41 an invalid query is refused with its position, and nothing is written", async () => {
  const response = await httpRequest("/query", { statement: "MATCH (n RETURN n" });
  expect(response.status).toBe(400);
  expect(await response.json()).toMatchObject({
    code: "INVALID",
    outcome: "not_applied",
    field: "statement",
    detail: expect.stringContaining("line 1, column 10"),
  });
  expect(fixture.entries).toEqual([]);
});

it("HT-41 the read role cannot write through a query", async () => {
  const reader = { authorization: "Bearer reader-token-1234567890" };
  const response = await httpRequest("/query", { statement: "CREATE (n)" }, reader);
  expect(response.status).toBe(403);
  expect(fixture.entries).toEqual([]);
  expect((await httpRequest("/query", { statement: "RETURN 1" }, reader)).status).toBe(200);
});

it("Neo4j's Query API returns nodes, relationships and paths in Neo4j's format", async () => {
  const statement = "CREATE p = (:A {n: 1})-[:TO {w: 2.0}]->(:B) RETURN p, 1.5 AS f";
  const response = await httpRequest("/db/neo4j/query/v2", { statement, includeCounters: true });
  expect(response.status).toBe(202);
  expect(await response.json()).toMatchObject({
    data: {
      fields: ["p", "f"],
      values: [
        [
          [
            { labels: ["A"], properties: { n: 1 } },
            { type: "TO", properties: { w: 2 } },
            { labels: ["B"], properties: {} },
          ],
          1.5,
        ],
      ],
    },
    counters: { nodesCreated: 2, relationshipsCreated: 1 },
  });
  const misspelt = { statement: "MATCH (a)-[:TOO]->(b) RETURN b" };
  expect(await (await httpRequest("/db/neo4j/query/v2", misspelt)).json()).toMatchObject({
    notifications: [
      {
        code: "Neo.ClientNotification.Statement.UnknownRelationshipTypeWarning",
        gqlStatus: "01N51",
        description: expect.stringContaining("Did you mean `TO`?"),
        position: { offset: 12, line: 1, column: 13 },
      },
    ],
  });
  const unknown = await httpRequest("/db/other/query/v2", { statement });
  expect(await unknown.json()).toMatchObject({
    errors: [{ code: "Neo.ClientError.Database.DatabaseNotFound" }],
  });
});

describe("explicit transactions", () => {
  const url = "/db/neo4j/query/v2/tx";
  const begin = async (body = {}, headers = {}) => {
    const response = await httpRequest(url, body, headers);
    const { transaction, ...rest } = (await response.json()) as {
      readonly transaction: { readonly id: string; readonly expires: string };
    };
    return { ...transaction, rest, node: response.headers.get("neo4j-cluster-affinity") ?? "" };
  };
  const count = async () => {
    const response = await httpRequest("/query", { statement: "MATCH (n) RETURN count(n)" });
    return ((await response.json()) as { readonly rows: unknown }).rows;
  };

  it("take effect at commit, and report their node and expiry time", async () => {
    const statement = "CREATE (n:A {k: $k}) RETURN n.k AS k";
    const { id, expires, rest, node } = await begin({ statement, parameters: { k: 1 } });
    expect(rest).toEqual({ data: { fields: ["k"], values: [[1]] } });
    expect(Date.parse(expires)).toBeGreaterThan(0);
    expect(Buffer.from(node, "base64").toString()).not.toBe("");
    const next = await httpRequest(`${url}/${id}`, { statement: "MATCH (n) RETURN count(n) AS n" });
    expect([next.status, await next.json()]).toMatchObject([
      202,
      { data: { values: [[1]] }, transaction: { id } },
    ]);
    expect(await count()).toEqual([[0]]);
    const last = await httpRequest(`${url}/${id}/commit`, { statement, parameters: { k: 2 } });
    expect(await last.json()).toEqual({
      data: { fields: ["k"], values: [[2]] },
      bookmarks: [expect.stringMatching(/^nb1:/)],
    });
    expect(await count()).toEqual([[2]]);
  });

  it("are rolled back and removed after DELETE or an error", async () => {
    const statement = "CREATE (:A)";
    const first = await begin({ statement });
    const authorization = "Bearer writer-token-1234567890";
    const gone = await fetch(`${base}${url}/${first.id}`, {
      method: "DELETE",
      headers: { authorization, "content-type": "application/json" },
    });
    expect([gone.status, await gone.json()]).toEqual([200, {}]);
    const second = await begin({ statement });
    const wrong = await httpRequest(`${url}/${second.id}`, { statement: "RETURN 1 / 0" });
    expect([wrong.status, await wrong.json()]).toMatchObject([
      400,
      { errors: [{ code: "Neo.ClientError.Statement.ArithmeticError" }] },
    ]);
    for (const { id } of [first, second]) {
      const response = await httpRequest(`${url}/${id}/commit`, {});
      expect([response.status, await response.json()]).toMatchObject([
        404,
        { errors: [{ code: "Neo.ClientError.Request.Invalid" }] },
      ]);
    }
    expect(await count()).toEqual([[0]]);
  });

  it("can be used only by their owner, on the node that holds them", async () => {
    const { id } = await begin();
    const reader = { authorization: "Bearer reader-token-1234567890" };
    expect((await httpRequest(`${url}/${id}`, {}, reader)).status).toBe(404);
    const ofN2 = id.slice(0, 22) + Buffer.from("n2").toString("base64url");
    const elsewhere = await httpRequest(`${url}/${ofN2}`, {});
    expect(await elsewhere.text()).toContain("Node n2 holds it: send its requests to http://n2");
    const own = await begin({}, reader);
    const write = await httpRequest(`${url}/${own.id}`, { statement: "CREATE (:A)" }, reader);
    expect(write.status).toBe(400);
    expect((await httpRequest(`${url}/${id}/commit`, {})).status).toBe(202);
  });
});

it("a query finds the ids that clients strip from a path", async () => {
  await fixture.write(
    [".", ".."].map((id) => ({ op: "put_node", id, labels: [], properties: {} })),
  );
  const statement = "MATCH (n) WHERE elementId(n) IN $ids RETURN elementId(n) AS id";
  const response = await httpRequest("/query", {
    statement,
    parameters: { ids: [".", "..", "none"] },
  });
  expect(await response.json()).toMatchObject({ rows: [["."], [".."]] });
});

it("Neo4j's Query API accepts and returns typed JSON", async () => {
  const type = "application/vnd.neo4j.query";
  const typed = <T>(name: string, value: T) => ({ $type: name, _value: value });
  const { query } = (await (await fetch(base)).json()) as { readonly query: string };
  expect(query).toBe(`${base}/db/{databaseName}/query/v2`);
  const values = {
    whole: typed("Integer", "9007199254740993"),
    float: typed("Float", "1"),
    day: typed("Date", "2026-05-01"),
    at: typed("ZonedDateTime", "2026-05-01T10:00:00+02:00[Europe/Paris]"),
    since: typed("OffsetDateTime", "2026-05-01T10:00:00Z"),
    wake: typed("LocalTime", "07:00:00"),
    place: typed("Point", "SRID=4979;POINT Z (1.5 2 3)"),
    bytes: typed("Base64", "AQI="),
    rest: typed("List", [typed("Null", null), typed("Boolean", true), typed("String", "$x")]),
    map: typed("Map", { $key: typed("Duration", "P1M2DT3S") }),
  };
  const send = async (statement: string, parameters: object) => {
    const headers = { accept: `${type}, application/json`, "content-type": type };
    const response = await httpRequest("/db/neo4j/query/v2", { statement, parameters }, headers);
    const body = (await response.json()) as {
      readonly data: { readonly values: readonly (readonly { readonly _value: unknown }[])[] };
    };
    return { type: response.headers.get("content-type"), body };
  };
  const same = await send("RETURN $all AS all", { all: typed("Map", values) });
  expect(same.type).toBe(type);
  expect(same.body.data.values[0]?.[0]?._value).toEqual(values);
  const made = await send("CREATE p = (:A {n: 1})-[:TO]->(:B) RETURN p", {});
  expect(made.body.data.values[0]?.[0]?._value).toMatchObject([
    { $type: "Node", _value: { _labels: ["A"], _properties: { n: typed("Integer", "1") } } },
    { $type: "Relationship", _value: { _type: "TO" } },
    { $type: "Node", _value: { _labels: ["B"] } },
  ]);
  const wrong = await send("RETURN $n", { n: typed("Integer", "one") });
  expect(wrong.body).toMatchObject({ code: "INVALID", field: "parameters" });
});

describe("Neo4j's Query API", () => {
  const TYPED = "application/vnd.neo4j.query";
  const post = async (body: string, headers: Record<string, string> = {}, database = "neo4j") => {
    const response = await fetch(`${base}/db/${database}/query/v2`, {
      method: "POST",
      headers: {
        "content-type": "application/json",
        authorization: "Bearer writer-token-1234567890",
        ...headers,
      },
      body,
    });
    const text = await response.text();
    return { status: response.status, headers: response.headers, text, json: JSON.parse(text) };
  };
  const run = (statement: string, more = {}) => post(JSON.stringify({ statement, ...more }));
  const evaluate = async (expression: string, literal: string, headers = {}) => {
    const body = `{"statement":"RETURN ${expression}","parameters":{"a":${literal}}}`;
    const { text, status, json } = await post(body, headers);
    return status === 202 ? /"values":\[\[(.*)\]\]\},"/.exec(text)?.[1] : json.errors[0].code;
  };

  it.each([
    ["$a / 2", "3.0", "1.5"],
    ["$a / 2", "3", "1"],
    ["$a / 2", "3e0", "1.5"],
    ["$a - 1", "9007199254740994", "9007199254740993"],
    ["$a", "[-9223372036854775807, -0.0, -0, 2.0]", "[-9223372036854775807,-0.0,0,2.0]"],
    [
      "$a",
      '{ "__proto__" : [ ] , "$int":{"k\\"]":"1.0,"} }',
      '{"__proto__":[],"$int":{"k\\"]":"1.0,"}}',
    ],
    ["[$a / 0, -$a / 0]", "1.0", '["Infinity","-Infinity"]'],
    ["point({x: $a, y: 2})", "1.5", '"SRID=7203;POINT (1.5 2)"'],
    ["localtime({hour: $a})", "7", '"07:00:00"'],
    ["$a", "18446744073709551617", "Neo.ClientError.Request.Invalid"],
    ["$a", "1e999", "Neo.ClientError.Request.Invalid"],
  ])("returns %s for the parameter %s as %s", async (expression, literal, expected) => {
    expect(await evaluate(expression, literal)).toBe(expected);
  });

  it.each([
    ["Float", '"1,5"'],
    ["Float", '""'],
    ["Float", '"0x10"'],
    ["Float", "null"],
    ["String", "null"],
    ["String", "1"],
    ["Boolean", '"true"'],
    ["Null", "0"],
    ["Integer", "1.5"],
    ["Integer", '"9223372036854775808"'],
    ["Base64", '"a b"'],
    ["Map", '"text"'],
    ["List", "[1]"],
    ["Date", '"2026-13-01"'],
    ["Point", '"SRID=7203;POINT (a b)"'],
    ["constructor", '""'],
  ])("rejects the typed %s %s", async (type, value) => {
    const typed = `{"$type":"${type}","_value":${value}}`;
    const code = await evaluate("$a", typed, { "content-type": TYPED });
    expect(code).toBe("Neo.ClientError.Request.Invalid");
  });

  it("accepts the versioned media type, and a point as a map", async () => {
    const type = `${TYPED}.v1.0`;
    const point = '{"$type":"Point","_value":{"coordinates":[2.5,4],"crs":{"srid":7203}}}';
    const body = `{"statement":"RETURN $p.x","parameters":{"p":${point}}}`;
    const { headers, json } = await post(body, { "content-type": type, accept: type });
    expect(headers.get("content-type")).toBe(type);
    expect(json.data.values).toEqual([[{ $type: "Float", _value: "2.5" }]]);
  });

  it("returns all counters, and the plan of EXPLAIN and PROFILE", async () => {
    const { counters } = (await run("CREATE (:A {k: 1})", { includeCounters: true })).json;
    expect(Object.keys(counters)).toHaveLength(14);
    expect(counters).toMatchObject({ containsUpdates: true, nodesCreated: 1, indexesAdded: 0 });
    const index = await run("CREATE INDEX FOR (a:A) ON (a.k)", { includeCounters: true });
    expect(index.json.counters).toMatchObject({ containsUpdates: true, indexesAdded: 1 });
    const explained = await run("EXPLAIN MATCH (a:A) RETURN a", { includeCounters: true });
    expect(explained.json).toMatchObject({
      counters: { containsUpdates: false },
      queryPlan: { operatorType: "ProduceResults", identifiers: ["a"], children: [{}] },
    });
    expect((await run("PROFILE MATCH (a:A) RETURN a")).json).toMatchObject({
      profiledQueryPlan: { records: 1, arguments: { Rows: 1 }, children: [{ dbHits: 1 }] },
    });
  });

  it("has an errors list for every kind of failure", async () => {
    await run("CREATE CONSTRAINT FOR (u:U) REQUIRE u.k IS UNIQUE");
    const endless = "UNWIND range(1, 100000) AS a UNWIND range(1, 100000) AS b RETURN count(*)";
    const failures = [
      [401, "Security.Unauthorized", await post("{}", { authorization: "Bearer wrong" })],
      [401, "Request.InvalidFormat", await post("{}", { authorization: "Basic ???" })],
      [415, "Request.Invalid", await post("{}", { "content-type": "text/plain" })],
      [400, "Request.Invalid", await post("{")],
      [400, "Request.Invalid", await run("RETURN 1", { includeCounters: "yes" })],
      [400, "Transaction.InvalidBookmark", await run("RETURN 1", { bookmarks: ["x"] })],
      [400, "Statement.SyntaxError", await run("RETURN")],
      [409, "Schema.ConstraintValidationFailed", await run("CREATE (:U {k: 1}), (:U {k: 1})")],
      [
        400,
        "Transaction.TransactionTimedOutClientConfiguration",
        await run(endless, { maxExecutionTime: 0.05 }),
      ],
    ] as const;
    for (const [status, code, response] of failures) {
      const errors = [{ code: `Neo.ClientError.${code}`, message: expect.any(String) }];
      expect([response.status, response.json.errors]).toEqual([status, errors]);
    }
  });

  it("serves the database system", async () => {
    const { json } = await post(
      '{"statement":"SHOW CURRENT USER YIELD user, roles"}',
      {},
      "system",
    );
    expect(json.data.values).toEqual([["writer", ["write"]]]);
  });
});

it.each([
  { $date: "31.01.2026" },
  { $date: 5 },
  { $duration: "1h" },
  { $ref: "#/a" },
  { $int: "1.5" },
  { $int: "" },
  { $int: "9223372036854775808" },
  { $float: "one" },
  { $bytes: "not Base64!" },
  { $point: [4326, 1] },
  [{ nested: { $point: [1, 2, 3] } }],
])("the invalid typed parameter %j is refused by name, before the statement runs", async (when) => {
  const body = { statement: "RETURN 1", parameters: { valid: { $float: 1 }, when } };
  const response = await httpRequest("/query?types=exact", body);
  expect(await response.json()).toMatchObject({
    status: 400,
    field: "parameters.when",
    outcome: "not_applied",
  });
});

it("a read level in the body is refused instead of ignored", async () => {
  const response = await httpRequest("/query", { statement: "RETURN 1", consistency: "QUORUM" });
  expect(await response.json()).toMatchObject({ status: 400, field: "consistency" });
});
