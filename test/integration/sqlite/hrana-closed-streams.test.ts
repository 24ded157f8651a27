/** `@libsql/client` closes its stream after each call. The reference is that client on a file. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { type Client, createClient } from "@libsql/client";
import Libsql from "libsql";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { recordingLogger } from "../../harness/embedded-cluster.ts";
import { BLOB_SCHEMA, BLOB_STATEMENTS } from "../../support/sqlite/blob-patterns.ts";
import { scratchDirectory, sqlite, type TestDatabase } from "../../support/sqlite/cluster.ts";
import { execute, pipeline, rawSocket } from "../../support/sqlite/hrana.ts";
import { roundRobin } from "../../support/sqlite/round-robin.ts";

const OFF = "PRAGMA foreign_keys = OFF";
const ON = "PRAGMA foreign_keys = ON";
const LEGACY = "PRAGMA legacy_alter_table = ON";
const create = (name: string) => `CREATE TABLE ${name} (id INTEGER PRIMARY KEY, v)`;
const SCHEMA = [
  ...["c", "p", "n", "old"].map((name) => `DROP TABLE IF EXISTS ${name}`),
  create("p"),
  "CREATE TABLE c (p REFERENCES p ON DELETE CASCADE)",
  "INSERT INTO p VALUES (1, 0)",
  "INSERT INTO c VALUES (1)",
];
const COPY = `${create("n")}; INSERT INTO n SELECT * FROM p`;
const INSERT = "INSERT INTO p (v) VALUES (7)";
const USE_ROWID = "INSERT INTO p (v) VALUES (last_insert_rowid())";

let db: TestDatabase;
let dataDir: string;
beforeAll(async () => {
  dataDir = mkdtempSync(path.join(tmpdir(), "sqlite-"));
  const settings = { "hrana.addr": "127.0.0.1:0" };
  db = await sqlite.openSqlite({ env: {}, dataDir, settings, logger: recordingLogger([]) });
});
afterAll(async () => {
  await db.close();
  rmSync(dataDir, { recursive: true });
});

function connect(scheme: string): Client {
  const url =
    scheme === "file"
      ? `file:${scratchDirectory()}/local.db`
      : String(db.hranaUrl).replace("http", scheme);
  const client = createClient({ url });
  onTestFinished(() => client.close());
  return client;
}

/** A client of the node and one of a file, with the same data. */
async function prepare(scheme: string) {
  const [remote, local] = [connect(scheme), connect("file")];
  for (const client of [remote, local])
    await client.executeMultiple([ON, "BEGIN", ...SCHEMA, "COMMIT"].join(";"));
  return { remote, local };
}

async function contentOf(client: Client): Promise<unknown[]> {
  const { rows } = await client.execute(
    "SELECT name, sql FROM sqlite_schema WHERE type = 'table' ORDER BY 1",
  );
  const tables = await client.batch(rows.map(({ name }) => `SELECT * FROM ${name}`));
  return [rows, ...tables.map((table) => table.rows)];
}

/** Every division of the statements into consecutive scripts. */
function splits([first, ...rest]: string[]): string[][] {
  if (rest.length === 0) return [[first]];
  return splits(rest).flatMap(([next, ...later]) => [
    [first, next, ...later],
    [`${first}; ${next}`, ...later],
  ]);
}

describe.each(["http", "ws"])("over %s", (scheme) => {
  it("keeps the children in every split of a rebuild, and cascades after it", async () => {
    for (const scripts of splits([OFF, COPY, "DROP TABLE p; ALTER TABLE n RENAME TO p", ON])) {
      const { remote, local } = await prepare(scheme);
      for (const script of scripts)
        for (const client of [remote, local]) await client.executeMultiple(script);
      expect(await contentOf(remote), scripts.join(" | ")).toEqual(await contentOf(local));
      await remote.execute("DELETE FROM p");
      expect(await db.query("SELECT p FROM c")).toEqual([]);
    }
  });

  it("refuses a cascade after a script that left foreign keys off", async () => {
    const { remote } = await prepare(scheme);
    await expect(remote.executeMultiple(`${OFF}; ${COPY}; SELEC; ${ON}`)).rejects.toThrow("syntax");
    await expect(remote.batch(["DROP TABLE p"])).rejects.toThrow("would cascade");
    const tx = await remote.transaction("write");
    await expect(tx.execute("DROP TABLE p")).rejects.toThrow("would cascade");
    await tx.rollback();
    await connect(scheme).execute(ON);
    await expect(remote.execute("DROP TABLE p")).rejects.toThrow("would cascade");
    expect(await db.query("SELECT p FROM c")).toEqual([{ p: 1 }]);
  });

  it("keeps the guard when another client turns foreign keys off and on", async () => {
    const { remote } = await prepare(scheme);
    await remote.execute(OFF);
    await connect(scheme).migrate([]);
    await connect(scheme).executeMultiple(`${OFF}; ${INSERT}; ${ON}`);
    await expect(remote.execute("REPLACE INTO p VALUES (1, 1)")).rejects.toThrow("would cascade");
  });

  it("refuses a legacy rename that would redirect the children", async () => {
    const rename = "ALTER TABLE p RENAME TO old; ALTER TABLE n RENAME TO p";
    for (const [first, second] of [
      [`${OFF}; ${LEGACY}; ${COPY}`, rename],
      [`${OFF}; ${COPY}`, `${LEGACY}; ${rename}`],
    ]) {
      const { remote, local } = await prepare(scheme);
      for (const client of [remote, local]) await client.executeMultiple(first);
      await expect(remote.executeMultiple(second)).rejects.toThrow("would redirect");
      await remote.executeMultiple(`${OFF}; ${LEGACY}; ${rename}`);
      await local.executeMultiple(second);
      expect(await contentOf(remote)).toEqual(await contentOf(local));
    }
  });

  it("refuses a call whose only effect is a transaction or a pragma", async () => {
    const { remote } = await prepare(scheme);
    const pragmas = [
      LEGACY,
      "pragma main.recursive_triggers(1)",
      "PRAGMA query_only = 'yes'",
      "PRAGMA ignore_check_constraints = 1",
      "PRAGMA writable_schema = 1",
    ];
    for (const sql of ["BEGIN", "/* a */ begin immediate;", "SAVEPOINT s", ...pragmas]) {
      await expect(remote.execute(sql)).rejects.toThrow("closes its stream");
      await expect(
        remote.executeMultiple(`${OFF}; PRAGMA cache_size = -2000; ${sql}`),
      ).rejects.toThrow("closes its stream");
    }
    await expect(remote.batch([LEGACY])).rejects.toThrow("closes its stream");
    await expect(remote.migrate([LEGACY])).rejects.toThrow("closes its stream");
    await expect(
      remote.executeMultiple(`BEGIN; SAVEPOINT s; ${INSERT}; RELEASE s`),
    ).rejects.toThrow("closes its stream");
  });

  it("accepts hints, defaults, and state that the call itself uses", async () => {
    const { remote, local } = await prepare(scheme);
    for (const client of [remote, local]) {
      for (const pragma of [
        "busy_timeout = 9",
        "journal_mode = WAL",
        "legacy_alter_table = OFF",
        "query_only",
        "defer_foreign_keys = ON",
      ])
        await client.execute(`PRAGMA ${pragma}`);
      await client.batch([]);
      await client.executeMultiple(`${LEGACY}; PRAGMA legacy_alter_table = 0`);
      await client.batch(["PRAGMA recursive_triggers = ON", INSERT]);
      const tx = await client.transaction("write");
      await tx.executeMultiple(INSERT);
      await tx.commit();
    }
    expect(await contentOf(remote)).toEqual(await contentOf(local));
  });

  it("refuses a counter that the stream has not set", async () => {
    const { remote, local } = await prepare(scheme);
    for (const sql of [
      USE_ROWID,
      "SELECT changes()",
      "UPDATE p SET v = CHANGES ( )",
      "CREATE TABLE n AS SELECT last_insert_rowid()",
    ]) {
      await expect(remote.execute(sql)).rejects.toThrow("has no value");
      await expect(remote.batch([sql], "write")).rejects.toThrow("has no value");
      await expect(remote.executeMultiple(`SELECT 1; ${sql}`)).rejects.toThrow("has no value");
    }
    for (const sql of ["UPDATE p SET v = 1", "INSERT OR IGNORE INTO p VALUES (1, 1)"])
      await expect(remote.batch([sql, USE_ROWID])).rejects.toThrow("has no value");
    for (const batch of [
      [INSERT, USE_ROWID],
      ["INSERT OR IGNORE INTO p VALUES (9, 1)", USE_ROWID],
      ["DELETE FROM c WHERE 0", "SELECT changes()"],
      [`${INSERT} RETURNING last_insert_rowid()`],
      ["CREATE TRIGGER t AFTER INSERT ON c BEGIN SELECT last_insert_rowid(); END"],
    ]) {
      const rowsOf = async (client: Client) => (await client.batch(batch)).map(({ rows }) => rows);
      expect(await rowsOf(remote)).toEqual(await rowsOf(local));
    }
    expect(await contentOf(remote)).toEqual(await contentOf(local));
  });
});

it("refuses a BEGIN whose close is still in transit, and one of Hrana 1", async () => {
  const url = String(db.hranaUrl);
  const { socket, request } = await rawSocket(url);
  const pong = socket.pong.bind(socket);
  socket.pong = (...args) => {
    void request({ type: "close_stream" });
    pong(...args);
  };
  expect(await request(execute("BEGIN"))).toMatchObject({ code: "INVALID" });
  const body = JSON.stringify(execute("BEGIN"));
  expect((await fetch(`${url}/v1/execute`, { method: "POST", body })).status).toBe(400);
});

it("lets a close end a transaction that has returned rows", async () => {
  const requests = [execute("BEGIN"), execute("SELECT 1"), { type: "close" }];
  const { results } = await pipeline(String(db.hranaUrl), { requests });
  expect(results).toMatchObject(requests.map(() => ({ type: "ok" })));
});

it.each(["exec", "run"])("ends the guard after a rebuild with libsql's %s", async (method) => {
  const { remote, local } = await prepare("http");
  const driver = new Libsql(String(db.hranaUrl));
  const rebuild = [
    OFF,
    "BEGIN",
    ...COPY.split(";"),
    "DROP TABLE p",
    "ALTER TABLE n RENAME TO p",
    "COMMIT",
    ON,
  ];
  for (const sql of rebuild) {
    if (method === "exec") driver.exec(sql);
    else driver.prepare(sql).run();
  }
  // The client of a file ends a transaction that a call leaves open.
  await local.executeMultiple(rebuild.join(";"));
  expect(await contentOf(remote)).toEqual(await contentOf(local));
  await remote.execute("DELETE FROM p");
});

it.each([
  `BEGIN; ${INSERT}; COMMIT; UPDATE p SET v = v + 1`,
  `SAVEPOINT s; ${INSERT}; RELEASE s; ${USE_ROWID}; BEGIN; DELETE FROM c; END; UPDATE p SET v = v + changes()`,
  `BEGIN; PRAGMA recursive_triggers = ON; PRAGMA defer_foreign_keys = ON; ${INSERT}; COMMIT; ${INSERT}`,
  `BEGIN; ${INSERT}; ROLLBACK; ${INSERT}; ${USE_ROWID}`,
  `BEGIN; UPDATE p SET v = 8 WHERE v = 7; COMMIT; ${INSERT}`,
  `DROP TABLE p; ${create("p")}; ${ON}`,
])("applies a repeated script once: %s", async (script) => {
  const { remote, local } = await prepare("http");
  const repeating = roundRobin(() => [String(db.hranaUrl)], { "idempotency-key": script });
  for (const client of [remote, local]) await client.execute(OFF);
  for (const client of [local, repeating, repeating]) await client.executeMultiple(script);
  expect(await contentOf(remote)).toEqual(await contentOf(local));
});

describe.each(["http", "ws"])("the node's SQLite over %s", (scheme) => {
  it.each(["execute", "batch"])("matches blobs as libSQL does, in %s()", async (method) => {
    const outcomes = [];
    for (const client of [connect(scheme), connect("file")]) {
      const results = [];
      if (method === "batch") {
        await client.batch(BLOB_SCHEMA, "write");
        results.push(...(await client.batch(BLOB_STATEMENTS, "write")));
      } else {
        for (const sql of BLOB_SCHEMA) await client.execute(sql);
        for (const sql of BLOB_STATEMENTS) results.push(await client.execute(sql));
      }
      await client.executeMultiple(
        "DROP VIEW renamed; DROP VIEW matching; DROP TABLE b; DROP TABLE like",
      );
      outcomes.push(results.map(({ columns, rows }) => [columns, rows.map(Object.values)]));
    }
    expect(outcomes[0]).toEqual(outcomes[1]);
  });

  it("refuses a batch whose temporary table would hide a table from the next call", async () => {
    const { remote } = await prepare(scheme);
    const batch = remote.batch(["DELETE FROM c", "CREATE TEMP TABLE p (v)"], "write");
    await expect(batch).rejects.toThrow("hides the ordinary table");
    expect((await remote.execute("SELECT * FROM c")).rows).toHaveLength(1);
  });
});

it("keeps the names of dropped temporary tables in the baton", async () => {
  const script = ["BEGIN", "CREATE TEMP TABLE lost (v)", "COMMIT"];
  const { baton } = await pipeline(String(db.hranaUrl), {
    requests: script.map((sql) => execute(sql)),
  });
  const { results } = await pipeline(String(db.hranaUrl), {
    baton,
    requests: [execute("CREATE TABLE lost (v)")],
  });
  expect(results[0].error.message).toContain("after its transaction");
});
