import { once } from "node:events";
import neo4j, { type Driver } from "neo4j-driver";
import pg from "pg";
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  onTestFinished,
  vi,
} from "vitest";
import { WebSocket } from "ws";
import { REQUESTS } from "../../../pkg/database/frontend/bolt/requests.ts";
import { MessageWriter } from "../../../pkg/storage/values/index.ts";
import { httpRequest } from "../../harness/http-request.ts";
import {
  type BudgetedNode,
  type Call,
  type Crowd,
  download,
  MIB,
  report,
  runCrowds,
  stall,
  stallHttp,
  startBudgeted,
  times,
} from "../../harness/overload.ts";
import {
  connectSql,
  QUERY_LISTENERS,
  type QueryPorts,
  queryPortsOf,
  runCypher,
} from "../../harness/query-clients.ts";
import { until } from "../../harness/until.ts";
import { bytesOf, HANDSHAKE, MANIFEST_CHOICE } from "../../support/bolt/bare-connection.ts";
import { repeated, scaled } from "../../support/lane-sampling.ts";
import { requests, STARTUP } from "../../support/sql/bare-connection.ts";

vi.setConfig({ testTimeout: 150_000, hookTimeout: 120_000 });

const ROWS = scaled(60, 500);
const INSERTED_ROWS = 500;
const TEXT = "x".repeat(20_000);
const WIDE = "y".repeat(scaled(1, 6) * MIB);
const ALL = { statement: "MATCH (n:Page) RETURN n.text" };
const ONE_WIDE = { statement: "MATCH (n:Wide) RETURN n.text" };
const NDJSON = "application/x-ndjson";
const TX = "/db/neo4j/query/v2/tx";
const SETTING = "NORNICDB_MEMORY_BYTES";

let node: BudgetedNode;
let url: string;
let ports: QueryPorts;
let driver: Driver;
let sql: pg.Client;

async function succeed(method: string, path: string, body?: unknown) {
  const response = await httpRequest(url + path, method, body);
  expect(response.status, `${path}: ${response.text.slice(0, 500)}`).toBeLessThan(300);
  return response;
}

async function start(): Promise<void> {
  node = await startBudgeted({ environment: QUERY_LISTENERS });
  url = node.server.url;
  ports = queryPortsOf(node.server);
  const options = { disableLosslessIntegers: true, maxConnectionPoolSize: 300 };
  driver = neo4j.driver(`bolt://127.0.0.1:${ports.bolt}`, undefined, options);
  sql = await connectSql(ports);
  await sql.query("CREATE TABLE t (id int PRIMARY KEY, v text)");
  const page = { op: "put_node", labels: ["Page"], properties: { text: TEXT } };
  const commands = Array.from({ length: ROWS }, (_, at) => ({ ...page, id: `p${at}` }));
  const properties = { text: WIDE };
  await succeed("POST", "/commands", { commands });
  await succeed("PUT", "/nodes/wide", { labels: ["Wide"], properties });
  await succeed("PUT", "/edges/wide", { from: "wide", to: "wide", type: "T", properties });
}

async function stop(): Promise<void> {
  await Promise.all([sql.end(), driver.close()]);
  await node.stop();
}

beforeAll(start);
afterAll(stop);
// One test that kills the node must not hide the results of the others.
beforeEach(async () => {
  if (node.server.process.signalCode !== null) await stop().then(start);
});
afterEach(() => node.checkPeak());

async function reserved(uses: string): Promise<number> {
  const { text } = await succeed("GET", "/metrics");
  const series = new RegExp(`^nornicdb_memory_reserved_bytes.use="(?:${uses})". (.+)`, "gm");
  return [...text.matchAll(series)].reduce((sum, [, bytes]) => sum + Number(bytes), 0);
}

const released = () =>
  until(
    "all memory is released",
    async () => (await reserved("input|requests|output|statements|results|write_sets")) === 0,
  );

let probes = 0;

/** Each text is new, so that the statement runs on a worker. */
async function probe(): Promise<void> {
  probes += 1;
  const statement = `RETURN 1 AS probe${probes}`;
  expect((await succeed("POST", "/query", { statement })).body.rows).toEqual([[1]]);
  expect(await runCypher(driver, `${statement}b`)).toEqual([[1]]);
  expect((await sql.query(`SELECT ${probes} AS n`)).rows).toEqual([{ n: probes }]);
  await succeed("GET", "/health");
  await succeed("GET", "/nodes/p0");
  const victim = await connectSql(ports);
  await victim.query("BEGIN");
  const [{ pid }] = (await victim.query("SELECT pg_backend_pid() AS pid")).rows;
  const { transactions } = (await succeed("GET", "/admin/transactions")).body;
  const { id } = transactions.find((one: { process_id: number }) => one.process_id === pid);
  const ended = once(victim, "error");
  await succeed("POST", `/admin/transactions/${id}/terminate`);
  expect(await ended).toMatchObject([{ code: "57P01" }]);
}

/** Afterwards the memory is free, and a retry succeeds. */
async function overload(...crowds: Crowd[]): Promise<void> {
  await runCrowds(crowds, probe);
  await released();
  for (const { fast } of crowds) expect(await fast()).toBe(true);
}

function refused(error: { readonly code: string; readonly message: string }): false {
  expect(`${error.code} ${error.message}`).toMatch(/^(53[02]00|Neo.TransientError).*_MEMORY_/);
  return false;
}

async function fetchWhole(call: Call, bytesMin: number): Promise<boolean> {
  const { status, bytes, tail } = await download(url, call);
  if (tail.includes(SETTING) && /OVERLOADED|LAGGING|TransientError/.test(tail)) return false;
  expect(status, tail).toBeLessThan(300);
  expect(bytes, tail).toBeGreaterThan(bytesMin);
  return true;
}

const PAGES_BYTES = ROWS * TEXT.length;
const STORE_BYTES = PAGES_BYTES + 2 * WIDE.length;
const PUTS = Array.from({ length: 2_000 }, (_, at) => ({ op: "put_node", id: `c${at}` }));

type LargeRoute = readonly [route: string, query: string, bytesMin: number, more?: Partial<Call>];

/** The routes with large responses. Those of one group run at once, and compete for memory. */
const LARGE: Readonly<Record<string, readonly LargeRoute[]>> = {
  "pages and entities": [
    ["GET /nodes", "?limit=1000&label=Page", 0.8 * PAGES_BYTES],
    ["GET /nodes", "?limit=40&label=Page&orderBy=none", 8e5],
    ["GET /nodes/{id}", "", WIDE.length],
    ["GET /edges/{id}", "", WIDE.length],
    ["GET /nodes/{id}/edges", "", WIDE.length],
  ],
  "streams of the store": [
    ["GET /changes", "?follow=false", STORE_BYTES],
    ["GET /export", "", STORE_BYTES],
    ["GET /admin/snapshot", "", STORE_BYTES],
  ],
  statements: [
    ["POST /query", "", PAGES_BYTES, { body: ALL }],
    ["POST /query", "?tag=wide", WIDE.length, { body: ONE_WIDE }],
    ["POST /db/{name}/query/v2", "", PAGES_BYTES, { body: ALL }],
  ],
  transactions: [
    ["POST /db/{name}/query/v2/tx", "", PAGES_BYTES, { body: ALL }],
    ["POST /db/{name}/query/v2/tx/{id}", "", PAGES_BYTES, { body: ALL }],
    ["POST /db/{name}/query/v2/tx/{id}/commit", "", PAGES_BYTES, { body: ALL }],
  ],
  "streamed rows and batches": [
    ["POST /query", "?tag=stream", PAGES_BYTES, { body: ALL, accept: NDJSON }],
    ["POST /commands", "", 1e5, { body: { commands: PUTS, requestId: "batch" } }],
  ],
};

async function callOf(route: string, entity: string): Promise<Call> {
  const [method = "", template = ""] = route.split(" ");
  const id = route.includes("/tx/") ? (await succeed("POST", TX, {})).body.transaction.id : entity;
  const path = template.replace("/db/{name}", "/db/neo4j").replace(/\{\w+\}/g, id);
  return { method, path, body: method.startsWith("P") ? {} : undefined };
}

function crowdOf([route, query, bytesMin, more]: LargeRoute): Crowd {
  const call = async () => ({ ...(await callOf(route + query, "wide")), ...more });
  return {
    fast: async () => fetchWhole(await call(), bytesMin),
    stalled: async () => stallHttp(url, await call()),
  };
}

describe("fast and stalled clients", () => {
  it.each(Object.entries(LARGE))("%s", (_group, routes) => overload(...routes.map(crowdOf)));

  it("every other route", async () => {
    const { paths } = (await succeed("GET", "/openapi.json")).body;
    const routes = Object.entries<object>(paths).flatMap(([path, methods]) =>
      Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
    );
    const large = Object.values(LARGE)
      .flat()
      .map(([route]) => route);
    expect(routes).toEqual(expect.arrayContaining(large));
    for (const route of [...routes, "GET /", "GET /openapi.json"]) {
      if (large.includes(route)) continue;
      const call = await callOf(route, "other");
      const fast = async (): Promise<boolean> => {
        const { status, bytes, tail } = await download(url, call);
        expect([429, 500], `${route}: ${tail}`).not.toContain(status);
        expect(bytes, `${route} belongs in the list of large routes`).toBeLessThan(MIB);
        return true;
      };
      await runCrowds([{ fast, stalled: () => stallHttp(url, call) }], probe);
    }
    report(`${routes.length} routes`);
    await released();
  });

  it("WS /events", async () => {
    const listen = async (): Promise<WebSocket> => {
      const socket = new WebSocket(`${url}/events`);
      await once(socket, "message");
      return socket;
    };
    await overload({
      fast: async () => {
        (await listen()).terminate();
        return true;
      },
      stalled: async () => {
        const socket = await listen();
        socket.pause();
        return () => socket.terminate();
      },
    });
  });

  it.each([
    [ALL.statement, PAGES_BYTES],
    [ONE_WIDE.statement, WIDE.length],
  ])("Bolt: %s", (statement, expected) =>
    overload({ fast: () => readBolt(statement, expected), stalled: () => stallBolt(statement) }),
  );

  it.each([
    ['SELECT text FROM "Page"', PAGES_BYTES],
    ['SELECT text FROM "Wide"', WIDE.length],
  ])("SQL: %s", (text, expected) =>
    overload({ fast: () => readSql(text, expected), stalled: () => stallSql(text) }),
  );
});

async function readBolt(statement: string, expected: number): Promise<boolean> {
  const session = driver.session();
  let chars = 0;
  try {
    for await (const record of session.run(statement)) chars += record.get(0).length;
  } catch (error) {
    return refused(error as never);
  } finally {
    await session.close();
  }
  expect(chars).toBe(expected);
  return true;
}

function stallBolt(statement: string): () => void {
  const run = new MessageWriter({ elementIds: true, utc: true });
  run.message(REQUESTS.RUN, [statement, new Map(), new Map()]);
  const opening = [HANDSHAKE, MANIFEST_CHOICE, bytesOf("hello", "logon")];
  return stall(ports.bolt, Buffer.concat([...opening, run.take(), bytesOf("pull")]));
}

async function readSql(text: string, expected: number): Promise<boolean> {
  const client = await connectSql(ports);
  let chars = 0;
  const query = client.query(new pg.Query(text)).on("row", (row) => {
    chars += row.text.length;
  });
  const isServed = await once(query, "end").then(() => true, refused);
  await client.end();
  if (isServed) expect(chars).toBe(expected);
  return isServed;
}

const stallSql = (text: string) => stall(ports.sql, Buffer.concat([STARTUP, requests.query(text)]));

describe("memory is reserved before it is used", () => {
  it.each([
    [
      "Bolt",
      () => stallBolt("MATCH (n:Wide) RETURN [i IN range(0, 10000000 / size(n.text)) | n.text]"),
    ],
    ["SQL", () => stallSql("SELECT repeat('x', 10000000)")],
  ])("counts a large row until its %s client has received it", async (_protocol, start) => {
    const disconnect = start();
    await until("the row is counted", async () => (await reserved("results")) > 1e7);
    await probe();
    expect(await reserved("results")).toBeGreaterThan(1e7);
    disconnect();
    await released();
  });

  it("reads a property of 6 MiB in SQL", async () => {
    const properties = { text: "z".repeat(6 * MIB) };
    await succeed("PUT", "/nodes/long", { labels: ["Long"], properties });
    expect(await readSql('SELECT text FROM "Long"', 6 * MIB)).toBe(true);
  });

  it("answers small statements beside 130 idle SQL cursors", async () => {
    const clients = await times(130, () => connectSql(ports));
    const declare =
      "BEGIN; DECLARE c CURSOR FOR SELECT repeat('x', 9000) FROM generate_series(1, 100); FETCH 1 FROM c";
    let open = 0;
    for (const client of clients) if (await client.query(declare).catch(refused)) open += 1;
    expect(open).toBeGreaterThan(90);
    await probe();
    const statement = "UNWIND range(1, 30000) AS n RETURN n";
    await times(4, () => succeed("POST", "/query", { statement }));
    await Promise.all(clients.map((client) => client.end()));
  });

  it.each([
    [scaled(6, 60), "/nodes?label=Page&limit=1000", 0.8 * PAGES_BYTES],
    [scaled(5, 50), "/changes?follow=false", STORE_BYTES],
  ])("serves %i concurrent requests for %s", async (count, path, bytesMin) => {
    const served = await times(count, () => fetchWhole({ method: "GET", path }, bytesMin));
    report(`${served.filter(Boolean).length} of ${count} served`);
    expect(served).toContain(true);
    await released();
  });

  it("sends a large change to every live stream", async () => {
    const after = (await succeed("GET", "/counts")).headers.get("nornic-bookmark");
    const created = scaled(10_000, 50_000);
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const streams = await times(scaled(10, 256), () =>
      fetch(`${url}/changes?after=${after}`, { signal: stop.signal }),
    );
    await succeed("POST", "/query", {
      statement: `UNWIND range(1, ${created}) AS n CREATE (:Small {n: n})`,
    });
    const sizes = await times(streams.length, async (at) => {
      let bytes = 0;
      for await (const chunk of streams[at]?.body ?? []) {
        bytes += chunk.length;
        if (chunk.at(-1) === 0x0a) break;
      }
      return bytes;
    });
    const alone = await succeed("GET", `/changes?after=${after}&follow=false`);
    expect(JSON.parse(alone.text).effects).toHaveLength(created);
    expect(new Set(sizes)).toEqual(new Set([alone.text.length]));
    await released();
  });

  it("disconnects stalled clients whose memory another request waits for", async () => {
    await succeed("PUT", "/nodes/huge", { properties: { text: "z".repeat(10 * MIB) } });
    const call = { method: "GET", path: "/nodes/huge" };
    const stalled: (() => void)[] = [];
    const heldMib = async () => Math.round((await reserved("output")) / MIB);
    // One at a time, because one that had to wait would already displace the others.
    while (stalled.length < 5) {
      stalled.push(stallHttp(url, call));
      await until("its response is held", async () => (await heldMib()) === 10 * stalled.length);
    }
    expect(await fetchWhole(call, 10 * MIB)).toBe(true);
    await until("one has been dropped", async () => (await reserved("output")) < 50 * MIB);
    for (const disconnect of stalled) disconnect();
    await released();
  });

  const schedules = scaled(["in turn"], ["in turn", "at once"]);

  /** @returns the transactions that have written; the others were refused */
  async function writeIn<T>(
    all: T[],
    schedule: string,
    write: (one: T, at: number) => PromiseLike<unknown>,
  ): Promise<T[]> {
    const attempts: PromiseLike<unknown>[] = [];
    for (const [at, one] of all.entries()) {
      attempts.push(write(one, at).then(() => true, refused));
      if (schedule === "in turn") await attempts[at];
    }
    const outcomes = await Promise.all(attempts);
    expect(new Set(outcomes)).toEqual(new Set([true, false]));
    await probe();
    await succeed("POST", "/query", { statement: "CREATE ()" });
    return all.filter((_, at) => outcomes[at]);
  }

  it.each(schedules)("bounds open Cypher transactions that write %s", async (schedule) => {
    const all = await times(scaled(5, 40), async () => driver.session().beginTransaction());
    const create = "UNWIND range(1, 20000) AS n CREATE (:Open {n: n})";
    const [first, ...rest] = await writeIn(all, schedule, (one) => one.run(create));
    await first?.commit();
    await Promise.all(rest.map((one) => one.rollback()));
    await released();
  });

  it.each(schedules)("bounds open SQL transactions that write %s", async (schedule) => {
    const all = await times(scaled(5, 60), () => connectSql(ports));
    const [first] = await writeIn(all, schedule, (one) => one.query(`BEGIN; ${insertRows()}`));
    expect((await first?.query("COMMIT"))?.command).toBe("COMMIT");
    await Promise.all(all.map((one) => one.end()));
    await released();
  });

  it("bounds large SQL writes in autocommit", async () => {
    const count = async () => Number((await sql.query("SELECT count(*) FROM t")).rows[0].count);
    const before = await count();
    const outcomes = await times(scaled(1, 60), async () => {
      const client = await connectSql(ports);
      const code = await client.query(insertRows()).then(
        () => "ok",
        (error) => error.code,
      );
      await client.end();
      expect(code).toMatch(/ok|53[02]00/);
      return code;
    });
    expect((await count()) - before).toBe(
      INSERTED_ROWS * outcomes.filter((code) => code === "ok").length,
    );
    await released();
  });

  const createNodes =
    "UNWIND range(1, $count) AS n CREATE (:Large {text: $text + toString(n)}) RETURN count(*)";

  // Each write starts among the garbage of the previous one, while the backup copies that one.
  it.each([
    ["SQL in autocommit", () => sql.query(insertRows())],
    ["SQL transactions", () => sql.query(`BEGIN; ${insertRows()}; COMMIT`)],
    ["Cypher", () => driver.executeQuery(createNodes, { count: neo4j.int(500), text: TEXT })],
  ])("serves consecutive writes of 10 MB: %s", async (_kind, write) => {
    for (let count = 0; count < repeated(2, 8); count += 1) await write();
    await released();
  });
});

let lastId = 0;

/** A statement that writes 10 MB of new rows. */
function insertRows(): string {
  lastId += INSERTED_ROWS;
  return `INSERT INTO t SELECT ${lastId} + i, repeat('x', 20000) FROM generate_series(1, ${INSERTED_ROWS}) i`;
}
