import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { command, outcomeOf, Replica, sqlCommand } from "../../../test/support/sqlite/replica.ts";
import { contentOf } from "../../../test/support/sqlite/workload.ts";
import { Reader } from "../file/reader.ts";
import { checkLasting, classifyWrite } from "../sql/classify.ts";

const SCHEMA = `CREATE TABLE p (id INTEGER PRIMARY KEY);
  CREATE TABLE t (a TEXT NOT NULL, b INT, c UNIQUE);
  CREATE INDEX i ON t (b);
  CREATE VIEW v AS SELECT a FROM t;
  CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO p VALUES (NULL); END;
  CREATE TABLE w (k PRIMARY KEY, x) WITHOUT ROWID;
  CREATE TABLE e (k INTEGER PRIMARY KEY);
  CREATE VIRTUAL TABLE f USING fts5 (a);
  INSERT INTO t VALUES ('now', 1, 2), ('y', NULL, 1); INSERT INTO w VALUES (1, 2), (2, 1)`;
const ON = "PRAGMA writable_schema = ON";
const INSERT = "INSERT INTO t (a, b) VALUES ('z', 2)";
const edit = (name: string, from: string, to: string): string =>
  `UPDATE sqlite_master SET sql = replace(sql, '${from}', '${to}') WHERE name = '${name}'`;
const NULLABLE = edit("t", " NOT NULL", "");

function openAt(level = 12) {
  const replica = new Replica();
  const log = new Entries();
  onTestFinished(() => replica.destroy());
  const apply = (one) => {
    const logged = replica.writer.speculate((leader) => leader.execute([log.plain(one)]));
    return outcomeOf(replica.apply(logged)[0]);
  };
  replica.apply([log.level(level)]);
  apply(command(["migrate", 1, SCHEMA]));
  return { replica, apply, run: (...batch: string[]) => apply(sqlCommand(...batch)) };
}

it.each([
  [NULLABLE, "INSERT INTO t (b) VALUES (1)"],
  [edit("t", "b INT", "b INT CHECK (b < 2)"), INSERT],
  [edit("t", "b INT", "b REFERENCES p ON DELETE CASCADE"), "DELETE FROM p"],
  [edit("t", "c UNIQUE", "c UNIQUE, d DEFAULT 7"), "ALTER TABLE t ADD z"],
  [edit("t", "TABLE", "TABLE IF NOT EXISTS"), "ALTER TABLE t RENAME TO u"],
  [edit("w", "x)", "x NOT NULL)"), "INSERT INTO w VALUES (3, NULL)"],
  [edit("i", "INDEX", "UNIQUE INDEX"), "UPDATE t SET b = 1"],
  [edit("v", "SELECT a", "SELECT b"), "CREATE TABLE u AS SELECT * FROM v"],
  [edit("g", "NULL", "new.b + 7"), INSERT],
  [edit("missing", "a", "b"), INSERT],
  ["UPDATE main.sqlite_schema SET sql = replace(sql, 'TEXT', 'VARCHAR')", INSERT],
  [
    `WITH n(old) AS (SELECT name FROM pragma_table_info('t') WHERE cid = 1)
     UPDATE OR ABORT "SQLITE_MASTER" SET sql = replace(replace(sql, ' ' || old || ' ', ' z '), '(b)', '(z)')
     FROM n WHERE tbl_name = 't'`,
    "UPDATE t SET z = 5",
  ],
])("%s has SQLite's effect, also in a reader and after a snapshot", async (update, next) => {
  const { replica, run } = openAt();
  const reader = new Reader(replica.file);
  const oracle = new Database().unsafeMode().exec(`${SCHEMA}; ${ON}`);
  const copy = new Replica();
  onTestFinished(() => void [reader.connection.close(), oracle.close(), copy.destroy()]);
  const reads = ["SELECT * FROM t", "SELECT * FROM v", "PRAGMA table_info(t)"];
  for (const sql of reads) reader.query(sql, [], false);

  const { changes } = oracle.prepare(update).run();
  oracle.exec("PRAGMA writable_schema = RESET");
  expect(run(ON, update)[1][0]).toBe(changes);
  for (const sql of reads) expect(reader.query(sql, [], false)).toEqual(oracle.prepare(sql).all());
  let error = "";
  try {
    oracle.exec(next);
  } catch ({ code, message }) {
    error = `${code}: ${message}`;
  }
  expect(run(next)).toEqual(error || expect.any(Array));
  await copy.restoreFrom(replica);
  expect(contentOf(copy.file)).toEqual(contentOf(oracle));
});

it.each([
  [edit("t", "b INT", "b INT,,"), "syntax error"],
  [edit("t", "b INT", "b INT NOT NULL"), "NULL value in t.b"],
  [edit("t", "b INT", "b TEXT"), "integrity_check reports"],
  [edit("t", "b INT", "z INT"), "no such column: b"],
  [edit("t", "b INT", "b INT UNIQUE"), "has no index"],
  [edit("t", " UNIQUE", ""), "orphan index"],
  [edit("t", "b INT", "b INT CHECK (missing(b))"), "no such function"],
  [edit("t", "a TEXT", "a TEXT COLLATE missing"), "no such collation"],
  [edit("t", "b INT", "b INT CHECK (date(a))"), "non-deterministic use of date()"],
  [edit("t", "b INT", "b INT DEFAULT (sqlite_version())"), "sqlite_version()"],
  [edit("t", "b INT", "b INT DEFAULT (date(1, ''localtime''))"), "TZ=UTC"],
  [edit("t", "TABLE t", "TABLE u"), "malformed database schema"],
  [edit("t", "TABLE", "TEMP TABLE"), "must be a CREATE TABLE"],
  [edit("t", "UNIQUE)", "UNIQUE); DROP TABLE p"), "more than one statement"],
  [edit("e", "KEY)", "KEY) WITHOUT ROWID"), "WITHOUT ROWID cannot"],
  [edit("e", "KEY", "KEY AUTOINCREMENT"), "sqlite_sequence"],
  [edit("w", "k PRIMARY KEY", "k DEFAULT (?) PRIMARY KEY"), "not constant"],
  [edit("w", "PRIMARY KEY", "PRIMARY KEY DESC"), "PRIMARY KEY order"],
  [edit("i", "(b)", "(a)"), "missing from index"],
  [edit("i", "(b)", "(b) WHERE missing(b)"), "no such function"],
  [edit("v", "FROM t", "FROM _nornic_state"), "reserved"],
  [edit("g", "ON t", "ON p"), "malformed database schema"],
  [edit("f", "(a)", "(a, b)"), "virtual table"],
  [edit("f_content", "c0", "c0, c1"), "virtual table"],
  ["UPDATE sqlite_master SET sql = NULL WHERE name = 'i'", "must be a CREATE INDEX"],
  ["UPDATE sqlite_master SET sql = 'CREATE INDEX j ON t (c)' WHERE sql IS NULL", "by SQLite"],
  ["UPDATE sqlite_master SET name = 'j' WHERE name = 'i'", "only its column sql"],
  ["UPDATE sqlite_master SET rootpage = 2 WHERE name = 'i'", "rootpage"],
  ["DELETE FROM sqlite_master WHERE name = 'v'", "use DROP"],
  ["INSERT INTO sqlite_schema VALUES ('view', 'u', 'u', 0, '')", "dump.sql"],
  ["UPDATE temp.sqlite_master SET sql = ''", "may not be modified"],
])("%s is undone, and the next write succeeds", (update, reason) => {
  const { replica, run } = openAt();
  const before = contentOf(replica.file);
  expect(run("DELETE FROM p", ON, update)).toContain(reason);
  expect(contentOf(replica.file)).toEqual(before);
  expect(run(INSERT, "INSERT INTO f VALUES ('x')")).toHaveLength(2);
});

it("keeps the writer's guards in step with the edited schema", () => {
  const { run } = openAt();
  run("CREATE TABLE s (id INTEGER PRIMARY KEY AUTOINCREMENT)", "INSERT INTO s VALUES (~(1 << 63))");
  expect(run(ON, edit("s", "AUTOINCREMENT", ""))).toContain("would choose later rowids at random");
  run(ON, edit("t", "b INT", "b INT CHECK (date(b) IS NOT 0)"));
  expect(run("UPDATE t SET b = a")).toContain("date() in a CHECK constraint");
  expect(run(ON, edit("t", "date(b)", "b"), "UPDATE t SET b = a")).toHaveLength(3);
});

it("keeps the double-quoted strings of a file from another program, and accepts no new one", () => {
  const { replica, run } = openAt();
  run(
    `CREATE TABLE "q" ("a" NOT NULL CHECK ("q"."a" <> 'x'))`,
    `CREATE INDEX "j" ON "q" (a || 'x')`,
  );
  const requote = `UPDATE sqlite_schema SET sql = replace(sql, char(39), '"') WHERE tbl_name = 'q'`;
  replica.restart(() => new Database(replica.file).unsafeMode().exec(`${ON}; ${requote}`).close());
  expect(run(ON, edit("q", " NOT NULL", ""), edit("j", "INDEX", "UNIQUE INDEX"))).toHaveLength(3);
  expect(run("INSERT INTO q VALUES (NULL)")).toHaveLength(1);
  expect(run(ON, edit("q", '"x"', '"y"'))).toContain('no such column: "y"');
});

it("needs the pragma, which ends with its batch or migration", () => {
  const { run, apply } = openAt();
  const off = classifyWrite("PRAGMA writable_schema = 0").sql;
  const version = "PRAGMA schema_version = 99";
  expect(run(ON, "SELECT 1")).toHaveLength(2);
  for (const batch of [[NULLABLE], [ON, off, NULLABLE]])
    expect(run(...batch)).toBe("SQLITE_ERROR: table sqlite_master may not be modified");
  expect(run(version)).toContain("use user_version");
  expect(() => checkLasting(classifyWrite(ON))).toThrow("batch()");
  const script = `${ON}; ${NULLABLE}; ${version}; PRAGMA writable_schema = RESET`;
  expect(apply(command(["migrate", 2, script]))).toBe(true);
  expect(run("INSERT INTO t (b) VALUES (1)")).toHaveLength(1);
});

it("is refused by name below format level 12", () => {
  const { run, apply } = openAt(11);
  const state = { changes: 0, lastInsertRowid: "0", toggled: ["writable_schema"] } as const;
  for (const outcome of [
    run(ON, "SELECT 1"),
    apply(command(["migrate", 2, ON])),
    apply(command(["statement", NULLABLE, [], state])),
  ])
    expect(outcome).toMatch(/writable_schema.* needs format level 12/);
  expect(() => classifyWrite("PRAGMA temp.writable_schema = 0")).toThrow("only main");
});
