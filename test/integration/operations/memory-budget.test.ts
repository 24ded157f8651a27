import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { gzipSync } from "node:zlib";
import type { Driver } from "neo4j-driver";
import type pg from "pg";
import postgres from "postgres";
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from "vitest";
import { httpRequest } from "../../harness/http-request.ts";
import { type Nornicd, startNornicd } from "../../harness/nornicd.ts";
import {
  connectBolt,
  connectSql,
  QUERY_LISTENERS,
  queryPortsOf,
  runCypher,
} from "../../harness/query-clients.ts";
import { until } from "../../harness/until.ts";

const MIB = 1024 * 1024;
/** Small, so that modest requests reach its limits, and large enough not to be under pressure. */
const BUDGET_BYTES = 320 * MIB;
const SETTING = "NORNICDB_MEMORY_BYTES";
const JSON_TYPE = { "content-type": "application/json" };

const dataDir = mkdtempSync(`${tmpdir()}/memory-budget-`);
let node: Nornicd;
let driver: Driver;
let sql: pg.Client;

beforeAll(async () => {
  const environment = {
    ...QUERY_LISTENERS,
    [SETTING]: String(BUDGET_BYTES),
    NORNICDB_QUERY_TEMP_FILE_BYTES: String(4 * MIB),
  };
  node = await startNornicd({ dataDir, environment });
  driver = connectBolt(queryPortsOf(node));
  sql = await connectSql(queryPortsOf(node));
  await sql.query("CREATE TABLE t (id int PRIMARY KEY, v text)");
  await sql.query("INSERT INTO t SELECT i, repeat('x', 200) || i FROM generate_series(1, 1000) i");
});

afterAll(async () => {
  await Promise.all([sql.end(), driver.close()]);
  await node.kill("SIGKILL");
  rmSync(dataDir, { recursive: true });
});

async function metric(series: string): Promise<number> {
  const { text } = await httpRequest(`${node.url}/metrics`);
  const line = text.split("\n").find((one) => one.startsWith(`nornicdb_memory_${series} `));
  return Number(line?.split(" ")[1]);
}

const reserved = (use: string): Promise<number> => metric(`reserved_bytes{use="${use}"}`);

afterEach(async () => {
  for (const use of ["input", "requests", "output", "statements"])
    await until(`${use} is released`, async () => (await reserved(use)) === 0, 100);
});

const failure = (code: string, text: string) => ({ code, message: expect.stringContaining(text) });

it("reports its budget", async () => {
  expect(await metric("budget_bytes")).toBe(BUDGET_BYTES);
  expect(await metric("used_bytes")).toBeGreaterThan(MIB);
});

it("accepts large requests in every protocol and encoding", async () => {
  const text = "x".repeat(1.25 * MIB);
  const body = JSON.stringify({ properties: { text } });
  const put = async (id: string, init: RequestInit) =>
    (
      await fetch(`${node.url}/nodes/${id}`, {
        method: "PUT",
        headers: JSON_TYPE,
        ...init,
      })
    ).status;
  const results = await Promise.all([
    put("plain", { body }),
    put("gzip", { body: gzipSync(body), headers: { ...JSON_TYPE, "content-encoding": "gzip" } }),
    put("chunked", { body: new Blob([body]).stream(), duplex: "half" }),
    runCypher(driver, "RETURN size($text)", { text }),
    sql.query("SELECT $1::text = '' AS empty", [text]).then(({ rows }) => rows),
  ]);
  expect(results).toEqual([201, 201, 201, [[text.length]], [{ empty: false }]]);
  expect((await httpRequest(`${node.url}/nodes/chunked`)).body.properties.text).toBe(text);
  const found = await httpRequest(`${node.url}/query`, "POST", {
    statement: "MATCH (n) RETURN n.text",
  });
  expect(found.body.rows).toHaveLength(3);
});

it("accepts a large COPY, and pipelined large statements", async () => {
  const client = postgres({
    host: "127.0.0.1",
    port: queryPortsOf(node).sql,
    user: "test",
    max: 1,
  });
  onTestFinished(() => client.end());
  await client`CREATE TABLE copied (v text)`;
  const text = "x".repeat(100_000);
  const lines = Array.from({ length: 12 }, () => `${text}\n`);
  await pipeline(Readable.from(lines), await client`COPY copied FROM STDIN`.writable());
  const count = () => client`SELECT count(*)::int AS n FROM copied WHERE v = ${text}`;
  await count();
  const results = await Promise.all([count(), count(), count()]);
  expect(results.map(([row]) => row?.n)).toEqual([12, 12, 12]);
});

it("rejects a request that can never fit, before it is decoded", async () => {
  const maps = await httpRequest(
    `${node.url}/nodes/maps`,
    "PUT",
    `{"properties":{"p":[${"{},".repeat(500_000)}{}]}}`,
  );
  expect(maps.body).toMatchObject({ code: "TOO_LARGE", detail: expect.stringContaining(SETTING) });
  const text = "x".repeat(9 * MIB);
  await expect(runCypher(driver, "RETURN size($text)", { text })).rejects.toThrow(SETTING);
  await expect(sql.query("SELECT $1::text", [text])).rejects.toMatchObject(
    failure("54000", SETTING),
  );
  expect(await runCypher(driver, "RETURN 1")).toEqual([[1]]);
  expect((await sql.query("SELECT 1 AS n")).rows).toEqual([{ n: 1 }]);
});

it("queues a large request behind another, and answers small ones meanwhile", async () => {
  const blocked = await connectSql(queryPortsOf(node));
  await sql.query("SELECT pg_advisory_lock(1)");
  // Its commas could be as many values, so it takes all the memory for requests.
  const first = blocked.query(`SELECT pg_advisory_lock(1) /* ${",".repeat(200_000)} */`);
  await until("the statement has its memory", async () => (await reserved("requests")) > 0);
  const properties = { text: "x".repeat(100_000) };
  const second = httpRequest(`${node.url}/nodes/queued`, "PUT", { properties });
  await until("the request waits", async () => (await metric("waiting_requests")) === 1);
  expect((await httpRequest(`${node.url}/nodes/queued`)).status).toBe(404);
  await sql.query("SELECT pg_advisory_unlock(1)");
  await first;
  expect((await second).status).toBe(201);
  await blocked.end();
});

it("ends a sort at the limit of temporary files", async () => {
  await expect(sql.query("SELECT * FROM t a, t b, t c ORDER BY a.v, b.v")).rejects.toMatchObject(
    failure("53400", "NORNICDB_QUERY_TEMP_FILE_BYTES"),
  );
  const sorted = await sql.query("SELECT id FROM t ORDER BY v DESC LIMIT 1");
  expect(sorted.rows).toEqual([{ id: 999 }]);
});

it("refuses further transactions, but not statements, until some have ended", async () => {
  const clients: pg.Client[] = [];
  const begin = (client: pg.Client) =>
    client.query("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t");
  let refusal: unknown;
  while (refusal === undefined && clients.length < 200) {
    clients.push(await connectSql(queryPortsOf(node)));
    await begin(clients.at(-1) as pg.Client).catch((error: unknown) => {
      refusal = error;
    });
  }
  expect(refusal).toMatchObject(failure("53000", SETTING));
  expect(clients.length).toBeGreaterThan(50);
  expect((await sql.query("SELECT count(*)::int AS n FROM t")).rows).toEqual([{ n: 1000 }]);
  expect(await runCypher(driver, "MATCH (n:None) RETURN count(n)")).toEqual([[0]]);
  await sql.query("BEGIN; SAVEPOINT s");
  const insert = () => sql.query("INSERT INTO t VALUES (0, 'retried')");
  await expect(insert()).rejects.toMatchObject(failure("53000", SETTING));
  await Promise.all(clients.map((client) => client.end()));
  await until(
    "the other transactions have ended",
    async () => (await runCypher(driver, "SHOW TRANSACTIONS")).length <= 2,
  );
  await sql.query("ROLLBACK TO s");
  await insert();
  await sql.query("COMMIT");
  expect((await sql.query("SELECT v FROM t WHERE id = 0")).rows).toEqual([{ v: "retried" }]);
});
