import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { openQueryFixture, type QueryFixture } from "../../../../test/support/query-fixture.js";
import { silentLogger } from "../../../runtime/index.js";
import { systemClock, systemRandom, systemTimers } from "../../../runtime/node/index.js";
import { parseTokens } from "../../../service/index.js";
import { createTestService } from "../../../service/testing.js";
import { createHttpServer, type HttpServer } from "../server.js";

let fixture: QueryFixture;
let server: HttpServer;
let base: string;

beforeEach(async () => {
  fixture = await openQueryFixture();
  const { service } = createTestService({
    clock: systemClock,
    timers: systemTimers,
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
    const affinity = { "neo4j-cluster-affinity": Buffer.from("n2").toString("base64") };
    const elsewhere = await httpRequest(`${url}/other`, {}, affinity);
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
