/** Seeded call sequences give the same values and errors on the real drivers and on a follower. */

import { createRequire } from "node:module";
import path from "node:path";
import RealDatabase from "better-sqlite3";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.js";
import { NODE_SQLITE3, requires } from "../../harness/prerequisites.js";
import { scaled } from "../../support/lane-sampling.js";
import { scratchDirectory } from "../../support/sqlite/cluster.js";
import { driversOn, driversOnFollower, FILE, promised } from "../../support/sqlite/drivers.js";

const SAMPLE = { seed: Number(process.env.SIM_SEED ?? 1), numRuns: scaled(400, 5_000) };
const SCHEMA = `PRAGMA journal_mode = WAL;
  CREATE TABLE p (id INTEGER PRIMARY KEY, v UNIQUE, t TEXT CHECK (t IS NOT 'bad'));
  CREATE TABLE c (p REFERENCES p ON DELETE CASCADE, v NOT NULL)`;

const oneOf = fc.constantFrom;
const key = fc.integer({ min: 1, max: 9 });
const value = fc.oneof(
  { weight: 3, arbitrary: key },
  {
    weight: 6,
    arbitrary: oneOf(
      null,
      undefined,
      0.5,
      -0,
      2 ** 31,
      Number.NaN,
      "",
      "bad",
      "é'😀",
      "1",
      2n ** 62n + 1n,
      Buffer.of(),
      Buffer.of(0, 255),
    ),
  },
  oneOf(true, new Date(5), /x/, 2n ** 64n, new Uint16Array([258])),
);
const call = (sql: string, ...args: fc.Arbitrary<unknown>[]) =>
  fc.record({ sql: fc.constant(sql), args: fc.tuple(...args) });
const named = (...names: string[]) =>
  fc.record(Object.fromEntries(names.map((name) => [name, value])), { noNullPrototype: true });
const anyOf = (list: string) => fc.oneof(...list.split(/\s*\|\s*/).map((sql) => call(sql)));

const STATEMENTS = [
  call("INSERT INTO p (v, t) VALUES (?, ?)", value, value),
  call("REPLACE INTO p VALUES (?, ?, ?) RETURNING *", fc.tuple(key, value, value)),
  call("INSERT OR ROLLBACK INTO c VALUES (?, ?)", key, value),
  call("INSERT OR FAIL INTO c VALUES (last_insert_rowid(), 1), (?, ?)", key, value),
  call("UPDATE p SET t = ? WHERE id > ?;", value, key),
  call("DELETE FROM p WHERE id > ? -- comment", key),
  call("SELECT *, typeof(v) FROM p WHERE id >= ? ORDER BY id", key),
  call("SELECT p.v, c.v, 1 + 1 FROM c LEFT JOIN p ON id = p ORDER BY c.rowid DESC LIMIT 5"),
  call("SELECT ?, typeof(?)", fc.array(value, { minLength: 1, maxLength: 3 })),
  call("SELECT last_insert_rowid(), changes()"),
  anyOf("BEGIN | BEGIN IMMEDIATE | BEGIN DEFERRED TRANSACTION | SAVEPOINT a"),
  anyOf("COMMIT | ROLLBACK | END | RELEASE a | ROLLBACK TO a"),
  anyOf(
    "CREATE TABLE x (a INT) | ALTER TABLE x ADD b DEFAULT 1 | ALTER TABLE x DROP b | INSERT INTO x (a) VALUES (1) | SELECT * FROM x LIMIT 2",
  ),
  anyOf(`PRAGMA foreign_keys | PRAGMA busy_timeout | PRAGMA user_version | PRAGMA user_version = 7 | PRAGMA table_info(x)
    | PRAGMA cache_size = 100 | SELECT * FROM pragma_foreign_keys | SELECT name FROM sqlite_master ORDER BY 1`),
  anyOf("SELEC 1 | SELECT nothing_here FROM p | DELETE FROM missing | SELECT 1; SELECT 2"),
];

it("better-sqlite3", async () => {
  const step = fc.record({
    statement: fc.oneof(
      ...STATEMENTS,
      call("INSERT INTO p (v, t) VALUES (@a, :b)", fc.oneof(named("a", "b"), named("a"), value)),
      call("SELECT :a, ?, $a, :b", named("a", "b"), value),
    ),
    method: oneOf("run", "get", "all", "iterate", "bind", "columns", "exec"),
    mode: oneOf("safeIntegers", "pluck", "raw", "expand", undefined),
    wrapper: oneOf("none", "none", "none", "commit", "throw"),
  });
  const perform = (db, { statement: { sql, args }, method, mode }) => {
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
  };
  const outcome = (db, one) => {
    const seen = [];
    const body = () => {
      seen.push(perform(db, one));
      if (one.wrapper === "throw") throw new Error("undo");
    };
    try {
      (one.wrapper === "none" ||
        /RELEASE|ROLLBACK TO|^(COMMIT|END|ROLLBACK)/.test(one.statement.sql)
        ? body
        : db.transaction(body))();
    } catch (error) {
      seen.push([error.constructor, error.code, error.message]);
    }
    return [...seen, db.inTransaction];
  };
  const { Database } = await driversOnFollower("raft");
  const ours = new Database(FILE).exec(SCHEMA);
  const real = new RealDatabase(path.join(scratchDirectory(), "real.db")).exec(SCHEMA);
  for (const [at, one] of fc.sample(step, SAMPLE).entries())
    expect(outcome(ours, one), `${at}: ${fc.stringify(one)}`).toStrictEqual(outcome(real, one));
  real.close();
});

describe("sqlite3", requires("node-sqlite3"), () => {
  it("also calls back in the same order", async () => {
    const step = fc.record({
      statement: fc.oneof(
        ...STATEMENTS,
        call(
          "INSERT INTO p (v, t) VALUES ($1, :b)",
          fc.oneof(named("$1", ":b"), named("2"), named("b"), value),
        ),
        call("SELECT :a, ?3, $a", named(":a", "$a", "3")),
        anyOf(
          `SELECT "it's", "v" AS "w", (SELECT "w") AS s FROM p WHERE t <> "podcast" ORDER BY id | INSERT INTO c ("v") VALUES ("v")`,
        ),
      ),
      method: oneOf("run", "get", "all", "each", "map", "exec", "prepare"),
    });
    // The real `run()` stops at the first row, and so reports the previous statement's `changes`.
    const steps = fc
      .sample(step, SAMPLE)
      .filter(({ method, statement }) => method !== "run" || !statement.sql.includes("RETURNING"));
    const trace = async (db) => {
      const seen = [];
      const record = (label: string) =>
        function (error, ...results) {
          seen.push([
            label,
            error ? [error.code, error.errno, error.message] : [error, this?.lastID, this?.changes],
            results,
          ]);
        };
      db.serialize().exec(SCHEMA);
      for (const [at, one] of steps.entries()) {
        const { sql, args } = one.statement;
        const done = record(`${at}: ${fc.stringify(one)}`);
        if (one.method === "exec") db.exec(sql, done);
        else if (one.method === "prepare")
          db.prepare(sql, done)
            .get(...args, done)
            .reset(done)
            .all(...args, done)
            .get(done)
            .finalize(done);
        else if (one.method !== "each") db[one.method](sql, ...args, done);
        else {
          // The real package delivers these rows independently of its other callbacks.
          const rows = [];
          db.each(sql, ...args, (error, row) => rows.push(error?.message ?? row)).wait(() =>
            seen.push([at, rows]),
          );
        }
      }
      await new Promise((resolve) => db.close(resolve));
      return seen;
    };
    const real = createRequire(import.meta.url)(NODE_SQLITE3);
    const { sqlite3 } = await driversOnFollower("ha_standby");
    const expected = await trace(new real.Database(path.join(scratchDirectory(), "real.db")));
    const actual = await trace(new sqlite3.Database(FILE));
    for (const [at, one] of expected.entries()) expect(actual[at]).toEqual(one);
    expect(actual).toHaveLength(expected.length);
  });

  it("keeps every order that the real package guarantees by default and in parallelize()", async () => {
    const { tree } = fc.letrec((tie) => ({
      call: fc.oneof(
        { maxDepth: 2 },
        ...["run", "get", "prepare", "exec", "wait"].map((kind) => fc.constant({ kind })),
        fc.record({ kind: oneOf("serialize", "parallelize", "callback"), calls: tie("tree") }),
        fc.record({ kind: oneOf("serialize", "parallelize") }),
      ),
      tree: fc.array(tie("call"), { minLength: 2, maxLength: 5 }),
    }));
    /** @returns the order of the callbacks, and the pairs that an exclusive call orders */
    const trace = async (db, program) => {
      const order = [];
      const issued = [];
      const pending = [];
      let isSerialized = false;
      const expectCall = (name: string, then?: () => void) => {
        let done: () => void;
        pending.push(new Promise((resolve) => (done = resolve)));
        return (error) => {
          order.push(error ? `${name}: ${error.message}` : name);
          then?.();
          done();
        };
      };
      const issue = (calls, prefix: string, isTopLevel: boolean) => {
        for (const [at, { kind, calls: inner }] of calls.entries()) {
          const name = `${prefix}${at}`;
          const insert = `INSERT INTO o VALUES ('${name}')`;
          if (kind.endsWith("ize")) {
            if (!isTopLevel) continue;
            const before = isSerialized;
            isSerialized = kind === "serialize";
            db[kind](inner && (() => issue(inner, `${name}.`, true)));
            if (inner) isSerialized = before;
            continue;
          }
          const isExclusive = isSerialized || kind === "exec" || kind === "wait";
          if (isTopLevel) issued.push({ name, isExclusive });
          const callback = expectCall(name, inner && (() => issue(inner, `${name}>`, false)));
          if (kind === "wait") db.wait(callback);
          else if (kind === "prepare") db.prepare(insert).run().run(callback).finalize();
          else if (kind === "get") db.get("SELECT 1", callback);
          else db[kind === "exec" ? "exec" : "run"](insert, callback);
        }
      };
      await promised(db, "exec", "DROP TABLE IF EXISTS o; CREATE TABLE o (name)");
      issue(program, "", true);
      while (pending.length > 0) await pending.shift();
      db.parallelize();
      const rows = await promised(db, "all", "SELECT name FROM o ORDER BY 1");
      // An exclusive call follows all that were issued before it, unless a parallel one overtook it.
      const exclusive = issued.filter(({ isExclusive }) => isExclusive).map(({ name }) => name);
      const waited = exclusive.map((name) => {
        const earlier = issued.slice(
          0,
          issued.findIndex((one) => one.name === name),
        );
        return earlier.every((one) => order.indexOf(one.name) < order.indexOf(name));
      });
      return { rows, waited, callbacks: order.toSorted() };
    };
    const real = createRequire(import.meta.url)(NODE_SQLITE3);
    const { sqlite3 } = driversOn((await clusterEnvironments("standalone"))[0]);
    const [ours, theirs] = [new sqlite3.Database(FILE), new real.Database(":memory:")];
    for (const program of fc.sample(tree, { ...SAMPLE, numRuns: scaled(40, 1_000) }))
      expect(await trace(ours, program), fc.stringify(program)).toEqual(
        await trace(theirs, program),
      );

    // In the default order, a call overtakes an exclusive one that waits.
    const overtaken = async (db) => {
      const order = [];
      await promised(db, "wait");
      await new Promise((resolve) => setImmediate(resolve));
      await promised(db, "get", "SELECT 1");
      await new Promise((resolve) => setImmediate(resolve));
      db.get("SELECT 1");
      const last = promised(db, "exec", "SELECT 1").then(() => order.push("exec"));
      await Promise.all([last, promised(db, "get", "SELECT 1").then(() => order.push("get"))]);
      return order;
    };
    expect(await overtaken(ours)).toEqual(await overtaken(theirs));
    await promised(theirs, "close");
  });
});
