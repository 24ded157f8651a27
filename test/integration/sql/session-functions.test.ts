import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { PostgresProcess } from "../../harness/peers/postgres-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import { connectSql } from "../../harness/query-clients.ts";
import { commandOf, EngineFixture } from "../../support/sql/engine-fixture.ts";

const SETUP = [
  "CREATE TABLE t (id int PRIMARY KEY, v int)",
  "INSERT INTO t VALUES (1, 30), (2, 20), (3, 10)",
];

let engine: EngineFixture;
beforeAll(async () => {
  engine = await EngineFixture.open();
  engine.run(...SETUP);
});
afterAll(() => engine.close());

function run(text: string) {
  engine.calls.length = 0;
  return { rows: engine.run(text), calls: [...engine.calls] };
}

/** Statements, each with the arguments with which it calls `lock`, in order. */
const EVALUATIONS = [
  ["SELECT lock(9) FROM t", "9 9 9"],
  ["SELECT lock(9) FROM t a, t b WHERE a.id < 3 AND b.id < 3", "9 9 9 9"],
  ["SELECT lock(9) WHERE false", ""],
  ["SELECT * FROM lock(9)", "9"],
  ["SELECT (SELECT lock(9)) FROM t", "9"],
  ["SELECT id FROM t WHERE v < 30 AND lock(id) LIMIT 1", "2"],
  ["SELECT lock(id) FROM t ORDER BY v", "3 2 1"],
  ["SELECT id, lock(id) FROM t ORDER BY v LIMIT 1", "3"],
  ["SELECT lock(id) FROM t ORDER BY v LIMIT 1 OFFSET 1", "3 2"],
  ["SELECT lock(id), sum(v) FROM t GROUP BY id ORDER BY 2 LIMIT 1", "3"],
  ["SELECT lock(max(id)) FROM t ORDER BY count(*)", "3"],
  ["SELECT lock(id) AS l FROM t ORDER BY l LIMIT 1", "1 2 3"],
  ["SELECT DISTINCT lock(id) FROM t", "1 2 3"],
  ["SELECT count(*) FROM (SELECT lock(id) FROM t) s", "1 2 3"],
  ["SELECT count(*) FROM (SELECT id, lock(id) FROM t) s", "1 2 3"],
  ["SELECT l, l FROM (SELECT lock(id) AS l FROM t) s WHERE l LIMIT 1", "1"],
  ["WITH x AS (SELECT lock(id) FROM t) SELECT 1 FROM x LIMIT 2", "1 2"],
  ["WITH x AS (SELECT lock(9)) SELECT 1 FROM t, x a, x b", "9"],
  ["WITH x AS (SELECT lock(9)) SELECT 1", ""],
  ["SELECT l FROM t, LATERAL (SELECT lock(id) AS l) s", "1 2 3"],
  ["SELECT CASE WHEN id = 2 THEN lock(id) END FROM t", "2"],
  ["SELECT CASE lock(9) WHEN false THEN 0 WHEN true THEN 1 END", "9"],
  ["SELECT to_json(lock(8)), concat(lock(9))", "8 9"],
  ["UPDATE t SET v = v WHERE lock(id)", "1 2 3"],
] as const;

describe("session calls", () => {
  it.each([
    ["pg_advisory_lock", "advisory-lock", "session", ""],
    ["pg_advisory_xact_lock", "advisory-lock", "transaction", ""],
    ["pg_try_advisory_lock", "advisory-try-lock", "session", "1"],
    ["pg_try_advisory_xact_lock", "advisory-try-lock", "transaction", "1"],
    ["pg_advisory_unlock", "advisory-unlock", undefined, "1"],
  ])("%s takes both key forms in both modes, and is strict", (name, kind, scope, result) => {
    const text = `SELECT ${name}(7), ${name}_shared(0, 7), ${name}(NULL), ${name}(1, NULL) FROM t LIMIT 1`;
    expect(commandOf(text)).toMatchObject({ kind: "call", needsWriteAccess: false });
    expect(run(text)).toEqual({
      rows: [`${result}|${result}|NULL|NULL`],
      calls: [
        { kind, scope, key: "7", isShared: false },
        { kind, scope, key: "0,7", isShared: true },
      ],
    });
  });

  it("passes on the other calls", () => {
    const text = `SELECT pg_advisory_unlock_all(), pg_cancel_backend(1), pg_terminate_backend(2),
      4 = ANY(pg_blocking_pids(3))`;
    expect(run(text)).toEqual({
      rows: ["|1|1|1"],
      calls: [
        { kind: "advisory-unlock-all" },
        { kind: "cancel-backend", processId: 1 },
        { kind: "terminate-backend", processId: 2 },
        { kind: "blocking-pids", processId: 3 },
      ],
    });
  });

  it.each(EVALUATIONS)("evaluates %s as often as PostgreSQL does", (text, keys) => {
    const { calls } = run(text.replaceAll("lock(", "pg_try_advisory_lock("));
    expect(calls.map((call) => Object(call).key).join(" ")).toBe(keys);
  });

  it("expects the evaluations that PostgreSQL makes", requires("postgres"), async () => {
    const server = await PostgresProcess.start();
    onTestFinished(() => server.stop());
    const client = await connectSql({ sql: server.port, bolt: 0 });
    await client.query(`${SETUP.join(";")};
      CREATE FUNCTION lock(key bigint) RETURNS boolean VOLATILE COST 1 LANGUAGE plpgsql
      AS 'BEGIN RAISE NOTICE ''%'', key; RETURN true; END'`);
    const keys: unknown[] = [];
    client.on("notice", ({ message }) => keys.push(message));
    const actual: string[][] = [];
    for (const [text] of EVALUATIONS) {
      await client.query(text);
      actual.push([text, keys.splice(0).join(" ")]);
    }
    expect(actual).toEqual(EVALUATIONS);
  });

  it("keeps the other outputs with their rows when a call is postponed", () => {
    const text = "SELECT *, pg_try_advisory_lock(id) AND v > 15 FROM t ORDER BY v OFFSET 1";
    expect(run(text).rows).toEqual(["2|20|1", "1|30|1"]);
  });
});

describe("pg_stat_activity", () => {
  it("shows the sessions", () => {
    const times = { startedMs: 1_000, statementStartedMs: null, stateChangedMs: 2_000 };
    const common = { ...times, user: "ann", statement: "SELECT 1", transactionStartedMs: null };
    engine.activity = [
      {
        ...common,
        protocol: "sql",
        processId: 7,
        address: "[::1]:99",
        state: "active",
        isWaiting: true,
      },
      { ...common, protocol: "bolt", address: "127.0.0.1", state: "idle", isWaiting: false },
    ];
    const text = `SELECT pid, datname, client_addr, client_port, backend_start::text, xact_start,
      wait_event_type, state, query, backend_type FROM pg_stat_activity`;
    expect(commandOf(text).kind).toBe("call");
    expect(run(text).rows).toEqual([
      "7|nornic|::1|99|1970-01-01 00:00:01+00|NULL|Lock|active|SELECT 1|client backend",
      "NULL|nornic|127.0.0.1|NULL|1970-01-01 00:00:01+00|NULL|Client|idle|SELECT 1|bolt client",
    ]);
  });

  it("rejects pg_locks instead of showing no locks", () => {
    for (const name of ["pg_locks", "pg_catalog.pg_locks"])
      expect(engine.execute(`SELECT * FROM ${name}`).error).toMatchObject({ code: "0A000" });
  });
});
