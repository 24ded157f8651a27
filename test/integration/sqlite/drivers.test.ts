/** What the drivers do differently from the real ones, on a single node. */

import path from "node:path";
import RealDatabase from "better-sqlite3";
import { DataTypes, Sequelize } from "sequelize";
import { expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";
import { driversOn, FILE, promised } from "../../support/sqlite/drivers.ts";

const withCode = (code: string) => expect.objectContaining({ code });
const column = (db, sql = "SELECT v FROM t") => db.prepare(sql).pluck().all();

async function start() {
  const drivers = driversOn((await clusterEnvironments("standalone"))[0]);
  expect(() => new drivers.Database(FILE, { fileMustExist: true })).toThrow(
    withCode("SQLITE_CANTOPEN"),
  );
  const db = new drivers.Database(FILE).exec("CREATE TABLE t (v); INSERT INTO t VALUES ('Ab')");
  return { ...drivers, db };
}

it("the handles of one thread lock each other as on a file in WAL mode", async () => {
  const { Database, sqlite3, db } = await start();
  const write = "INSERT INTO t VALUES (1)";
  const read = "SELECT count(*) FROM t";
  const schedule = [
    `a BEGIN, b ${write}, a ${read}, a ${write}, a COMMIT`,
    `a BEGIN, a ${read}, b ${write}, a ${read}, a ${write}, a ROLLBACK`,
    `a BEGIN, b BEGIN, b ${write}, a ${write}, b COMMIT, a ROLLBACK`,
    `a BEGIN, a ${write}, b ${write}, b BEGIN IMMEDIATE, b ${read}, a COMMIT, b ${read}`,
    `a BEGIN IMMEDIATE, b ${write}, r BEGIN, r ${read}, a ${write}, a COMMIT, r ${read}, r ${write}, r COMMIT`,
    "r CREATE TABLE IF NOT EXISTS t (v), r CREATE TABLE u (v)",
  ].flatMap((line) => line.split(", "));
  const run = (file: string) => {
    const handles = {
      a: new Database(file, { timeout: 0 }),
      b: new Database(file, { timeout: 0 }),
      r: new Database(file, { readonly: true }),
    };
    return schedule.map((step) => {
      try {
        const statement = handles[step[0]].prepare(step.slice(2));
        return [step, statement.reader ? statement.get() : statement.run()];
      } catch ({ code, message }) {
        return [step, code, message];
      }
    });
  };
  const plain = path.join(scratchDirectory(), "plain.db");
  new RealDatabase(plain)
    .exec("PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT 1 AS v")
    .close();
  expect(run(FILE)).toEqual(run(plain));

  db.exec("DELETE FROM t");
  const handles = [1, 2, 3].map(() => new sqlite3.Database(FILE).configure("busyTimeout", 60_000));
  await promised(handles[0], "exec", `BEGIN; ${read}`);
  await promised(handles[1], "run", write);
  await promised(handles[0], "run", "COMMIT");
  await Promise.all(
    handles.map((one) => promised(one, "exec", "BEGIN; UPDATE t SET v = v + 1; COMMIT")),
  );
  expect(column(db)).toEqual([4]);
});

it("a function of the application runs in local reads, and no statement runs without it", async () => {
  const { db, node } = await start();
  db.exec(`CREATE VIEW matching AS SELECT v FROM t WHERE v REGEXP 'ab';
    CREATE VIEW outer_view AS SELECT * FROM matching;
    CREATE TABLE checked (v CHECK (v REGEXP 'ab'));
    CREATE TABLE parent (id INTEGER PRIMARY KEY);
    CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE);
    CREATE TRIGGER copy AFTER DELETE ON child BEGIN INSERT INTO checked VALUES ('AB'); END`);
  db.function("regexp", (pattern, text) => Number(new RegExp(pattern, "i").test(text)));
  db.aggregate("joined", { start: "", step: (all, one) => all + one });
  const query = db.prepare("SELECT joined(v) FROM outer_view").pluck();
  expect(query.get()).toBe("Ab");
  expect(db.transaction(() => query.get())()).toBe("Ab");
  for (const sql of [
    "DELETE FROM t WHERE v REGEXP 'ab'",
    "INSERT INTO t SELECT * FROM outer_view",
    "INSERT INTO checked VALUES ('AB')",
    "DELETE FROM parent",
  ])
    expect(() => db.exec(sql), sql).toThrow(/function regexp\(\).* not supported/);
  expect(() => db.exec("INSERT INTO t SELECT joined(v) FROM t")).toThrow(/function joined\(\)/);
  db.exec("BEGIN; INSERT INTO t VALUES ('AB')");
  expect(() => column(db, "SELECT * FROM outer_view")).toThrow(/function regexp\(\)/);
  db.exec("COMMIT");

  // As before a snapshot replaces the file.
  const rows = db.prepare("SELECT * FROM t").iterate();
  rows.next();
  node.file.recall();
  expect(() => rows.next()).toThrow(withCode("SQLITE_ABORT"));
  expect(query.get()).toBe("AbAB");
});

it("copies are plain files, and what cannot be replicated changes nothing", async () => {
  const { db, sqlite3, node } = await start();
  const other = new sqlite3.Database(FILE);
  const directory = scratchDirectory();
  const files = ["a", "b", "c"].map((name) => path.join(directory, name));
  await promised(other.backup(files[0]).step(-1).step(1), "finish");
  await promised(other, "run", "VACUUM INTO ?", files[1]);
  const image = db.serialize();
  await db.backup(files[2], {
    progress: () => db.prepare("UPDATE t SET v = v || 'x'").run().changes,
  });
  for (const source of [...files, image]) {
    const copy = new RealDatabase(source);
    expect(column(copy, "SELECT name FROM sqlite_schema UNION ALL SELECT v FROM t")).toEqual([
      "t",
      "Ab",
    ]);
    copy.close();
  }

  for (const file of [FILE, node.file.path])
    await expect(db.backup(file)).rejects.toThrow(/into the replicated file/);
  for (const [sql, name] of [
    ["ATTACH ':memory:' AS m", /ATTACH/],
    ["CREATE TEMP TABLE m (v)", /TEMP/],
  ]) {
    expect(() => db.exec(`DELETE FROM t; ${sql}`)).toThrow(name);
    await expect(promised(other, "exec", `DELETE FROM t; ${sql}`)).rejects.toThrow(name);
  }
  expect(() => db.loadExtension("vec")).toThrow(/loadExtension\(\) is not supported/);
  expect(() => other.on("change", () => {})).toThrow(/"change" is not supported/);
  other.prepare("");
  await promised(other, "close");

  db.exec("CREATE TABLE d (id INTEGER PRIMARY KEY, p REFERENCES d DEFERRABLE INITIALLY DEFERRED)");
  expect(() => db.exec("BEGIN; INSERT INTO d VALUES (1, 2); COMMIT")).toThrow(
    withCode("SQLITE_CONSTRAINT_FOREIGNKEY"),
  );
  expect(() => db.exec("DELETE FROM t")).toThrow(withCode("SQLITE_ABORT_ROLLBACK"));
  expect(column(db.exec("ROLLBACK"))).toHaveLength(1);
});

it("a subclass opens both kinds of file, and reads its writes during an iteration", async () => {
  const { Database } = await start();
  class Store extends Database {
    copyRows() {
      this.unsafeMode().exec("CREATE TABLE a AS SELECT 1 AS v UNION SELECT 2; CREATE TABLE b (v)");
      return Array.from(this.prepare("SELECT v FROM a").iterate(), (row) => {
        this.prepare("INSERT INTO b VALUES (:v)").run(row);
        return column(this, "SELECT v FROM b");
      });
    }
  }
  for (const file of [FILE, ":memory:"]) expect(new Store(file).copyRows()).toEqual([[1], [1, 2]]);
});

it("Sequelize receives the ids of a bulk insert, however a bundler names the classes", async () => {
  const { sqlite3 } = await start();
  const sequelize = new Sequelize({
    dialect: "sqlite",
    storage: FILE,
    dialectModule: sqlite3,
    logging: false,
  });
  const notes = await sequelize.define("note", { text: DataTypes.TEXT }).sync();
  expect(await notes.bulkCreate([{ text: "a" }, { text: "b" }])).toMatchObject([
    { id: 1 },
    { id: 2 },
  ]);
  await sequelize.close();
});

it("prepare() follows each schema change of a transaction, and each rollback", async () => {
  const { db } = await start();
  const names = (script: string) =>
    db
      .exec(script)
      .prepare("SELECT * FROM t")
      .columns()
      .map(({ name }) => name)
      .join();
  expect(names("BEGIN; ALTER TABLE t ADD a")).toBe("v,a");
  expect(names("SAVEPOINT s; ALTER TABLE t ADD b")).toBe("v,a,b");
  expect(names("ROLLBACK TO s")).toBe("v,a");
  expect(names("ROLLBACK; BEGIN; CREATE TABLE u (v)")).toBe("v");
});
