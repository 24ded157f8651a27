import { expect, it, onTestFinished } from "vitest";
import type { Entry } from "../../../pkg/replication/ports/index.js";
import { selectAll, withConnection } from "../../../pkg/sqlite/connection.js";
import { decodeEntry } from "../../../pkg/state-machine/decode-entry.js";
import { Entries, type PlainCommand } from "../../contract/entries.js";
import { command, Replica, sqlCommand } from "../../support/sqlite/replica.js";
import { type Cases, expectFixture } from "./fixture.js";

it("pins the commands, results, internal tables and checksums of openSqlite", async () => {
  const replica = new Replica();
  onTestFinished(() => replica.destroy());
  const log = new Entries();
  const commands = {
    declare: command(["declare", 1, ["f"], false]),
    migrate: command(["migrate", 1, "CREATE TABLE t (v NOT NULL)"]),
    values: sqlCommand({
      sql: "INSERT INTO t VALUES (?), (?), (?), (?) RETURNING v",
      params: [2n ** 60n, -Infinity, "ö", Buffer.from([0, 255])],
    }),
    functions: sqlCommand("SELECT random(), randomblob(4), datetime()"),
    failure: sqlCommand("INSERT INTO t VALUES (NULL)"),
    call: command(["call", "g", { $: undefined }]),
    chunk: command(["chunk", "c0", 0], Buffer.from("SQLite")),
    adopt: command(["adopt", "c0", 1]),
  };
  const cases: Cases = {};
  for (const [name, one] of Object.entries(commands)) {
    const [result] = replica.apply([log.plain(one, { RequestID: name })]);
    expect(one.type).toBe(129);
    cases[name] = one.data;
    cases[`${name} result`] = `${result?.ok ? result.value : result?.code}`;
  }
  for (const source of [
    "sql FROM sqlite_schema",
    "* FROM _nornic_state",
    "* FROM _nornic_migrations",
  ]) {
    cases[source] = JSON.stringify(
      withConnection(replica.file, (one) => selectAll(one, `SELECT ${source}`)),
    );
  }
  cases.checksums = await replica.checksums();
  cases.sample = await replica.checksums([[0, 1]]);
  expectFixture("application-sqlite", cases);
});

/** A leader and a follower at format level 9. */
function executingPair() {
  const leader = new Replica();
  const follower = new Replica();
  const log = new Entries();
  const level: Entry = { ...log.bytes('{"level":9}'), kind: "level" };
  for (const replica of [leader, follower]) {
    onTestFinished(() => replica.destroy());
    replica.apply([level]);
  }
  const execute = (commands: readonly PlainCommand[], transaction?: string) => {
    const entries = commands.map((one) => log.plain(one));
    return leader.writer.speculate((one) => one.execute(entries, transaction));
  };
  return { leader, follower, execute };
}

it("pins the commands that the leader executes first", async () => {
  const { leader, follower, execute } = executingPair();
  const cases: Cases = {};
  const pin = (name: string, entries: readonly Entry[]) => {
    const results = leader.apply(entries);
    expect(entries.flatMap((entry) => follower.apply([entry]))).toEqual(results);
    for (const [at, entry] of entries.entries()) {
      expect(decodeEntry(entry)?.type).toBe(130);
      cases[`${name} ${at}`] = decodeEntry(entry)?.data ?? "";
    }
    cases[`${name} results`] = JSON.stringify(
      results.map((one) => (one.ok ? one.value : one.code)),
    );
  };
  const sql = "INSERT INTO t VALUES (random() || datetime()) RETURNING v, last_insert_rowid()";
  const state = { lastInsertRowid: "7", changes: 1, toggled: ["foreign_keys"] } as const;
  pin("migrate", execute([command(["migrate", 1, "CREATE TABLE t (v TEXT NOT NULL)"])]));
  pin("group", execute([sql, "INSERT INTO t VALUES (NULL)", sql].map((one) => sqlCommand(one))));
  pin(
    "rollback",
    execute([sqlCommand(sql), sqlCommand("INSERT OR ROLLBACK INTO t VALUES (NULL)")]),
  );
  pin("statement", execute([command(["statement", sql, [], state])]));
  leader.writer.speculate((one) => {
    one.begin({ kind: "begin", id: "a", state, waitMs: 0, timeoutMs: 0, requestId: null });
    for (const text of ["SAVEPOINT s0", sql, "ROLLBACK TO s0", "SELECT random()", sql])
      one.statement({
        kind: text.endsWith("s0") ? "control" : "statement",
        id: "a",
        sql: text,
        params: "[]",
      });
  });
  pin("commit", execute([command(["commit", 5])], "a"));
  const [refused, displaced] = execute([sqlCommand(sql), sqlCommand(sql)]) as [Entry, Entry];
  pin("displaced", [{ ...displaced, index: refused.index }]);
  cases.checksums = await leader.checksums();
  expect(await follower.checksums()).toBe(cases.checksums);
  expectFixture("application-sqlite-executed", cases);
});

it.each(["UPDATE t SET v = 2", "INSERT INTO t VALUES (1)"])(
  "a replica that differs does not commit %s",
  (sql) => {
    const { leader, follower, execute } = executingPair();
    const created = execute([sqlCommand("CREATE TABLE t (v UNIQUE)")]);
    for (const replica of [leader, follower]) replica.apply(created);
    withConnection(follower.file, (one) => one.exec("INSERT INTO t VALUES (1)"));
    expect(() => follower.apply(execute([sqlCommand(sql)]))).toThrow("succeeded on the leader");
    expect(withConnection(follower.file, (one) => selectAll(one, "SELECT v FROM t"))).toEqual([
      { v: 1 },
    ]);
  },
);
