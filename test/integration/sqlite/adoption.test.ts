import path from "node:path";
import Database from "better-sqlite3";
import { expect, it, onTestFinished, vi } from "vitest";
import { Scans } from "../../../pkg/sqlite/replica/scans.ts";
import { clusterEnvironments, type LogLine } from "../../harness/embedded-cluster.ts";
import { BUILT, open, scratchDirectory } from "../../support/sqlite/cluster.ts";

const TABLE = "CREATE TABLE t (price)";

/** Writes the file as a program would that has its own function, and enforces no foreign keys. */
function write(sql: string, file = path.join(scratchDirectory(), "app.db")): string {
  new Database(file)
    .unsafeMode()
    .function("title_sort", { deterministic: true }, (title) => title)
    .exec(`PRAGMA foreign_keys = OFF; PRAGMA writable_schema = ON; ${sql}`)
    .close();
  return file;
}

it("adopts nothing if a migration fails, and reports a source that changes later", async () => {
  const from = write(`${TABLE}; INSERT INTO t VALUES (1); CREATE TABLE b AS SELECT zeroblob(2e6)`);
  const options = {
    dataDir: scratchDirectory(),
    from,
    migrations: ["ALTER TABLE t ADD a"],
    baseline: 0,
  };
  await expect(
    open({ ...options, migrations: [...options.migrations, "DROP TABLE typo"] }),
  ).rejects.toThrow("migration 2 was not applied: no such table");
  write("INSERT INTO t VALUES (2)", from);
  const start = async () => {
    const db = await open(options);
    expect(await db.query("SELECT price FROM t")).toEqual([{ price: 1 }, { price: 2 }]);
    const { reason } = await db.health();
    await db.close();
    return reason;
  };
  expect([await start(), await start()]).toEqual([null, null]);
  write("INSERT INTO t VALUES (3)", from);
  expect(await start()).toContain("differs from the file that was adopted");
});

it("starts, and reports it, if the adopted source was empty and now has data", async () => {
  const options = { dataDir: scratchDirectory(), from: write("") };
  await (await open(options)).close();
  write(TABLE, options.from);
  const db = await open(options);
  expect((await db.health()).reason).toContain("differs from the file that was adopted");
});

it("prefers one node's data to the empty files of the others", async () => {
  const [a, b] = await clusterEnvironments("ha_standby");
  const nodes = await Promise.all([
    open({ env: a, from: write("") }),
    open({ env: b, from: write(`${TABLE}; INSERT INTO t VALUES (1)`) }),
  ]);
  for (const db of nodes) {
    expect(await db.query("SELECT * FROM t")).toEqual([{ price: 1 }]);
    expect(`${(await db.health()).reason}`).not.toContain("adopted");
  }
});

it("skips the migrations that the file already contains", async () => {
  const migrations = [TABLE, "UPDATE t SET price = price * 100", "ALTER TABLE t ADD a"];
  const from = write(`${TABLE}; INSERT INTO t VALUES (500)`);
  const options = { dataDir: scratchDirectory(), from, migrations };
  await expect(open(options)).rejects.toThrow(/already exists.*"baseline"/);
  await expect(open({ ...options, migrations: migrations.slice(1) })).rejects.toThrow(
    /was not adopted.*would run again.*"baseline"/,
  );
  await expect(open({ ...options, baseline: 4 })).rejects.toThrow("from 0 to 3");
  await expect(open({ ...options, baseline: 2, from: undefined })).rejects.toThrow('"from"');
  await expect(open({ ...options, baseline: 2, from: write("") })).rejects.toThrow("is empty");
  await (await open({ ...options, baseline: 2 })).close();
  await expect(
    open({ ...options, migrations: [...migrations, "DROP TABLE t"], baseline: 4 }),
  ).rejects.toThrow("has only 3");
  const db = await open(options);
  expect(await db.query("SELECT * FROM t")).toEqual([{ price: 500, a: null }]);
  expect((await db.health()).reason).toBeNull();
});

it.each([
  ["JST-9", 7],
  ["UTC", 4],
])("with TZ=%s, names exactly the %i tables that reject a write", async (zone, count) => {
  vi.stubEnv("TZ", zone);
  onTestFinished(() => void vi.unstubAllEnvs());
  const from =
    write(`CREATE TABLE sound (a UNIQUE, b DEFAULT (datetime('now', 'utc')), c DEFAULT word);
    CREATE VIEW readable AS SELECT datetime(a, 'localtime') FROM sound;
    CREATE VIRTUAL TABLE search USING fts5 (a);
    CREATE TABLE child (a REFERENCES sound (a) ON DELETE CASCADE); INSERT INTO child VALUES (7);
    CREATE TABLE zoned (a, b DEFAULT (datetime('now', 'localtime')));
    CREATE TABLE shifted (a, b DEFAULT (datetime('2020-01-01', 'utc')));
    CREATE TABLE stamped (a);
    CREATE TRIGGER s AFTER UPDATE ON Stamped BEGIN SELECT date('now', 'localtime'); END;
    CREATE TABLE books (a); CREATE TRIGGER b AFTER DELETE ON books BEGIN SELECT title_sort(1); END;
    CREATE TABLE quoted (a); CREATE TRIGGER q AFTER UPDATE OF a ON quoted BEGIN SELECT "x"; END;
    CREATE TABLE fixed (a); CREATE TRIGGER f AFTER INSERT ON fixed BEGIN SELECT "x"; END;
    CREATE INDEX years ON sound (strftime('%Y', "a"));
    UPDATE sqlite_schema SET sql = replace(sql, char(39), '"') WHERE name = 'years';
    CREATE TABLE orphan (a REFERENCES missing);
    CREATE TABLE loose (a REFERENCES books (a))`);
  const lines: LogLine[] = [];
  const db = await open(
    { dataDir: scratchDirectory(), from, migrations: ["DROP TRIGGER f"], baseline: 0 },
    lines,
  );
  const failing: string[] = [];
  for (const name of "books child fixed loose orphan quoted search shifted sound stamped zoned".split(
    " ",
  )) {
    await db
      .batch([
        `INSERT INTO ${name} (a) VALUES (NULL)`,
        `UPDATE ${name} SET a = NULL`,
        `DELETE FROM ${name}`,
      ])
      .catch(() => failing.push(name));
  }
  const logged = (name: string) => lines.filter(({ event }) => event === name);
  expect(failing).toHaveLength(count);
  expect(logged("sqlite_table_unsupported").map(({ table }) => table)).toEqual(failing);
  expect(logged("sqlite_table_unsupported")[0]?.message).toContain("title_sort");
  expect(logged("sqlite_foreign_keys_enforced")).toMatchObject([
    { violating: "child", cascading: "child" },
  ]);
});

it("refuses a file that it cannot verify, and names every such table", async () => {
  const from = write(`CREATE TABLE a (x); CREATE INDEX i ON a (title_sort(x));
    CREATE TABLE b (x UNIQUE COLLATE nocase);
    UPDATE sqlite_schema SET sql = replace(sql, 'nocase', 'icu');
    INSERT INTO sqlite_schema VALUES ('table', 'c', 'c', 0, 'CREATE VIRTUAL TABLE c USING vec0 (x)')`);
  await expect(open({ dataDir: scratchDirectory(), from })).rejects.toThrow(
    /table a: .*title_sort.*table b: .*icu.*table c: .*vec0/,
  );
});

it("finishes the copy of the source while a snapshot replaces the replica", async () => {
  const file = write(TABLE);
  const program = new URL("sqlite-worker.js", BUILT);
  const scans = new Scans({ file, program, replacing: () => undefined });
  const copy = scans.onOtherFile((calls) => calls.call("copySource", [file, `${file}.copy`]));
  await scans.interrupt();
  expect(await copy).toMatchObject({ isEmpty: false });
});
