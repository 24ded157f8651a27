// Uses the features of node:sqlite or libsql that generated statements do not reach, and prints the
// outcome of each case as JSON. Usage: node adapter-cases.cjs DRIVER same|refused DATABASE

const fs = require("node:fs");
const path = require("node:path");
const { pathToFileURL } = require("node:url");
const { inspect } = require("node:util");

const [driver, group, file] = process.argv.slice(2);
const SCHEMA = `DROP TABLE IF EXISTS c; DROP TABLE IF EXISTS t; CREATE TABLE t (id INTEGER PRIMARY KEY, v);
  CREATE TABLE c (t REFERENCES t); INSERT INTO t (v) VALUES (1), (2), (3)`;

function attempt(work) {
  try {
    return work();
  } catch (error) {
    return failure(error);
  }
}

const failure = (error) => [error.constructor.name, error.message, { ...error }];
const each = (list, work) => list.map((one) => attempt(() => work(one)));

function afterSchemaChanges(db, other) {
  const changes = [
    [db, "SELECT 1"],
    [other, "ALTER TABLE c ADD u"],
    [db, "BEGIN; ALTER TABLE c ADD w"],
    [db, "ROLLBACK"],
    [other, "DROP TABLE c"],
  ];
  return each(changes, ([handle, change]) => {
    handle.exec(change);
    // SQLite notices another connection's change when it next runs a query.
    db.prepare("SELECT count(*) FROM t").get();
    return db
      .prepare("SELECT * FROM c")
      .columns()
      .map(({ name }) => name);
  });
}

function nodeSqlite() {
  const sqlite = require("node:sqlite");
  const { DatabaseSync, StatementSync, backup } = sqlite;
  const open = (options = {}) => new DatabaseSync(file, options);
  const values = [true, undefined, new ArrayBuffer(1), new DataView(new ArrayBuffer(2)), [1], {}];
  const same = {
    async "every way to load it"() {
      const imported = await import("node:sqlite");
      return [imported, imported.default, process.getBuiltinModule("node:sqlite")].map((one) => [
        Object.keys(one),
        new one.DatabaseSync(file).prepare("SELECT count(*) FROM t").get(),
      ]);
    },
    "forms of the path": () =>
      each([Buffer.from(file), pathToFileURL(file), `file:${file}`, `./${file}`], (name) => {
        const db = new DatabaseSync(name);
        return [db.prepare("SELECT count(*) FROM t").get(), db.location() === path.resolve(file)];
      }),
    "a read-only URI"() {
      const db = new DatabaseSync(`${pathToFileURL(file)}?mode=ro`);
      return [db.prepare("SELECT v FROM t").all(), attempt(() => db.exec("DELETE FROM t"))];
    },
    "classes and their members"(db) {
      class Own extends DatabaseSync {
        prepare(sql) {
          return super.prepare(`SELECT ${sql}`);
        }
      }
      const statement = new Own(file).prepare("v FROM t");
      const members = (object) =>
        ["serialize", "createTagStore", "stat", "close"].map((name) => typeof object[name]);
      return [
        [db instanceof DatabaseSync, statement instanceof StatementSync, statement.all()],
        [Object.keys(db), members(db), members(statement), db.constructor.name],
        attempt(() => DatabaseSync(file)),
      ];
    },
    "invalid options": () =>
      each([null, 1, { open: 1 }, { timeout: 0.5 }, { readBigInts: "" }], (options) => {
        new DatabaseSync(file, options).close();
      }),
    options: () =>
      each(
        [
          { readOnly: true },
          { enableForeignKeyConstraints: false, timeout: 7 },
          { readBigInts: true, returnArrays: true },
          { enableDoubleQuotedStringLiterals: true },
          { allowBareNamedParameters: false, allowExtension: true },
          { allowUnknownNamedParameters: true, defensive: false },
        ],
        (options) => {
          const db = open(options);
          return [
            each(["PRAGMA busy_timeout", `SELECT "v", "w" FROM t`], (sql) => db.prepare(sql).get()),
            each([{ a: 1 }, { ":a": 1, b: 2 }], (named) => db.prepare("SELECT :a").get(named)),
            each(["INSERT INTO c VALUES (9)", `SELECT "x"`], (sql) => db.exec(sql)),
            attempt(() => db.prepare(`DELETE FROM c WHERE t <> "x"`).run().changes),
            db.prepare("SELECT 1").run().changes,
          ];
        },
      ),
    "options of a statement": (db) => [
      each([{ readBigInts: true }, { returnArrays: true }, { readBigInts: 1 }], (options) =>
        db.prepare("SELECT v FROM t", options).get(),
      ),
      attempt(() => db.prepare("SELECT 1").setReadBigInts(1)),
    ],
    "open and close"() {
      const db = open({ open: false });
      const calls = () => [
        db.isOpen,
        each([() => db.isTransaction, () => db.exec(""), () => db.prepare("SELECT 1").get()], (f) =>
          f(),
        ),
      ];
      const before = [calls(), attempt(() => db.close()), db.open(), attempt(() => db.open())];
      const statement = db.prepare("SELECT v FROM t");
      const rows = statement.iterate();
      rows.next();
      db.exec("BEGIN; DELETE FROM t");
      db[Symbol.dispose]();
      const closed = [calls(), attempt(() => rows.next())];
      db.open();
      return [before, closed, attempt(() => statement.get()), db.prepare("SELECT v FROM t").all()];
    },
    "unusual values": (db) => [
      each([...values, "\ud800"], (v) => db.prepare("SELECT ? AS a, ? AS b").get(1, v)),
      db.prepare("SELECT hex(?2) AS h, ?1 IS NULL AS n").get({ "?2": "a\0b" }),
      db.prepare("SELECT 1 AS a, 2 AS a, 3 AS constructor, 4 AS __proto__").get(),
      each(["9007199254740991", "9007199254740992"], (n) => db.prepare(`SELECT ${n}`).get()),
      attempt(() => db.prepare("INSERT INTO t VALUES (9007199254740993, 0)").run().lastInsertRowid),
    ],
    "the text of a statement": (db) =>
      each([" SELECT ?; SELECT", "SELECT ? -- ;", "SELECT ? /* ; */ ;", "-- none", 1], (sql) => {
        const statement = db.prepare(sql);
        return [statement.sourceSQL, statement.get("it's"), statement.expandedSQL];
      }),
    "writes during an iteration"(db) {
      const seen = [];
      for (const { id } of db.prepare("SELECT id FROM t").iterate()) {
        db.prepare("UPDATE t SET v = v * 2 WHERE id = ?").run(id);
        seen.push(db.prepare("SELECT sum(v) FROM t").get());
      }
      const rows = db.prepare("SELECT v FROM t").iterate();
      return [seen, rows.next(), rows.return(), rows.next(), rows instanceof Iterator];
    },
    "statements of one text"(db) {
      const [first, second] = [db.prepare("SELECT * FROM t"), db.prepare("SELECT * FROM t")];
      first.setReturnArrays(true);
      const rows = first.iterate();
      return [second.get(), rows.next(), second.all(), [...rows], afterSchemaChanges(db, open())];
    },
    "a second handle meets the lock"(db) {
      db.exec("BEGIN IMMEDIATE");
      return attempt(() => open().exec("DELETE FROM t"));
    },
    functions(db) {
      db.function("describe", (a, b) => inspect([a, b]));
      db.function("big", { useBigIntArguments: true, varargs: true }, (...all) => inspect(all));
      const select = (sql) => db.prepare(`SELECT ${sql} AS r FROM t`).get();
      return [
        each(["describe(v, x'01')", "describe(1)", "big(v, 0.5)"], select),
        each([...values, 1n, 2n ** 64n, Promise.resolve()], (value) => {
          db.function("value", () => value);
          return select("value()");
        }),
        each([[1], ["f"], ["f", { varargs: 1 }, () => {}]], (args) => db.function(...args)),
      ];
    },
    aggregates(db) {
      const step = (total, v) => (v === 2 ? undefined : (total ?? 100) + v);
      db.aggregate("a", { start: 0, step });
      const inverse = (all, _) => all.slice(1);
      db.aggregate("w", {
        start: () => [],
        step: (all, v) => [...all, v],
        inverse,
        result: String,
      });
      const window = "w(v) OVER (ORDER BY id ROWS 1 PRECEDING)";
      return each(["a(v)", window], (sql) => db.prepare(`SELECT ${sql} FROM t`).all());
    },
    "tag store"(db) {
      const sql = db.createTagStore(2);
      return [
        sql.run`INSERT INTO t (v) VALUES (${Buffer.of(1)})`,
        sql.all`SELECT v FROM t WHERE id > ${2}`,
        [...sql.iterate`SELECT v FROM t WHERE id = ${1}`],
        each([() => sql.get`SELECT ${{}}`, () => sql.get`SELECT ?`, () => sql.get("")], (f) => f()),
        [sql.size, sql.capacity, sql.db === db, sql.clear(), sql.size],
      ];
    },
    async backup(db) {
      const copy = `${file}.copy`;
      fs.rmSync(copy, { force: true });
      const reports = [];
      const pages = await backup(db, copy, { rate: 1, progress: (one) => reports.push(one) });
      const tables = new DatabaseSync(copy).prepare("SELECT name FROM sqlite_schema").all();
      return [
        tables,
        reports.length === pages - 1,
        attempt(() => backup(db, copy, { rate: "" })),
        await backup(db, "missing/copy").catch(failure),
      ];
    },
    serialize(db) {
      const copy = new DatabaseSync(":memory:");
      copy.deserialize(db.serialize());
      return copy.prepare("SELECT v FROM t").all();
    },
  };
  const refused = {
    "createSession()": (db) => db.createSession(),
    "applyChangeset()": (db) => db.applyChangeset(Buffer.of()),
    "loadExtension()": () => open({ allowExtension: true }).loadExtension("missing"),
    "a backup into the replicated file": () => backup(new DatabaseSync(":memory:"), file),
    ...(DatabaseSync.prototype.setAuthorizer && {
      "setAuthorizer()": (db) => db.setAuthorizer(() => 0),
      "deserialize()": (db) => db.deserialize(db.serialize()),
      "the option limits": () => open({ limits: { column: 5 } }),
      "a change of limits": (db) => Object.assign(db.limits, { column: 5 }),
    }),
    ...(DatabaseSync.prototype.createModule && {
      "createModule()": (db) => db.createModule("m", {}),
      "stat()": (db) => db.prepare("SELECT 1").stat("run"),
    }),
  };
  return { open, same, refused };
}

function libsql() {
  const Database = require("libsql");
  const { createClient } = require("@libsql/client");
  const open = (options) => new Database(file, options);
  const same = {
    options: () => [open(), open({ timeout: 7 })].map((db) => db.pragma("busy_timeout")),
    "classes and their members": (db) => [
      [db instanceof Database, db.open, db.memory, db.maxWriteReplicationIndex()],
      each([1, "", "-- none"], (sql) => db.prepare(sql).run()),
      attempt(() => db.prepare("SELECT 1").raw(1)),
    ],
    "a parameter keeps its value"(db) {
      const statement = db.prepare("SELECT ?, ?").raw();
      return [statement.all(1, 2), statement.all(3), statement.all(4, 5, 6)];
    },
    "more rows than one page": (db) =>
      db
        .prepare("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 250) SELECT i FROM n")
        .pluck()
        .all()
        .join(),
    "ordinary SQL that resembles its own"(db) {
      db.exec(
        "CREATE TABLE float32 (random, rowid, a FLOAT8, b 'f32_blob(1)'); DROP TABLE float32",
      );
    },
    "a second handle meets the lock"(db) {
      db.exec("BEGIN IMMEDIATE");
      return attempt(() => open().exec("DELETE FROM t"));
    },
    "a query after schema changes": (db) => afterSchemaChanges(db, open()),
    "a closed handle"() {
      const db = open();
      db.close();
      return each([() => db.exec(""), () => db.prepare("SELECT 1"), () => db.close()], (f) => f());
    },
    async promises() {
      const db = new (require("libsql/promise"))(file);
      await db.exec("INSERT INTO t (v) VALUES (x'01')");
      const rows = await (await db.prepare("SELECT v FROM t WHERE id > ?")).all(2);
      return [rows, await db.exec("INSERT INTO c VALUES (9)").catch(failure)];
    },
    async client() {
      const client = createClient({ url: `file:${file}` });
      const insert = { sql: "INSERT INTO t (v) VALUES (:v)", args: { v: new Uint8Array([1]) } };
      const outcomes = [await client.batch([insert, "SELECT * FROM t"], "write")];
      outcomes.push(await client.batch([insert, "INSERT INTO c VALUES (9)"]).catch(failure));
      outcomes.push(await client.migrate(["INSERT INTO c VALUES (9)"]));
      for (const mode of ["write", "deferred", "read"]) {
        const transaction = await client.transaction(mode);
        outcomes.push(await transaction.execute(mode === "read" ? "SELECT * FROM c" : insert));
        outcomes.push(await client.execute("SELECT count(*) FROM t"));
        await (mode === "deferred" ? transaction.rollback() : transaction.commit());
      }
      return outcomes;
    },
  };
  const refused = {
    encryptionKey: () => open({ encryptionKey: "secret" }),
    syncUrl: () => open({ syncUrl: "http://127.0.0.1:1" }),
    "sync()": (db) => db.sync(),
    "authorizer()": (db) => db.authorizer({}),
    "loadExtension()": (db) => db.loadExtension("missing"),
    "libSQL's RANDOM ROWID": (db) => db.exec("DELETE FROM t; CREATE TABLE r (a) RANDOM ROWID"),
    "libSQL's ALTER COLUMN": (db) => db.prepare("ALTER TABLE t ALTER COLUMN v TO v TEXT"),
    "libSQL's vector type F32_BLOB": (db) => db.exec("ALTER TABLE t ADD e f32_blob(3)"),
    "libSQL's vector32()": (db) => db.prepare("INSERT INTO t (v) VALUES (vector32('[1]'))"),
    "libSQL's libsql_vector_idx()": (db) => db.exec("CREATE INDEX i ON t (libsql_vector_idx(v))"),
    "libSQL's vector_top_k()": (db) => db.prepare("SELECT * FROM vector_top_k('i', '[1]', 1)"),
  };
  return { open, same, refused };
}

async function main() {
  const cases = driver === "libsql" ? libsql() : nodeSqlite();
  const outcomes = {};
  for (const [title, run] of Object.entries(cases[group])) {
    const db = cases.open();
    db.exec(SCHEMA);
    const outcome = await (async () => run(db))().catch(failure);
    if (db.inTransaction ?? db.isTransaction) db.exec("ROLLBACK");
    const rows = db.prepare("SELECT count(*) AS n FROM t").get().n;
    outcomes[title] = { outcome: inspect(outcome, { depth: null }), rows };
    db.close();
  }
  console.log(JSON.stringify(outcomes));
}

void main();
