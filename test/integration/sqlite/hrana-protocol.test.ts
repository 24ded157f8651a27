import { once } from "node:events";
import { request as httpRequest } from "node:http";
import { type Client, createClient, type InStatement } from "@libsql/client";
import { describe, expect, it, onTestFinished } from "vitest";
import { WebSocket } from "ws";
import { parsePasswordPolicy, parseTokens } from "../../../pkg/admin/auth/authentication.ts";
import { HRANA_LIMITS } from "../../../pkg/hrana/limits.ts";
import { HranaServer, type HranaServerDeps } from "../../../pkg/hrana/server.ts";
import { systemRandom } from "../../../pkg/runtime/node/random.ts";
import { systemClock, systemTimers } from "../../../pkg/runtime/node/time.ts";
import { type LogLine, recordingLogger } from "../../harness/embedded-cluster.ts";
import { until } from "../../harness/until.ts";
import { exchange, httpHead } from "../../support/dense-input.ts";
import { open, scratchDirectory } from "../../support/sqlite/cluster.ts";
import { execute, pipeline, rawSocket } from "../../support/sqlite/hrana.ts";

const MIB = 2 ** 20;
const LOST = { status: 200, results: [{ error: { code: "STREAM_EXPIRED" } }] };
const SCHEMA = `CREATE TABLE p (id INTEGER PRIMARY KEY, v TEXT UNIQUE);
  CREATE TABLE c (p INTEGER REFERENCES p ON DELETE CASCADE)`;

/** A listener whose timers run only through `fire`. */
async function serve(more: Partial<HranaServerDeps> = {}) {
  const db = await open({ dataDir: scratchDirectory(), migrations: [SCHEMA] });
  const lines: LogLine[] = [];
  const pending = new Set<{ ms: number; run: () => void }>();
  const after = (ms: number, run: () => void) => {
    const timer = { ms, run };
    pending.add(timer);
    return () => void pending.delete(timer);
  };
  let skippedMs = 0;
  const fire = (ms: number) => {
    skippedMs += ms;
    for (const timer of [...pending]) if (timer.ms === ms && pending.delete(timer)) timer.run();
  };
  const server = new HranaServer({
    source: db,
    members: undefined,
    isStarting: () => false,
    probed: { checks: async () => [] },
    // The guarantees of a balancer cover the replicated flags.
    flagStore: undefined,
    address: { host: "127.0.0.1", port: 0 },
    nodeId: "a",
    authentication: { kind: "none" },
    clock: { ...systemClock, wallMs: () => systemClock.wallMs() + skippedMs },
    timers: { ...systemTimers, after },
    random: systemRandom,
    logger: recordingLogger(lines),
    ...more,
  });
  const { port } = await server.listen();
  onTestFinished(async () => {
    const closed = server.close();
    fire(HRANA_LIMITS.drainMs);
    await closed;
  });
  const connect = (scheme: string, authToken = "") =>
    clientOf(`${scheme}://127.0.0.1:${port}`, authToken);
  const released = () =>
    until("the clients hold nothing", async () => server.usage.bytes + server.usage.streams === 0);
  return { db, server, url: `http://127.0.0.1:${port}`, connect, fire, lines, released };
}

describe("the port", () => {
  const targetOf = (url: string) =>
    ({ port: Number(new URL(url).port), sender: "anonymous" }) as const;

  it("reports the result of a write that invalid bytes follow", async () => {
    const target = targetOf((await serve()).url);
    const body = JSON.stringify(execute("INSERT INTO p (v) VALUES ('a')"));
    const head = httpHead(target, "POST /v1/execute", { "content-length": body.length });
    expect(await exchange(target, [`${head}${body}?\r\n`])).toMatch(
      /^HTTP.1.1 200.*"affected_row_count":1/s,
    );
    expect(await exchange(target, ["?\r\n"])).toMatch(
      /^HTTP.1.1 400.*"message":"the request is not valid HTTP"/s,
    );
  });

  it("closes a connection with too many pipelined requests, and serves the next", async () => {
    const target = targetOf((await serve({ limits: { pipelinedRequestsMax: 3 } })).url);
    const last = httpHead(target, "GET /version", { connection: "close" });
    const send = (count: number) =>
      exchange(target, [httpHead(target, "GET /v2").repeat(count) + last]);
    expect(await send(4)).not.toContain("nornic-replication");
    for (const count of [3, 3]) expect(await send(count)).toContain("nornic-replication");
  });
});

function clientOf(url: string, authToken = ""): Client {
  const client = createClient({ url, intMode: "bigint", ...(authToken && { authToken }) });
  onTestFinished(() => client.close());
  return client;
}

async function transcript(client: Client): Promise<unknown[]> {
  const seen: unknown[] = [];
  const run = async (on: Pick<Client, "execute">, statement: InStatement) =>
    seen.push(
      await on.execute(statement).then(
        ({ columnTypes, rows }) => [columnTypes, rows.map((row) => Array.from(row))],
        ({ code }) => code,
      ),
    );
  const blobs = [0, 1, 2, 3].map((length) => new Uint8Array(length).fill(255));
  for (const value of [null, -(2n ** 63n), 2n ** 63n - 1n, 1, 1e-300, "", 'ž"\n😀', ...blobs])
    await run(client, { sql: "SELECT ?, typeof(?)", args: [value, value] });
  await run(client, { sql: "SELECT :a, @B, $c, :a, ':d' -- ?", args: { a: 1, B: 2, c: 3 } });
  await client.executeMultiple(`CREATE TRIGGER t AFTER INSERT ON p
    BEGIN INSERT INTO c VALUES (new.id); END; INSERT INTO p (v) VALUES (';'); -- end`);
  for (const sql of ["INSERT INTO p (v) VALUES (';')", "SELEC", "SELECT 9e999, -9e999"])
    await run(client, sql);
  seen.push(await client.batch(["DELETE FROM p", "SELECT x"], "write").catch(({ code }) => code));
  for (const last of [
    "SELECT changes(), last_insert_rowid()",
    "INSERT INTO c VALUES (99)",
    "SELEC",
  ]) {
    const batch = ["INSERT INTO p (v) VALUES (NULL)", "SELECT count(*) FROM c", last];
    seen.push(
      await client.batch(batch).then(
        (all) => all.map(({ rows }) => rows),
        ({ code, statementIndex }) => [code, statementIndex],
      ),
    );
  }
  for (const end of ["rollback", "commit"] as const) {
    const tx = await client.transaction("write");
    const { rowsAffected, lastInsertRowid } = await tx.execute(
      "INSERT INTO p (v) VALUES ('a'), ('b')",
    );
    seen.push(rowsAffected, lastInsertRowid);
    for (const sql of ["SAVEPOINT s", "DELETE FROM p RETURNING v", "ROLLBACK TO s"])
      await run(tx, sql);
    await run(client, "SELECT * FROM c");
    await tx[end]();
  }
  await run(client, "PRAGMA foreign_keys = OFF");
  await run(client, "CREATE TABLE n (id INTEGER PRIMARY KEY, v TEXT NOT NULL)");
  for (const sql of ["INSERT INTO n SELECT * FROM p", "DROP TABLE p", "ALTER TABLE n RENAME TO p"])
    await run(client, sql);
  for (const sql of ["PRAGMA foreign_keys = ON", "DELETE FROM p WHERE id = 1", "SELECT * FROM c"])
    await run(client, sql);
  return seen;
}

describe.each(["http", "ws"])("over %s", (scheme) => {
  it("gives the results of libSQL on a local file", async () => {
    const { connect, released } = await serve();
    const local = clientOf(`file:${scratchDirectory()}/local.db`);
    const remote = connect(scheme);
    await local.executeMultiple(SCHEMA);
    expect(await transcript(remote)).toEqual(await transcript(local));
    const { rows } = await remote.execute("SELECT ?3 || ? || ?1 || :a AS v", [..."abcde"]);
    expect(rows).toEqual([{ v: "cdae" }]);
    for (const args of [[], [1, 2], { b: 1 }])
      await expect(remote.execute("SELECT :a", args)).rejects.toThrow("SQLITE_RANGE");

    await remote.execute("PRAGMA foreign_keys = OFF");
    await expect(remote.execute("INSERT INTO c VALUES (99)")).rejects.toThrow("FOREIGN KEY");
    for (const sql of ["DELETE FROM main.p", "REPLACE INTO p VALUES (2, '')", "DROP TABLE p;"])
      await expect(remote.batch([sql])).rejects.toThrow("would cascade from p");
    remote.close();
    await released();
  });
});

it.each(["another process", "a pause"])("does not let %s make a rebuild cascade", async (cause) => {
  const { db, connect, fire } = await serve();
  const client = connect("http");
  await db.batch(["INSERT INTO p VALUES (1, 'a')", "INSERT INTO c VALUES (1)"]);
  await client.execute("PRAGMA foreign_keys = OFF");
  if (cause === "a pause") fire(600_000);
  else await connect("http").execute("PRAGMA foreign_keys = ON");
  await client.execute("CREATE TABLE n AS SELECT * FROM main.p");
  await expect(client.execute("DROP TABLE p")).rejects.toThrow("would cascade from p");
  expect(await db.query("SELECT p FROM c")).toEqual([{ p: 1 }]);
  await client.executeMultiple("PRAGMA foreign_keys = ON; DROP TABLE p");
  expect(await db.query("SELECT p FROM c")).toEqual([]);
});

it("refuses a proxy's request while the node starts, and no other", async () => {
  const { url } = await serve({ isStarting: () => true });
  const body = { requests: [execute("INSERT INTO p VALUES (1, 'a')")] };
  expect(await pipeline(url, body, { "idempotency-key": "a" })).toMatchObject({ status: 503 });
  expect(await pipeline(url, body)).toMatchObject({ results: [{ type: "ok" }] });
});

it("returns a proxy's transaction that gets the lock only while the node stops", async () => {
  const { db, server, url } = await serve();
  const holder = db.connect();
  await holder.execute("BEGIN IMMEDIATE");
  const requests = [execute("BEGIN IMMEDIATE"), execute("INSERT INTO p VALUES (1, 'a')")];
  const reply = pipeline(url, { requests }, { "idempotency-key": "a" });
  await until("the request waits", async () => server.usage.streams === 1);
  void server.close();
  await holder.close();
  expect(await reply).toMatchObject({ status: 503 });
  await db.execute("INSERT INTO p VALUES (1, 'a')");
});

it("checks tokens, roles and origins, and ends the transactions of a revoked token", async () => {
  const token = (role: string) => role.padEnd(16, "x");
  const tokens = ["monitor", "read", "write"].map((role) => `${role} ${role} ${token(role)}`);
  const { db, server, url, connect, lines } = await serve({
    authentication: parseTokens(tokens.join("\n")),
    corsOrigins: ["http://localhost:1"],
  });
  for (const scheme of ["http", "ws"]) {
    const run = (secret: string, sql = "SELECT 1") => connect(scheme, secret).execute(sql);
    for (const secret of ["", "wrong"])
      await expect(run(secret)).rejects.toThrow("UNAUTHENTICATED");
    await expect(run(token("monitor"))).rejects.toThrow("requires read");
    await run(token("read"));
    for (const sql of [
      "DROP TABLE c",
      "PRAGMA user_version = 1",
      "WITH x AS (SELECT 1) DELETE FROM p",
    ])
      await expect(run(token("read"), sql)).rejects.toThrow("requires write");
  }
  expect(lines).toContainEqual(
    expect.objectContaining({ event: "access_denied", protocol: "hrana" }),
  );

  const as = (role: string) => ({ authorization: `Bearer ${token(role)}` });
  const from = (origin: string) => pipeline(url, { requests: [] }, { ...as("read"), origin });
  expect(await from("http://localhost:1")).toMatchObject({ status: 200 });
  expect(await from("http://localhost:2")).toMatchObject({ status: 403 });
  await expect(once(new WebSocket(url, { origin: "http://localhost:2" }), "open")).rejects.toThrow(
    "403",
  );

  const requests = [execute("BEGIN"), execute("INSERT INTO p VALUES (1, 'revoked')")];
  const { baton } = await pipeline(url, { requests }, as("write"));
  const commit = { baton, requests: [execute("COMMIT")] };
  expect(await pipeline(url, commit, as("read"))).toMatchObject(LOST);
  const { closed } = await rawSocket(url, token("write"));
  server.reload(parsePasswordPolicy("ada:a b:c"), undefined);
  expect(server.usage.streams).toBe(0);
  expect(await closed).toBe(1008);
  await connect("http", "ada:a b:c").execute("INSERT INTO p VALUES (1, 'new')");
  expect(await db.query("SELECT v FROM p")).toEqual([{ v: "new" }]);
});

it("runs nothing of a malformed request, serves cursors, and expires idle transactions", async () => {
  const { db, url, fire } = await serve();
  const insert = execute("INSERT INTO p DEFAULT VALUES");
  for (const malformed of [
    null,
    { type: "other" },
    execute("SELECT 1", { sql_id: 1 }),
    execute("SELECT ?", { args: [{ type: "integer", value: String(2n ** 63n) }] }),
    execute("SELECT ?", { args: [{ type: "blob", base64: "a!aa" }] }),
    { type: "batch", batch: { steps: [{ ...insert, condition: { type: "ok", step: 0 } }] } },
  ]) {
    expect(await pipeline(url, { requests: [insert, malformed] })).toMatchObject({ status: 400 });
    const { request, closed } = await rawSocket(url);
    void request({ ...malformed });
    expect(await closed).toBe(1002);
  }

  const { request } = await rawSocket(url);
  expect((await request({ type: "describe", sql: "SELECT v FROM p LIMIT ?2, :n" })).result).toEqual(
    {
      params: [{ name: null }, { name: "?2" }, { name: ":n" }],
      cols: [{ name: "v", decltype: "TEXT" }],
      is_explain: false,
      is_readonly: true,
    },
  );
  const steps = [execute("VALUES (1), (2)"), execute("SELECT x")];
  void request({ type: "open_cursor", cursor_id: 1, batch: { steps } });
  const page = () => request({ type: "fetch_cursor", cursor_id: 1, max_count: 3 });
  expect(await Promise.all([page(), page()])).toMatchObject([
    { done: false, entries: [{ type: "step_begin" }, { row: [{ value: "1" }] }, { type: "row" }] },
    { done: true, entries: [{ type: "step_end" }, { type: "step_error", step: 1 }] },
  ]);
  await request({ type: "close_cursor", cursor_id: 1 });

  await request(execute("BEGIN"));
  const writing = await pipeline(url, { requests: [execute("BEGIN"), insert] });
  const altered = await pipeline(url, { requests: [execute("PRAGMA query_only = 1")] });
  fire(HRANA_LIMITS.streamIdleMs);
  const expired = { code: "STREAM_EXPIRED" };
  expect(await request(insert)).toMatchObject(expired);
  expect(await pipeline(url, { baton: writing.baton, requests: [insert] })).toMatchObject(LOST);
  expect(await pipeline(url, { baton: altered.baton, requests: [insert] })).toMatchObject({
    results: [{ error: { code: "SQLITE_READONLY" } }],
  });
  expect(await pipeline(url, { baton: "state.e30", requests: [insert] })).toMatchObject(expired);
  expect(await db.query("SELECT id FROM p")).toEqual([]);
});

it("resumes the transaction that a driver closes by mistake once, and rolls it back otherwise", async () => {
  const { db, url, fire } = await serve();
  const closeInTransaction = async (headers = {}) => {
    const { baton } = await pipeline(url, { requests: [execute("BEGIN")] });
    const batch = { steps: [{ stmt: { sql: "INSERT INTO p DEFAULT VALUES" } }] };
    const requests = [{ type: "batch", batch }, { type: "get_autocommit" }, { type: "close" }];
    return (await pipeline(url, { baton, requests }, headers)).base_url as string;
  };
  const commit = { requests: [execute("COMMIT")] };
  const resuming = await closeInTransaction();
  expect(await pipeline(resuming, commit)).toMatchObject({
    base_url: url,
    results: [{ type: "ok" }],
  });
  expect(await pipeline(resuming, commit)).toMatchObject({ results: [{ type: "ok" }] });
  expect(await pipeline(resuming, { requests: [execute("DELETE FROM p")] })).toMatchObject(LOST);

  const proxied = await closeInTransaction({ "x-forwarded-proto": "https" });
  expect(new URL(proxied).origin).toBe(url.replace("http", "https"));
  fire(HRANA_LIMITS.streamIdleMs);
  expect(await pipeline(proxied.replace("https", "http"), commit)).toMatchObject(LOST);
  expect(await db.query("SELECT id FROM p")).toEqual([{ id: 1 }]);
});

it("knows last_insert_rowid() of a new stream only after an insert", async () => {
  const { url } = await serve();
  const insert = execute("INSERT INTO p DEFAULT VALUES");
  const rowid = execute("SELECT last_insert_rowid()");
  const table = [
    execute("CREATE TABLE changes (v)"),
    execute("INSERT INTO changes (v) VALUES (1)"),
    insert,
  ];
  expect((await pipeline(url, { requests: table })).results).toMatchObject(
    table.map(() => ({ type: "ok" })),
  );
  const requests = [
    execute("UPDATE p SET v = 1"),
    execute("SELECT changes()"),
    rowid,
    insert,
    rowid,
  ];
  const row = (value: string) => ({ response: { result: { rows: [[{ value }]] } } });
  expect((await pipeline(url, { requests })).results).toMatchObject([
    { type: "ok" },
    row("1"),
    { error: { message: expect.stringContaining("has no value on a new stream") } },
    { type: "ok" },
    row("2"),
  ]);
});

it("bounds what stalled clients and large results hold, and serves small requests meanwhile", async () => {
  const limits = {
    memoryBytesMax: 64 * MIB,
    responseBytesMax: 24 * MIB,
    bodyBytesMax: MIB,
    streamsMax: 8,
  };
  const { db, server, url, connect, fire, released } = await serve({ limits });
  const client = connect("http");
  // Larger than the buffers of a loopback socket.
  const large = `SELECT zeroblob(${15 * MIB})`;
  await expect(client.batch([large, large])).rejects.toThrow("TOO_LARGE");
  await expect(client.execute("SELECT ?", ["x".repeat(MIB)])).rejects.toThrow("TOO_LARGE");
  await released();

  const { socket, request } = await rawSocket(url);
  socket.pause();
  for (let count = 0; count < 50; count += 1) void request(execute(large));
  const download = httpRequest(`${url}/v1/execute`, { method: "POST" }).end(
    JSON.stringify(execute(large)),
  );
  onTestFinished(() => void download.destroy());
  await once(download, "response");
  await until("both responses wait", async () => server.usage.bytes > 40 * MIB);
  await expect(client.execute(large)).rejects.toThrow("OVERLOADED");
  const returning = `INSERT INTO p DEFAULT VALUES RETURNING zeroblob(${7 * MIB})`;
  await expect(client.execute(returning)).rejects.toThrow("the statement was executed");
  await client.execute("INSERT INTO p DEFAULT VALUES");
  expect(await db.query("SELECT id FROM p")).toHaveLength(2);
  expect(server.usage.bytes).toBeLessThan(41 * MIB);
  fire(HRANA_LIMITS.streamStallMs);
  await released();

  const reader = connect("ws");
  const { rows } = await reader.execute(`SELECT printf('%.*c', ${MIB}, '€') AS v`);
  expect(rows[0]?.v === "€".repeat(MIB)).toBe(true);
  reader.close();
  await released();
  const begin = async () => (await pipeline(url, { requests: [execute("BEGIN")] })).status;
  const statuses = await Promise.all(Array.from({ length: 9 }, begin));
  expect(statuses.filter((status) => status !== 200)).toEqual([429]);
});
