import { writeFileSync } from "node:fs";
import path from "node:path";
import neo4j, { type AuthToken, type Session } from "neo4j-driver";
import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { type ServingNode, send, startServingNode, testDirectory } from "../harness/access.ts";

function openSession(node: ServingNode, auth?: AuthToken): Session {
  const driver = neo4j.driver(node.bolt, auth, { disableLosslessIntegers: true });
  onTestFinished(() => driver.close());
  return driver.session();
}

it("a write by the role read is refused because of the role", async () => {
  const token = "reading-0123456789";
  const file = path.join(testDirectory(), "tokens");
  writeFileSync(file, `read ben ${token}\n`, { mode: 0o600 });
  const node = await startServingNode({ NORNICDB_AUTH_TOKENS_FILE: file });
  const cause = "The role read does not permit writes";
  const statement = "CREATE (:A)";
  await expect(openSession(node, neo4j.auth.bearer(token)).run(statement)).rejects.toThrow(cause);
  for (const route of ["/query", "/db/neo4j/query/v2"]) {
    const headers = { authorization: `Bearer ${token}` };
    const { text } = await send("POST", node.url + route, JSON.stringify({ statement }), headers);
    expect(text).toContain(cause);
  }
});

it("statement_timeout in a row lock wait is reported as a timeout", async () => {
  const node = await startServingNode();
  const connect = async (): Promise<pg.Client> => {
    const { hostname: host, port } = new URL(
      node.sql.includes("://") ? node.sql : `x://${node.sql}`,
    );
    const client = new pg.Client({ host, port: Number(port), user: "ada" });
    client.on("error", () => {});
    await client.connect();
    return client;
  };
  const [holder, waiter] = [await connect(), await connect()];
  await holder.query("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)");
  await holder.query("BEGIN; UPDATE t SET n = 1");
  await waiter.query("SET statement_timeout = 200");
  for (const text of ["UPDATE t SET n = 2", "SELECT * FROM t FOR UPDATE"])
    await expect(waiter.query(text)).rejects.toThrow("due to statement timeout");
});

it("Bolt reports the time until the first record and until the last", async () => {
  const session = openSession(await startServingNode());
  await session.run("RETURN 1");
  const startMs = performance.now();
  const slow = await session.run(
    "UNWIND range(1, 3000) AS a UNWIND range(1, 3000) AS b RETURN sum(b)",
  );
  const elapsedMs = performance.now() - startMs;
  expect(slow.summary.resultAvailableAfter).toBeGreaterThan(elapsedMs / 4);
  expect(slow.summary.resultAvailableAfter).toBeLessThanOrEqual(elapsedMs + 1);
  const long = await session.run("UNWIND range(1, 20000) AS a RETURN a");
  expect(long.summary.resultConsumedAfter).toBeGreaterThan(0);
});

it("range() accepts the numbers of the JavaScript driver", async () => {
  const session = openSession(await startServingNode());
  const { records } = await session.run("RETURN range(1, $n) AS list", { n: 3 });
  expect(records[0]?.get("list")).toEqual([1, 2, 3]);
});
