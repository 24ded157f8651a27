import { writeFileSync } from "node:fs";
import path from "node:path";
import neo4j from "neo4j-driver";
import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import {
  logged,
  type ServingNode,
  send,
  startServingNode,
  testDirectory,
} from "../../harness/access.ts";
import { rowsOf } from "../../harness/cypher-server.ts";
import { until } from "../../harness/until.ts";
import { runNornicctl } from "../../support/nornicctl.ts";

const tokenOf = (user: string) => `token-of-the-user-${user}`;
const bearer = (user: string) => ({ authorization: `Bearer ${tokenOf(user)}` });

async function connect(node: ServingNode, user = "any") {
  const { hostname: host, port } = new URL(node.sql);
  const client = new pg.Client({ host, port: Number(port), user, password: tokenOf(user) });
  client.on("error", () => {});
  await client.connect();
  onTestFinished(() => client.end());
  return client;
}

function driverOf(node: ServingNode) {
  const driver = neo4j.driver(node.bolt, undefined, { disableLosslessIntegers: true });
  onTestFinished(() => driver.close());
  return driver;
}

// biome-ignore lint/suspicious/noExplicitAny: inspected field by field
async function listed(node: ServingNode, user = "any"): Promise<any[]> {
  const { text } = await send("GET", `${node.url}/admin/transactions`, undefined, bearer(user));
  return JSON.parse(text).transactions;
}

const waiter = (node: ServingNode, user?: string) =>
  until("a transaction waits", async () => (await listed(node, user)).find((one) => one.waiting));

it("users see and stop their own transactions, and administrators everyone's", async () => {
  const tokens = path.join(testDirectory(), "tokens");
  const users = ["admin root", "write ann", "write bob"];
  const lines = users.map((one) => `${one} ${tokenOf(one.split(" ")[1] as string)}\n`);
  writeFileSync(tokens, lines.join(""), { mode: 0o600 });
  const node = await startServingNode({ NORNICDB_AUTH_TOKENS_FILE: tokens });
  const ctl = (user: string, ...args: string[]) =>
    runNornicctl(["transactions", ...args, "--endpoint", node.url, "--token", tokenOf(user)]);
  const [ann, bob] = [await connect(node, "ann"), await connect(node, "bob")];
  await ann.query("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0)");
  await ann.query("BEGIN; UPDATE t SET v = 1");
  const canceled = bob.query("UPDATE t SET v = v + $1", [271_828]).catch((error) => error.code);

  const waiting = await waiter(node, "bob");
  const [holder] = await listed(node, "ann");
  expect(await listed(node, "bob")).toEqual([waiting]);
  expect(holder).toMatchObject({ user: "ann", protocol: "sql", state: "idle in transaction" });
  expect(waiting).toMatchObject({ blocked_by: [holder.id], statement: "UPDATE t SET v = v + $1" });
  expect((await ctl("root", "list")).out).toMatch(
    new RegExp(`${waiting.id} +sql +bob +waiting +\\S+ +${holder.id} +UPDATE t`),
  );

  expect((await ctl("bob", "terminate", holder.id)).err).toContain("has no transaction");
  expect((await ctl("bob", "cancel", waiting.id)).code).toBe(0);
  expect(await canceled).toBe("57014");
  const update = bob.query("UPDATE t SET v = v + 10 RETURNING v");
  await waiter(node, "bob");
  expect((await ctl("root", "terminate", holder.id)).code).toBe(0);
  expect((await update).rows).toEqual([{ v: 10 }]);
  await expect(ann.query("COMMIT")).rejects.toThrow();
});

it("TX-10 an id names one transaction of a SQL connection, whose session locks outlast it", async () => {
  const node = await startServingNode();
  const [holder, other] = [await connect(node), await connect(node)];
  const terminate = async (id: string) =>
    (await send("POST", `${node.url}/admin/transactions/${id}/terminate`, "{}")).status;
  await holder.query("SELECT pg_advisory_lock(1)");
  const locked = other.query("SELECT pg_advisory_lock(1)");
  await waiter(node);
  const ids: string[] = [];
  for (const next of ["SELECT 1", "BEGIN", "COMMIT AND CHAIN", "ROLLBACK; BEGIN", "COMMIT"]) {
    const [{ id }, waiting] = await listed(node);
    expect(waiting.blocked_by).toEqual([id]);
    ids.push(id);
    await holder.query(next);
    expect(await terminate(id), next).toBe(404);
  }
  expect(new Set(ids).size).toBe(5);
  const [{ session_id }] = await listed(node);
  await holder.query("BEGIN");
  expect(await terminate(session_id)).toBe(200);
  await locked;
});

it("TX-10 an id from before a node's start names no transaction", async () => {
  const [before, after] = await Promise.all([startServingNode(), startServingNode()]);
  for (const node of [before, after]) await (await connect(node)).query("BEGIN");
  const [{ id }] = await listed(before);
  expect((await send("POST", `${after.url}/admin/transactions/${id}/terminate`, "{}")).status).toBe(
    404,
  );
  expect(await listed(after)).toMatchObject([{ state: "idle in transaction" }]);
});

it("a batched statement is as old as its first batch", async () => {
  const node = await startServingNode();
  const driver = driverOf(node);
  const statement =
    "UNWIND [20, 600000] AS ms CALL (ms) { CALL apoc.util.sleep(ms) CREATE () } IN TRANSACTIONS OF 1 ROW";
  const running = send("POST", `${node.url}/query`, JSON.stringify({ statement }));
  await until(
    "a batch is committed",
    async () => (await rowsOf(driver, "MATCH (n) RETURN 1")).length > 0,
  );
  const one = (await listed(node)).find(({ protocol }) => protocol === "http");
  expect(Date.parse(one.transaction_started_at)).toBeLessThanOrEqual(
    Date.parse(one.statement_started_at),
  );
  await send("POST", `${node.url}/admin/transactions/${one.id}/terminate`, "{}");
  expect(JSON.parse((await running).text).outcome).toBe("partial");
});

it("an HTTP write waits for a transaction's lock, and fails without effect at its timeout", async () => {
  const node = await startServingNode();
  const driver = driverOf(node);
  const url = `${node.url}/nodes/a`;
  await send("PUT", url, '{"properties":{"x":0,"y":0}}');
  const transaction = await driver.session().beginTransaction();
  await transaction.run("MATCH (n) SET n.x = 0, n.y = 2");

  const refused = await send("PATCH", `${url}?timeout=100ms`, '{"properties":{"z":1}}');
  expect(refused.status).toBe(423);
  expect(JSON.parse(refused.text)).toMatchObject({ code: "KEY_BLOCKED", outcome: "not_applied" });
  const patch = send("PATCH", url, '{"properties":{"x":1,"y":1}}');
  expect(await waiter(node)).toMatchObject({ protocol: "http" });
  await transaction.commit();
  expect((await patch).status).toBe(200);
  expect(await rowsOf(driver, "MATCH (n) RETURN properties(n)")).toEqual([[{ x: 1, y: 1 }]]);
});

it("a versioned HTTP write of typed values waits for a lock, and its user sees it", async () => {
  const tokens = path.join(testDirectory(), "tokens");
  writeFileSync(tokens, `write ann ${tokenOf("ann")}\n`, { mode: 0o600 });
  const node = await startServingNode({ NORNICDB_AUTH_TOKENS_FILE: tokens });
  const driver = neo4j.driver(node.bolt, neo4j.auth.basic("ann", tokenOf("ann")));
  onTestFinished(() => driver.close());
  const [row] = await rowsOf(driver, "CREATE (n {day: date('2020-01-02')}) RETURN elementId(n)");
  const url = `${node.url}/nodes/${row?.[0]}`;
  const { version } = JSON.parse((await send("GET", url, undefined, bearer("ann"))).text);
  const transaction = await driver.session().beginTransaction();
  await transaction.run("MATCH (n) SET n._lock = true");

  const body = JSON.stringify({ properties: { day: "2020-01-02", x: 1 }, version });
  const put = send("PUT", url, body, bearer("ann"));
  expect(await waiter(node, "ann")).toMatchObject({ protocol: "http", user: "ann" });
  await transaction.rollback();
  expect((await put).status).toBe(200);
});

it("the server-wide timeout ends statements of both languages, which are logged and counted", async () => {
  const settings = { NORNICDB_QUERY_TIMEOUT: "300ms", NORNICDB_QUERY_SLOW_THRESHOLD: "200ms" };
  const node = await startServingNode(settings);
  const sql = await connect(node);
  await sql.query("SET statement_timeout = '1h'").catch(() => {});
  const series = "SELECT count(*) FROM generate_series(1, 10000000000) g WHERE g::text = $1";
  const unwind = "UNWIND range(1, 1000000) AS a UNWIND range(1, 1000000) AS b RETURN count($p)";
  await expect(sql.query(series, ["confidential"])).rejects.toMatchObject({ code: "57014" });
  await expect(rowsOf(driverOf(node), unwind, { p: "confidential" })).rejects.toMatchObject({
    code: expect.stringContaining("TransactionTimedOut"),
  });

  await logged(node, /slow_query.*UNWIND range|UNWIND range.*slow_query/);
  expect(node.log()).toContain("generate_series(1, 10000000000)");
  expect(node.log()).not.toContain("confidential");
  const { text } = await send("GET", `${node.url}/metrics`);
  expect(text).toMatch(/^nornicdb_queries_total\{protocol="bolt",outcome="error"\} 1$/m);
  expect(text).toMatch(/^nornicdb_query_duration_seconds_count\{protocol="sql"\} [1-9]/m);
});

it("the idle timeout setting rolls back a Cypher transaction", async () => {
  const node = await startServingNode({ NORNICDB_QUERY_IDLE_TIMEOUT: "1s" });
  const transaction = await driverOf(node).session().beginTransaction();
  await transaction.run("CREATE ()");
  await until("the transaction has ended", async () => (await listed(node)).length === 0);
  await expect(transaction.commit()).rejects.toThrow("for 1 s");
});
