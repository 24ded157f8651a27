import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import Database from "better-sqlite3";
import { eq } from "drizzle-orm";
import { alias, blob, integer, sqliteTable } from "drizzle-orm/sqlite-core";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import * as kysely from "kysely";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { SqliteDatabase, Transaction } from "../../../pkg/api/sqlite.ts";
import { silentLogger } from "../../../pkg/runtime/logger.ts";
import { SqliteMachine } from "../../../pkg/sqlite/replica/machine.ts";
import { stateMachineContract } from "../../contract/state-machine-contract.ts";
import { openStateMachine } from "../../harness/library.ts";
import { runNode } from "../../harness/run-program.ts";
import { BUILT, open, scratchDirectory, sqlite } from "../../support/sqlite/cluster.ts";
import { command, sqlCommand } from "../../support/sqlite/replica.ts";
import { contentOf } from "../../support/sqlite/workload.ts";

const TABLE = "CREATE TABLE t (id INTEGER PRIMARY KEY, v)";

describe("the state machine contract", () => {
  const cases = stateMachineContract(
    async () => {
      const file = path.join(scratchDirectory(), "main.db");
      const program = new URL("sqlite-worker.js", BUILT);
      const start = () =>
        SqliteMachine.open({
          file,
          program,
          newestVersion: 1,
          functions: {},
          logger: silentLogger,
        });
      let machine = await start();
      const reopen = async () => {
        await machine.close();
        machine = await start();
        return machine;
      };
      return { machine, reopen, destroy: () => machine.close() };
    },
    {
      effective: (n) => sqlCommand(n === 0 ? TABLE : "INSERT INTO t (v) VALUES (random())"),
      refused: sqlCommand("CREATE TABLE u (v NOT NULL)", "INSERT INTO u VALUES (NULL)"),
      refusal: "CONSTRAINT_VIOLATED",
      senseless: [
        ["sql", 1],
        ["sql", [[1]]],
        ["sql", [["SELECT ?", [{}]]]],
        ["sql", [["COMMIT"]]],
        ["call", "f"],
      ].map((body) => command(body as never)),
    },
  );
  for (const { title, run } of cases) it(title, run);
});

describe("one database", () => {
  const transactions = {
    echo: (_tx: Transaction, args: unknown) => args,
    catching(tx: Transaction, statements: string[]) {
      return statements.map((sql) => {
        try {
          return tx.execute(sql).changes;
        } catch (error) {
          return (error as { code: string }).code;
        }
      });
    },
    failing(tx: Transaction, how: string) {
      tx.execute("INSERT INTO t VALUES (30, 0)");
      if (how === "reject") tx.reject("CONFLICT", "sold out");
      return how === "date" ? new Date(0) : how === "promise" ? Promise.resolve() : JSON.parse(how);
    },
  };
  const dataDir = mkdtempSync(path.join(tmpdir(), "sqlite-"));
  let db: SqliteDatabase<typeof transactions>;
  const ids = async (from: number) =>
    (await db.query("SELECT id FROM t WHERE id / 10 * 10 = ?", [from])).map(({ id }) => id);

  beforeAll(async () => {
    db = await sqlite.openSqlite({ env: {}, dataDir, migrations: [TABLE], transactions });
  });
  afterAll(async () => {
    await db.close();
    rmSync(dataDir, { recursive: true });
  });

  it("returns every value exactly, and rejects what it cannot bind", async () => {
    for (const v of [
      2n ** 63n - 1n,
      -(2n ** 53n),
      2 ** 60,
      Infinity,
      "a\0😀",
      Buffer.from([0, 255]),
      null,
    ]) {
      const result = await db.execute("REPLACE INTO t VALUES (1, :v) RETURNING v", { v });
      expect(result).toMatchObject({ changes: 1, lastInsertRowid: 1, rows: [{ v }] });
      expect(await db.query("SELECT * FROM t WHERE v IS ?", [v])).toEqual([{ id: 1, v }]);
    }
    for (const v of [true, new Date(), [1], 2n ** 63n]) {
      await expect(db.execute("SELECT ?", [v as never])).rejects.toThrow("params[0]");
    }
    await expect(db.query("SELECT 1", [], { level: "TWO" } as never)).rejects.toThrow("level must");
    await expect(db.batch([{ sql: "SELECT 1", args: [] } as never])).rejects.toThrow("args");
  });

  it("keeps writes out of reads, and unreplicable statements out of the log", async () => {
    const { lastIndex } = await db.health();
    for (const sql of ["DELETE FROM t RETURNING id", "PRAGMA user_version = 2", "DROP TABLE t"]) {
      await expect(db.query(sql)).rejects.toMatchObject({ code: "READ_ONLY" });
    }
    await expect(db.query("PRAGMA case_sensitive_like = 1")).rejects.toThrow("case_sensitive_like");
    await expect(db.query("SELECT last_insert_rowid()")).rejects.toThrow("no value in a read");
    await expect(db.query("SELEKT")).rejects.toBeInstanceOf(sqlite.SqliteError);
    await expect(db.batch(["DELETE FROM t", "ATTACH '' AS a"])).rejects.toThrow("ATTACH");
    expect(await db.health()).toMatchObject({ lastIndex });
  });

  it("reads with the current schema", async () => {
    await db.execute("CREATE TABLE s AS SELECT 1 AS a");
    const read = async () => [
      await db.query("PRAGMA table_info(s)"),
      await db.query("SELECT * FROM s"),
    ];
    await read();
    await db.execute("ALTER TABLE s RENAME a TO b");
    expect(await read()).toMatchObject([[{ name: "b" }], [{ b: 1 }]]);
    await db.execute("DROP TABLE s");
  });

  it("runs transaction functions atomically", async () => {
    const value = { $: ["bigint", 1n], list: [undefined, -0, Buffer.from("a"), { $: 1 }] };
    expect((await db.transaction("echo", value)).result).toEqual(value);
    const insert = (or: string, list: string) => `INSERT OR ${or} INTO t (id) VALUES ${list}`;
    const { result } = await db.transaction("catching", [
      insert("FAIL", "(20), (20)"),
      "COMMIT",
      insert("FAIL", "(21)"),
    ]);
    expect(result).toEqual(["SQLITE_CONSTRAINT_PRIMARYKEY", "INVALID", 1]);
    await expect(
      db.transaction("catching", [insert("ROLLBACK", "(21)"), insert("FAIL", "(22)")]),
    ).rejects.toThrow("UNIQUE");
    const messages = {
      reject: /^sold out$/,
      date: "Date",
      promise: "synchronous",
      "{": "SyntaxError",
    };
    for (const [how, message] of Object.entries(messages)) {
      await expect(db.transaction("failing", how)).rejects.toThrow(message);
    }
    await expect(db.transaction("toString" as "echo")).rejects.toThrow("not defined");
    expect([await ids(20), await ids(30)]).toEqual([[21], []]);
  });

  it("starts a watch at exactly the state that it has read", async () => {
    await db.execute("INSERT INTO t VALUES (40, 0)");
    const increment = "UPDATE t SET v = v + 1 WHERE id = 40 RETURNING v";
    const writing = Promise.all(
      Array.from({ length: 3 }, async () => {
        for (let n = 0; n < 60; n += 1) await db.execute(increment);
      }),
    );
    for (let round = 0; round < 30; round += 1) {
      const watch = db.watch({ read: ({ query }) => query("SELECT v FROM t WHERE id = 40")[0]?.v });
      const { state } = (await watch.next()).value;
      await db.execute(increment);
      expect((await watch.next()).value).toMatchObject({
        command: { kind: "statements", statements: [{ sql: increment }] },
        result: [{ rows: [{ v: state + 1 }] }],
      });
    }
    await writing;
  });

  it("serves Drizzle", async () => {
    const t = sqliteTable("t", { id: integer().primaryKey(), v: blob({ mode: "buffer" }) });
    const other = alias(t, "other");
    const orm = drizzle(...sqlite.drizzleCallbacks(db), { schema: { t } });
    const rows = [
      { id: 50, v: Buffer.from("a") },
      { id: 51, v: null },
    ];
    const find = (id: number) => orm.query.t.findFirst({ where: eq(t.id, id) });
    expect(await orm.batch([orm.insert(t).values(rows).returning(), find(50), find(52)])).toEqual([
      rows,
      rows[0],
      undefined,
    ]);
    expect(
      await orm.select().from(t).innerJoin(other, eq(other.id, 51)).where(eq(t.id, 50)),
    ).toEqual([{ t: rows[0], other: rows[1] }]);
    expect(await orm.delete(t).where(eq(t.id, 50))).toMatchObject({ changes: 1 });
    expect(await find(50)).toBeUndefined();
    const error = await orm.transaction(async () => {}).catch((thrown) => thrown);
    expect(error.cause.message).toContain("drizzleDatabase(");
  });

  it("serves Kysely", async () => {
    const orm = new kysely.Kysely<{ t: { id: number } }>({
      dialect: sqlite.kyselyDialect(db, kysely),
    });
    expect(await orm.insertInto("t").values({ id: 60 }).executeTakeFirst()).toEqual({
      insertId: 60n,
      numInsertedOrUpdatedRows: 1n,
    });
    expect(await orm.selectFrom("t").select("id").where("id", "=", 60).execute()).toEqual([
      { id: 60 },
    ]);
    expect(await orm.introspection.getTables()).toMatchObject([{ name: "t" }]);
  });
});

it.each(["drizzle", "kysely"])("runs the %s example", async (name) => {
  const result = await runNode([`examples/sqlite/${name}.mjs`], {
    NORNICDB_DATA_DIR: scratchDirectory(),
  });
  expect(result).toEqual({ code: 0, out: "Ada 70\nBob 30\n", err: "" });
});

it("adopts a file with its WAL file, and leaves both untouched", async () => {
  const live = scratchDirectory();
  const crashed = scratchDirectory();
  const source = new Database(path.join(live, "app.db"));
  source.exec(`PRAGMA encoding = 'UTF-16'; PRAGMA page_size = 1024; PRAGMA journal_mode = WAL;
    PRAGMA wal_autocheckpoint = 0; PRAGMA user_version = 4; CREATE TABLE t (v);
    INSERT INTO t (rowid, v) VALUES (5, 'größe'), (9, hex(randomblob(6e5)))`);
  cpSync(live, crashed, { recursive: true });
  const files = () =>
    readdirSync(crashed).map((name) => readFileSync(path.join(crashed, name), "latin1"));
  const before = files();
  const options = { dataDir: scratchDirectory(), from: path.join(crashed, "app.db") };
  const db = await open(options);
  expect(contentOf(db.path)).toEqual(contentOf(source));
  expect(files()).toEqual(before);
  source.close();
  await db.execute("DELETE FROM t WHERE rowid = 9");
  await db.close();
  rmSync(options.from);
  expect(await (await open(options)).query("SELECT v FROM t")).toEqual([{ v: "größe" }]);
});

it("refuses to open what does not fit, and stays usable", async () => {
  const dataDir = scratchDirectory();
  const from = path.join(scratchDirectory(), "app.db");
  const fails = (options: object, message: string) =>
    expect(open({ dataDir, ...options })).rejects.toThrow(message);
  await fails({ migration: [] }, "did you mean migrations");
  await fails({ migrations: [TABLE, "VACUUM"] }, "migration 2 was not applied: VACUUM");
  await fails({ transactions: { f: async () => {} } }, "synchronous");
  await fails(
    {
      settings: {
        "cluster.mode": "multi_region",
        "cluster.region_id": "eu",
        "cluster.bind_addr": "127.0.0.1:7688",
      },
    },
    "without cluster.primary_region",
  );
  await fails({ from }, "ENOENT");
  writeFileSync(from, "text, and no database");
  await fails({ from }, "not a database");
  await fails(
    { migrations: [TABLE, `INSERT INTO t VALUES (1, 1); ${TABLE}`] },
    "migration 2 was not applied: table t",
  );
  await fails({ migrations: [`${TABLE} STRICT`] }, "migration 1 was edited");
  await fails({ from }, "is not empty");
  await expect(
    openStateMachine({ initial: () => ({}), apply: () => {} }, { dataDir }),
  ).rejects.toThrow("openSqlite");
  new Database(path.join(dataDir, "sqlite/main.db")).exec("INSERT INTO t VALUES (2, 2)").close();
  const db = await open({ dataDir, version: 2 });
  expect(await db.query("SELECT id FROM t")).toEqual([{ id: 2 }]);
  expect((await db.health()).reason).toContain("another program has written");
  await db.close();
  await expect(db.query("SELECT 1")).rejects.toMatchObject({ code: "CLOSED" });
  await fails({}, "needs version 2");
});
