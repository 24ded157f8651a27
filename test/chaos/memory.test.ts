/**
 * Overloads a node that has a memory budget of 512 MiB. If a memory cgroup can be created, the node
 * derives the budget from it and the kernel enforces it; otherwise the budget is a setting.
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type pg from "pg";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { CASES, LARGE_NODES, putLargeNode } from "../bench/sizes.ts";
import { type HttpResponse, httpRequest } from "../harness/http-request.ts";
import { type Nornicd, startNornicd } from "../harness/nornicd.ts";
import { connectSql, QUERY_LISTENERS, queryPortsOf } from "../harness/query-clients.ts";
import { createMemoryCgroup, type MemoryCgroup } from "./support/memory-cgroup.ts";

const MIB = 1024 * 1024;
const BUDGET_BYTES = 512 * MIB;
const ATTEMPTS_MAX = 60;

const dataDir = mkdtempSync(`${tmpdir()}/chaos-memory-`);
let cgroup: MemoryCgroup | undefined;
let node: Nornicd;
let sql: pg.Client;
let sampler: NodeJS.Timeout;
let peakBytes = 0;
let smallWrites: Promise<void>;
let isStopping = false;
const transactions: pg.Client[] = [];
const acknowledged: string[] = [];
const smallFailures: unknown[] = [];

function start(): Promise<Nornicd> {
  const environment = {
    ...QUERY_LISTENERS,
    NORNICDB_QUERY_TEMP_FILE_BYTES: String(256 * MIB),
    ...(cgroup === undefined ? { NORNICDB_MEMORY_BYTES: String(BUDGET_BYTES) } : {}),
  };
  return startNornicd({ dataDir, environment, wrapper: cgroup?.wrapper ?? [] });
}

function sample(): void {
  if (node.process.signalCode !== null || node.process.exitCode !== null) return;
  const status = readFileSync(`/proc/${node.process.pid}/status`, "latin1");
  peakBytes = Math.max(peakBytes, 1_024 * Number(/RssAnon:\s+(\d+)/.exec(status)?.[1] ?? 0));
}

/** Small requests must succeed at their first attempt. They also keep the transactions from idling. */
async function sendSmallRequests(): Promise<void> {
  for (let at = 0; !isStopping; at += 1) {
    try {
      const { status, text } = await httpRequest(`${node.url}/nodes/small${at}`, "PUT", {});
      if (status !== 201) throw new Error(text);
      acknowledged.push(`small${at}`);
    } catch (error) {
      smallFailures.push(error);
    }
    await sleep(200);
  }
}

async function keepTransactionsOpen(): Promise<void> {
  while (!isStopping) {
    const reads = transactions.map((client) => client.query("SELECT id FROM t WHERE id = 1"));
    await Promise.all(reads).catch((error: unknown) => smallFailures.push(error));
    await sleep(10_000, undefined, { ref: false });
  }
}

async function withRetries<T extends { readonly status: number }>(
  send: () => Promise<T>,
): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    const response = await send();
    if (response.status !== 429 || attempt === ATTEMPTS_MAX) return response;
    await sleep(1_000);
  }
}

const write = (method: string, route: string, body: string): Promise<HttpResponse> =>
  withRetries(() => httpRequest(`${node.url}${route}?timeout=60s`, method, body));

beforeAll(async () => {
  cgroup = createMemoryCgroup(BUDGET_BYTES);
  process.stdout.write(`The kernel ${cgroup ? "enforces" : "does not enforce"} the limit\n`);
  node = await start();
  sql = await connectSql(queryPortsOf(node));
  sampler = setInterval(sample, 5);
  smallWrites = sendSmallRequests();
  void keepTransactionsOpen();
});

afterEach(({ task }) => {
  process.stdout.write(`${Math.round(peakBytes / MIB)} MiB: ${task.name}\n`);
  const peak = peakBytes;
  peakBytes = 0;
  expect(peak).toBeLessThan(BUDGET_BYTES);
  expect(smallFailures.splice(0)).toEqual([]);
});

afterAll(async () => {
  isStopping = true;
  clearInterval(sampler);
  await node.kill("SIGKILL");
  await cgroup?.remove();
  rmSync(dataDir, { recursive: true });
});

it("keeps at least 100 transactions open, and refuses the others", async () => {
  await sql.query("CREATE TABLE t (id int PRIMARY KEY, v text)");
  await sql.query("INSERT INTO t SELECT i, repeat('x', 2000) || i FROM generate_series(1, 2500) i");
  for (let at = 0; at < 450; at += 1) {
    const client = await connectSql(queryPortsOf(node));
    try {
      await client.query("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT max(v) FROM t");
      transactions.push(client);
    } catch (error) {
      expect(error).toMatchObject({ code: "53000" });
      await client.end();
    }
  }
  expect(transactions.length).toBeGreaterThanOrEqual(100);
});

it("completes 8 concurrent writes of 15 MiB", async () => {
  const body = JSON.stringify({ properties: { t: "x".repeat(15 * MIB) } });
  const ids = Array.from({ length: 8 }, (_, at) => `big${at}`);
  const responses = await Promise.all(ids.map((id) => write("PUT", `/nodes/${id}`, body)));
  expect(responses.map(({ status }) => status)).toEqual(ids.map(() => 201));
  acknowledged.push(...ids);
});

it("completes 2 concurrent batches of 100,000 nodes", async () => {
  const batch = (name: string): Promise<HttpResponse> => {
    const commands = Array.from({ length: 100_000 }, (_, n) => ({
      op: "put_node",
      id: `${name}${n}`,
      labels: ["Batch"],
      properties: { n },
    }));
    return write("POST", "/commands", JSON.stringify({ commands }));
  };
  const responses = await Promise.all([batch("a"), batch("b")]);
  expect(responses.map(({ status }) => status)).toEqual([200, 200]);
  acknowledged.push("a0", "a99999", "b0", "b99999");
});

it("ends a sort of 400 million rows, and a string that doubles", async () => {
  await sql.query("CREATE TABLE u (id int PRIMARY KEY, v text)");
  await sql.query("INSERT INTO u SELECT i, repeat('x', 200) || i FROM generate_series(1, 20000) i");
  const sort = "SELECT * FROM u a, u b ORDER BY a.v, b.v";
  await expect(sql.query(sort)).rejects.toMatchObject({ code: "53400" });
  const doubling =
    "WITH RECURSIVE r(s) AS (SELECT 'x'::text UNION ALL SELECT s || s FROM r) SELECT count(*) FROM r";
  await expect(sql.query(doubling)).rejects.toMatchObject({ code: "53200" });
});

it("stores the large nodes of the benchmark", async () => {
  for (let at = 0; at < LARGE_NODES; at += 1) {
    expect(await withRetries(() => putLargeNode(node, at))).toMatchObject({ status: 201 });
    acknowledged.push(`large${at}`);
  }
});

it.each(CASES)("answers or rejects: %s", async (name, send) => {
  const { status, code } = await withRetries(() => send(node));
  const isRejected = /^(largest effect|response of large nodes)/.test(name);
  if (isRejected) expect([status, code]).toEqual([413, "TOO_LARGE"]);
  else expect([Math.floor(status / 100), code]).toEqual([2, ""]);
});

it("has kept the transactions open, and every acknowledged write after a kill", async () => {
  isStopping = true;
  await smallWrites;
  for (const client of transactions) {
    const { rows } = await client.query("SELECT count(*)::int AS n FROM t");
    expect([rows, (await client.query("COMMIT")).command]).toEqual([[{ n: 2500 }], "COMMIT"]);
  }
  clearInterval(sampler);
  await node.kill("SIGKILL");
  node = await start();
  sampler = setInterval(sample, 5);
  for (const id of acknowledged) {
    const { status } = await withRetries(() =>
      fetch(`${node.url}/nodes/${id}`, { method: "HEAD" }),
    );
    expect([id, status]).toEqual([id, 200]);
  }
});
