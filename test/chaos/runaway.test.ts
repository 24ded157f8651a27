import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Driver } from "neo4j-driver";
import type pg from "pg";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { httpRequest } from "../harness/http-request.ts";
import { type Nornicd, startNornicd } from "../harness/nornicd.ts";
import { requires } from "../harness/prerequisites.ts";
import {
  connectBolt,
  connectSql,
  QUERY_LISTENERS,
  queryPortsOf,
  runCypher,
} from "../harness/query-clients.ts";
import { until } from "../harness/until.ts";

const ANSWER_MS_MAX = 1_000;
const STOP_MS_MAX = 2_000;
const SHUTDOWN_MS_MAX = 10_000;

interface Statement {
  readonly language: "cypher" | "sql";
  readonly text: string;
}

const cypher = (text: string): Statement => ({ language: "cypher", text });
const sql = (text: string): Statement => ({ language: "sql", text });

const RUNAWAYS: readonly Statement[] = [
  cypher(
    "MATCH (a:N), (b:N), (c:N), (d:N), (e:N) WHERE a.i + b.i + c.i + d.i + e.i < 0 RETURN count(*)",
  ),
  sql("SELECT count(*) FROM t a, t b, t c, t d"),
  cypher(
    "WITH range(1, 10000) AS r RETURN reduce(s = 0, a IN r | s + reduce(t = 0, b IN r | t + reduce(u = 0, c IN r | u + 1)))",
  ),
  sql(
    "WITH x AS MATERIALIZED (SELECT id FROM t) SELECT count(*) FROM x a, x b, x c WHERE a.id < b.id AND b.id < c.id AND c.id < a.id",
  ),
  cypher("MATCH (a:K {i: 1})-[*]-(b) WHERE b.i < 0 RETURN count(*)"),
  sql("SELECT count(*) FROM generate_series(1, 10000000000) g WHERE g < 0"),
  cypher("MATCH p = (a:K)-[*]->(b:K) WHERE length(p) % 1000 = 999 RETURN p"),
  sql(
    "WITH RECURSIVE r(n) AS (SELECT 1::bigint UNION ALL SELECT n + 1 FROM r) SELECT count(*) FROM r WHERE n < 0",
  ),
];

/** A backtracking matcher needs exponential time for it. */
const BACKTRACKING = sql(
  String.raw`SELECT 'the quick brown fox jumps over the lazy dog and runs into the forest again!' ~ '^(\w+\s?)+$' AS matches`,
);

interface Runaway extends Statement {
  /** Resolves with its error, or with undefined if it completes. */
  readonly ended: Promise<unknown>;
}

let folder: string;
let server: Nornicd;
let driver: Driver;
let admin: pg.Client;
let connections: pg.Client[];

async function openSql(): Promise<pg.Client> {
  const client = await connectSql(queryPortsOf(server));
  connections.push(client);
  return client;
}

async function start(statement: Statement): Promise<Runaway> {
  const { language, text } = statement;
  const running = language === "sql" ? (await openSql()).query(text) : runCypher(driver, text);
  const ended = running.then(
    () => undefined,
    (error: unknown) => error,
  );
  return { ...statement, ended };
}

/** Its transaction id or backend process id, from the listing of its own language. */
async function find({ language, text }: Statement): Promise<unknown> {
  if (language === "sql") {
    const listing = "SELECT pid FROM pg_stat_activity WHERE state = 'active' AND query = $1";
    return (await admin.query(listing, [text])).rows[0]?.pid;
  }
  const listing = "SHOW TRANSACTIONS YIELD transactionId, currentQuery";
  return (await runCypher(driver, listing)).find(([, query]) => query === text)?.[0];
}

async function startRunaways(): Promise<readonly Runaway[]> {
  const runaways = await Promise.all(RUNAWAYS.map(start));
  for (const runaway of runaways) await until(`"${runaway.text}" is listed`, () => find(runaway));
  return runaways;
}

async function timeMs(action: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await action();
  return Math.round(performance.now() - startMs);
}

/**
 * The server's median CPU load over the fifths of one second, in cores. A statement that still runs
 * shows in all of them, unlike the garbage collection that V8 starts in each idle thread.
 */
async function cpuLoad(): Promise<number> {
  const ticks = () => {
    const stat = readFileSync(`/proc/${server.process.pid}/stat`, "utf8");
    const [user, system] = stat.slice(stat.lastIndexOf(")")).split(" ").slice(12, 14);
    return Number(user) + Number(system);
  };
  const loads: number[] = [];
  while (loads.length < 5) {
    const before = ticks();
    await sleep(200);
    loads.push((ticks() - before) / 20);
  }
  return loads.sort((a, b) => a - b)[2] as number;
}

/** Opens a transaction with one write in each language. Returns their commits. */
async function openTransactions(id: number): Promise<Record<string, () => Promise<unknown>>> {
  const client = await openSql();
  await client.query(`BEGIN; UPDATE t SET v = 'committed' WHERE id = ${id}`);
  const transaction = await driver.session().beginTransaction();
  await transaction.run(`CREATE (:Committed {id: ${id}})`);
  return { "SQL COMMIT": () => client.query("COMMIT"), "Bolt COMMIT": () => transaction.commit() };
}

describe("runaway statements", requires("linux"), () => {
  beforeEach(async () => {
    folder = mkdtempSync(path.join(tmpdir(), "runaway-"));
    server = await startNornicd({ dataDir: folder, environment: QUERY_LISTENERS });
    connections = [];
    driver = connectBolt(queryPortsOf(server));
    admin = await openSql();
    await admin.query("CREATE TABLE t (id integer PRIMARY KEY, v text)");
    await admin.query("INSERT INTO t SELECT g, 'x' FROM generate_series(1, 5000) g");
    await runCypher(driver, "UNWIND range(1, 1000) AS i CREATE (:N {i: i})");
    await runCypher(driver, "UNWIND range(1, 12) AS i CREATE (:K {i: i})");
    await runCypher(driver, "MATCH (a:K), (b:K) WHERE a <> b CREATE (a)-[:E]->(b)");
    // The scrub after the start would count as the CPU load of a statement.
    const scrubbed = /^nornicdb_storage_checks_total\{.*result="sound".*\} [1-9]/m;
    await until("the first scrub has ended", async () =>
      scrubbed.test((await httpRequest(`${server.url}/metrics`)).text),
    );
  });

  afterEach(async () => {
    await server.kill("SIGKILL");
    await Promise.allSettled([driver.close(), ...connections.map((client) => client.end())]);
    rmSync(folder, { recursive: true });
  });

  it("eight of them delay no short statement or commit, and each can be terminated", async () => {
    const early = [await openTransactions(1), await openTransactions(2)];
    const runaways = await Promise.all(RUNAWAYS.map(start));
    const short = {
      "RETURN 1": () => runCypher(driver, "RETURN 1"),
      "SELECT 1": () => admin.query("SELECT 1"),
    };
    const answersMs: [string, number][] = [];
    // The first round meets workers that are still starting, the later ones a settled pool.
    for (const id of [1, 2, 3]) {
      await sleep(id === 1 ? 100 : 1_500);
      const probes = Object.entries({
        ...short,
        ...(early[id - 1] ?? (await openTransactions(id))),
      });
      const measure = async ([name, probe]: (typeof probes)[number]) =>
        answersMs.push([name, await timeMs(probe)]);
      await Promise.all(probes.map(measure));
    }
    console.log(answersMs.map(([name, ms]) => `${name}: ${ms} ms`).join(", "));
    expect.soft(answersMs.filter(([, ms]) => ms >= ANSWER_MS_MAX)).toEqual([]);
    expect(await runCypher(driver, "MATCH (c:Committed) RETURN count(c)")).toEqual([[3]]);
    expect((await admin.query("SELECT id FROM t WHERE v = 'committed'")).rowCount).toBe(3);
    expect((await httpRequest(`${server.url}/readyz/queries`)).status).toBe(200);

    const stopsMs: number[] = [];
    for (const [at, runaway] of runaways.entries()) {
      const id = await find(runaway);
      expect(id, `"${runaway.text}" is listed`).toBeDefined();
      const signal = at % 4 === 1 ? "pg_cancel_backend" : "pg_terminate_backend";
      const stop = async () => {
        if (runaway.language === "sql") await admin.query(`SELECT ${signal}(${id})`);
        else await runCypher(driver, `TERMINATE TRANSACTIONS '${id}'`);
        const code = expect.stringMatching(/^(57014|57P01|Neo\..*Terminated)$/);
        expect.soft(await runaway.ended, runaway.text).toMatchObject({ code });
      };
      stopsMs.push(await timeMs(stop));
      expect(await find(runaway)).toBeUndefined();
    }
    console.log(`stopped after ${stopsMs.join(", ")} ms`);
    expect(Math.max(...stopsMs)).toBeLessThan(STOP_MS_MAX);
    await sleep(STOP_MS_MAX - (stopsMs.at(-1) as number));
    expect(await cpuLoad()).toBeLessThan(0.1);
  });

  it("a backtracking regular expression completes or obeys the statement timeout", async () => {
    await admin.query("SET statement_timeout = 500");
    let outcome: unknown;
    const ms = await timeMs(async () => {
      outcome = await admin.query(BACKTRACKING.text).then(
        ({ rows }) => rows[0].matches,
        ({ code }) => code,
      );
    });
    expect([false, "57014"]).toContain(outcome);
    expect(ms).toBeLessThan(500 + STOP_MS_MAX);
    await sleep(STOP_MS_MAX);
    expect(await cpuLoad()).toBeLessThan(0.1);
    await admin.query("SET statement_timeout = 0");
    expect((await admin.query("SELECT 1 AS one")).rows).toEqual([{ one: 1 }]);
  });

  it("SIGTERM stops the server beside eight of them", async () => {
    const runaways = await startRunaways();
    const ms = await timeMs(async () => {
      expect(await server.kill("SIGTERM")).toEqual({ code: 0, signal: null });
    });
    console.log(`the server stopped after ${ms} ms`);
    expect(ms).toBeLessThan(SHUTDOWN_MS_MAX);
    for (const { ended } of runaways) expect(await ended).toBeInstanceOf(Error);
  });
});
