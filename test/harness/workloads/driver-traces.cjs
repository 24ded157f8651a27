// Runs generated calls on a SQLite driver, and records what an application can observe.
// As a program: node driver-traces.cjs DRIVER DATABASE STEPS RESULT

const fs = require("node:fs");
const { createRequire } = require("node:module");
const path = require("node:path");
const { inspect } = require("node:util");
const v8 = require("node:v8");
const { countPipes } = require("./driver-pipes.cjs");

/** Runs on a handle of its own, because dropping a table changes the counters. */
const RESET =
  "DROP TABLE IF EXISTS c; DROP TABLE IF EXISTS p; DROP TABLE IF EXISTS x; PRAGMA user_version = 0";
const SCHEMA = `PRAGMA journal_mode = WAL;
  CREATE TABLE p (id INTEGER PRIMARY KEY, v UNIQUE, t TEXT CHECK (t IS NOT 'bad'));
  CREATE TABLE c (p REFERENCES p ON DELETE CASCADE, v NOT NULL)`;

/** Shows prototypes, -0 and the class of a blob, which JSON would lose. */
const show = (value) => inspect(value, { depth: null, breakLength: Number.POSITIVE_INFINITY });

/** Traces a driver whose calls return their results. */
function traceBlocking(open, steps, { perform, transaction, isInTransaction }) {
  const resetter = open();
  resetter.exec(RESET);
  resetter.close();
  const db = open();
  db.exec(SCHEMA);
  const trace = steps.map((step) => {
    const seen = [];
    const body = () => {
      seen.push(perform(db, step));
      if (step.wrapper === "throw") throw new Error("undo");
    };
    const endsTransaction = /RELEASE|ROLLBACK TO|^(COMMIT|END|ROLLBACK)/.test(step.statement.sql);
    try {
      if (step.wrapper === "none" || endsTransaction) body();
      else transaction(db, body);
    } catch (error) {
      seen.push([error.constructor.name, error.message, { ...error }]);
    }
    return show([...seen, isInTransaction(db)]);
  });
  db.close();
  return trace;
}

function betterSqlite3(Database, file, steps) {
  return traceBlocking(() => new Database(file), steps, {
    transaction: (db, body) => db.transaction(body)(),
    isInTransaction: (db) => db.inTransaction,
    perform(db, { statement: { sql, args }, method, mode }) {
      if (method === "exec") return db.exec(sql) === db;
      const prepared = db.prepare(sql);
      const { reader, readonly } = prepared;
      if (!reader)
        return [readonly, method === "bind" ? prepared.bind(...args).run() : prepared.run(...args)];
      if (mode) prepared[mode]();
      const result = prepared[method](...args);
      return [
        readonly,
        method === "bind" ? result.all() : method === "iterate" ? [...result] : result,
      ];
    },
  });
}

/** The trace has one element for each callback, in their order, with the number of its step. */
async function sqlite3({ Database }, file, steps) {
  const close = (db) => new Promise((resolve) => db.close(resolve));
  await close(new Database(file).exec(RESET));
  const db = new Database(file).serialize().exec(SCHEMA);
  const trace = [];
  for (const [at, { statement, method }] of steps.entries()) {
    const { sql, args } = statement;
    const done = function (error, ...results) {
      const outcome = error
        ? [error.code, error.errno, error.message]
        : [error, this?.lastID, this?.changes];
      trace.push([at, method, sql, outcome, results]);
    };
    if (method === "exec") db.exec(sql, done);
    else if (method === "prepare")
      db.prepare(sql, done)
        .get(...args, done)
        .reset(done)
        .all(...args, done)
        .get(done)
        .finalize(done);
    else if (method !== "each") db[method](sql, ...args, done);
    else {
      // The real package delivers these rows independently of its other callbacks.
      const rows = [];
      db.each(sql, ...args, (error, row) => rows.push(error?.message ?? row)).wait(() =>
        trace.push([at, method, sql, rows]),
      );
    }
  }
  await close(db);
  return trace.map(show);
}

function nodeSqlite({ DatabaseSync }, file, steps) {
  return traceBlocking(() => new DatabaseSync(file), steps, {
    transaction: inSavepoint,
    isInTransaction: (db) => db.isTransaction,
    perform(db, { statement: { sql, args }, method, mode }) {
      if (method === "exec") return db.exec(sql);
      const prepared = db.prepare(sql);
      if (mode) prepared[mode](mode !== "setAllowBareNamedParameters");
      const result = prepared[method](...args);
      // Their order differs between versions.
      if (method === "run") return [result.changes, result.lastInsertRowid];
      return [method === "iterate" ? [...result] : result, prepared.sourceSQL];
    },
  });
}

function libsql(Database, file, steps) {
  return traceBlocking(() => new Database(file), steps, {
    transaction: inSavepoint,
    isInTransaction: (db) => db.inTransaction,
    perform(db, { statement: { sql, args }, method, mode }) {
      if (method === "exec") return db.exec(sql);
      const prepared = db.prepare(sql);
      if (mode) prepared[mode]();
      // The real `run()` leaves a statement that returns rows unfinished, with its locks.
      const result = prepared[method === "run" && prepared.reader ? "all" : method](...args);
      for (const timed of [result, result?._metadata])
        if (timed?.duration !== undefined) timed.duration = typeof timed.duration;
      return [prepared.reader, method === "iterate" ? [...result] : result];
    },
  });
}

function inSavepoint(db, body) {
  db.exec("SAVEPOINT wrapper");
  try {
    body();
  } catch (error) {
    if (!(db.inTransaction ?? db.isTransaction)) throw error;
    db.exec("ROLLBACK TO wrapper; RELEASE wrapper");
    throw error;
  }
  db.exec("RELEASE wrapper");
}

const TRACES = { "better-sqlite3": betterSqlite3, sqlite3, "node:sqlite": nodeSqlite, libsql };
module.exports = { TRACES };

async function main(driver, file, stepsFile, resultFile) {
  const loaded = createRequire(path.resolve("application.cjs"))(driver);
  const trace = await TRACES[driver](loaded, file, v8.deserialize(fs.readFileSync(stepsFile)));
  fs.writeFileSync(resultFile, JSON.stringify({ trace, pipes: countPipes() }));
}

if (require.main === module) void main(...process.argv.slice(2));
