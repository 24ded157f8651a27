import { once } from "node:events";
import { expect, it, onTestFinished } from "vitest";
import { WebSocket } from "ws";
import { readChanges } from "../../harness/http-request.ts";
import { untilSucceeds } from "../../harness/until.ts";
import { basic } from "../../harness/users.ts";
import { AS_ROOT, type CurrentRoute, clientsOf, unique } from "./route.ts";

const keyed = () => ({ "idempotency-key": unique("key") });

export function httpFeatures(route: CurrentRoute): void {
  graphFeatures(route);
  statusFeatures(route);
  queryFeatures(route);
  userFeatures(route);
}

function graphFeatures(route: CurrentRoute): void {
  it("HTTP: every graph write takes effect once per request id", async () => {
    const [a, b, edge] = ["a", "b", "edge"].map(unique);
    const increment = { property: "n", by: 2 };
    const writes = [
      ["PUT", `/nodes/${a}`, { labels: [a], properties: { n: 1 } }],
      ["POST", "/commands", { commands: [{ op: "put_node", id: b, if: { exists: false } }] }],
      ["PATCH", `/nodes/${a}`, { properties: { m: 1 } }],
      ["POST", `/nodes/${a}/increment`, increment],
      ["PUT", `/edges/${edge}`, { from: a, to: b, type: "R" }],
      ["PATCH", `/edges/${edge}`, { properties: { m: 1 } }],
      ["POST", `/edges/${edge}/increment`, increment],
      ["DELETE", `/edges/${edge}`, undefined],
      ["DELETE", `/nodes/${b}`, undefined],
    ] as const;
    const { http } = clientsOf(route());
    for (const [method, path, body] of writes) {
      const key = keyed();
      const first = await http(method, path, body, key);
      const retry = await clientsOf(route().other).http(method, path, body, key);
      expect(first.status, first.text).toBeLessThan(300);
      expect(retry.body.receipt).toMatchObject({ replayed: true });
    }
    const { body } = await http("GET", `/nodes/${a}?consistency=LEADER`);
    expect(body.properties).toEqual({ n: 3, m: 1 });
    const stale = await http("PATCH", `/nodes/${a}`, { properties: {} }, { "if-match": '"1"' });
    expect(stale.status).toBe(412);
  });

  it("HTTP: a batch of creations without results is atomic", async () => {
    const { http } = clientsOf(route());
    const label = unique("Load");
    const load = (from: number, results = "none") => {
      const commands = Array.from({ length: 300 }, (_, n) => ({
        op: "put_node",
        id: `${label}-${from - n}`,
        labels: [label],
        if: { exists: false },
      }));
      return http("POST", "/commands", { commands }, { "nornic-results": results });
    };
    expect((await load(0)).body.results).toEqual([]);
    expect((await load(299)).text).toContain("VERSION_MISMATCH");
    expect((await load(300, "some")).text).toContain("must be all or none");
    const { body } = await http("GET", `/nodes?label=${label}&limit=1000&consistency=LEADER`);
    expect(body.items).toHaveLength(300);
  });

  it("HTTP: reads, the export and the change stream see a write after its bookmark", async () => {
    const { http } = clientsOf(route());
    const id = unique("node");
    const { headers, body } = await http("PUT", `/nodes/${id}`, { labels: [id] });
    const after = `after=${headers.get("nornic-bookmark")}`;
    for (const path of [`/nodes/${id}?`, `/nodes?label=${id}&`, "/export?"])
      expect((await http("GET", path + after)).text).toContain(id);
    for (const path of [`/nodes/${id}/edges`, "/counts", "/indexes"])
      expect((await http("GET", `${path}?${after}`)).status).toBe(200);
    const changes = `${route().url}/changes?after=${body.receipt.index - 1}`;
    let first = "";
    await readChanges(changes, AS_ROOT, (change) => {
      first = JSON.stringify(change);
      return true;
    });
    expect(first).toContain(id);
  });
}

function statusFeatures(route: CurrentRoute): void {
  it("HTTP: the WebSocket of events begins with the node's state", async () => {
    const socket = new WebSocket(`${route().url}/events`, { headers: AS_ROOT });
    onTestFinished(() => socket.terminate());
    expect(String(await once(socket, "message"))).toMatch(/"n\d"/);
  });

  it.for([
    "/",
    "/openapi.json",
    "/console/app.js",
    "/metrics",
    "/whoami",
    "/cluster/status",
    "/cluster/nodes",
    "/admin/accounts",
    "/admin/history",
    "/admin/slow-queries",
    "/admin/upgrade",
    "/admin/verify",
    "/admin/wal/position",
  ])("HTTP: GET %s", async (path) => {
    expect((await clientsOf(route()).http("GET", path)).status).toBe(200);
  });
}

function queryFeatures(route: CurrentRoute): void {
  it("HTTP: schema commands, streamed results and the Query API", async () => {
    const { http, rows, query } = clientsOf(route());
    const label = unique("L");
    await rows(`CREATE (:${label} {k: 1, text: 'red fox', v: [1.0, 0.0]})`);
    await rows(`CREATE CONSTRAINT FOR (n:${label}) REQUIRE n.k IS UNIQUE`);
    await rows(`CREATE FULLTEXT INDEX ${label} FOR (n:${label}) ON EACH [n.text]`);
    expect((await query(`CREATE (:${label} {k: 1})`)).status).toBe(409);
    const search = `CALL db.index.fulltext.queryNodes('${label}', 'fox') YIELD node RETURN node.k`;
    expect(await untilSucceeds("the index is filled", () => rows(search))).toEqual([[1]]);
    await rows(`CREATE VECTOR INDEX ${label}_v FOR (n:${label}) ON (n.v)`);
    const nearest = `CALL db.index.vector.queryNodes('${label}_v', 1, [1.0, 0.5]) YIELD node RETURN node.k`;
    expect(await untilSucceeds("the index is filled", () => rows(nearest))).toEqual([[1]]);
    const streamed = await query("UNWIND [1, 2] AS n RETURN n", { accept: "application/x-ndjson" });
    expect(streamed.text.split("\n").slice(1, 3)).toEqual(["[1]", "[2]"]);
    const statement = `CREATE (n:${label} {k: 2}) RETURN n.k`;
    const { body } = await http("POST", "/db/neo4j/query/v2", { statement });
    expect(body.data.values).toEqual([[2]]);
  });

  it("QU-31 HTTP: a batched statement commits, and its retry repeats no batch", async () => {
    const { query, rows } = clientsOf(route());
    const other = clientsOf(route().other);
    const label = unique("T");
    const batches = (value: string) =>
      `UNWIND range(1, 100) AS i CALL (i) { CREATE (:${label} {i: ${value}}) } IN TRANSACTIONS OF 10 ROWS`;
    const count = () => rows(`MATCH (n:${label}) RETURN count(n)`);
    await rows(batches("i"));
    expect(await count()).toEqual([[100]]);

    const finished = keyed();
    const first = await query(batches("i"), finished);
    expect((await other.query(batches("i"), finished)).body).toEqual(first.body);
    expect(await count()).toEqual([[200]]);

    const interrupted = keyed();
    expect((await query(batches("1 / (i - 35)"), interrupted)).body.outcome).toBe("partial");
    const retry = await other.query(batches("1 / (i - 35)"), interrupted);
    expect(retry.body).toMatchObject({ code: "CONFLICT", outcome: "partial" });
    expect(await count()).toEqual([[230]]);
  });

  it("HTTP: LOAD CSV in batches", async () => {
    const { rows } = clientsOf(route());
    const label = unique("City");
    await rows(`LOAD CSV WITH HEADERS FROM 'file:///cities.csv' AS row
      CALL (row) { CREATE (:${label} {name: row.name}) } IN TRANSACTIONS OF 2 ROWS`);
    const names = await rows(`MATCH (c:${label}) RETURN c.name ORDER BY c.name`);
    expect(names.flat()).toEqual(["Bern", "Lima", "Oslo"]);
  });
}

function userFeatures(route: CurrentRoute): void {
  it("QU-33 HTTP: every user change takes effect once per request id", async () => {
    const { http, rows } = clientsOf(route());
    const [ann, bob] = [unique("ann"), unique("bob")];
    const cypher = (statement: string) => ["POST", "/query", { statement }] as const;
    const changes = [
      ["POST", "/admin/users", { name: ann, password: "first-password", roles: ["read"] }],
      ["PATCH", `/admin/users/${ann}`, { grant: ["write"] }],
      cypher(`DROP USER ${bob} IF EXISTS`),
      cypher(`CREATE USER ${bob} SET PASSWORD 'first-password' CHANGE NOT REQUIRED`),
      cypher(`GRANT ROLE read TO ${bob}`),
      ["DELETE", `/admin/users/${ann}`, undefined],
    ] as const;
    const sent = [];
    for (const [method, path, body] of changes) {
      const key = keyed();
      const { status, text } = await http(method, path, body, key);
      expect(status, text).toBeLessThan(300);
      sent.push({ method, path, body, key, status });
    }
    for (const { method, path, body, key, status } of sent)
      expect((await clientsOf(route().other).http(method, path, body, key)).status).toBe(status);
    const names = `SHOW USERS YIELD user WHERE user IN ['${ann}', '${bob}']`;
    expect(await rows(names)).toEqual([[bob]]);

    const key = keyed();
    const change = (signIn: string, password = "second-password") => {
      const body = { old_password: "first-password", password };
      return http("POST", "/account/password", body, { ...basic(bob, signIn), ...key });
    };
    expect((await change("first-password")).status).toBe(200);
    expect((await change("second-password")).status).toBe(200);
    expect((await change("second-password", "third-password")).body.code).toBe("KEY_REUSED");
  });
}
