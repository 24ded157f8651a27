import Database from "better-sqlite3";
import { expect, it, onTestFinished, vi } from "vitest";
import { systemTimers } from "../../../pkg/runtime/node/time.ts";
import { SQLITE_LIMITS } from "../../../pkg/sqlite/limits.ts";
import { ReaderProcess } from "../../../pkg/sqlite/listener/reader-process/reader-process.ts";
import { ReaderProcesses } from "../../../pkg/sqlite/listener/reader-process/reader-processes.ts";
import { classify } from "../../../pkg/sqlite/sql/classify.ts";
import type { SqlParam } from "../../../pkg/sqlite/values.ts";
import { Entries } from "../../contract/entries.ts";
import { BUILT } from "../../support/sqlite/cluster.ts";
import { Replica, sqlCommand } from "../../support/sqlite/replica.ts";

const SESSION = { changes: 0, lastInsertRowid: 0n };
const ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT sum(i) FROM n";

function start(program: string) {
  const replica = new Replica();
  const clock = { nowMs: 0, wallMs: () => 0, monotonicMs: () => clock.nowMs };
  const readers = new ReaderProcesses({
    file: replica.file,
    program: new URL(program, BUILT),
    clock,
    timers: systemTimers,
  });
  onTestFinished(() => readers.closeAll().then(() => replica.destroy()));
  const read = async (sql: string, reader = readers.acquire(() => false)) =>
    (await reader.read(classify(sql), [], SESSION))[3];
  return { replica, clock, readers, read };
}

it("keeps a snapshot, and interrupts a query that delays it", async () => {
  const { replica, clock, readers, read } = start("sqlite-reader-worker.js");
  const transaction = readers.acquire(() => false);
  await transaction.pin();
  replica.apply([new Entries().plain(sqlCommand("CREATE TABLE t AS SELECT 1, x'02'"))]);
  await expect(read("SELECT * FROM t", transaction)).rejects.toThrow("no such table");
  const settled = Promise.allSettled([read(ENDLESS), read("SELECT 1", transaction)]);
  clock.nowMs += SQLITE_LIMITS.contendedQueryMs;
  expect(await settled).toMatchObject([
    { reason: { code: "SQLITE_INTERRUPT" } },
    { reason: { message: expect.stringContaining("SQLITE_ABORT_ROLLBACK") } },
  ]);
  expect(await read("SELECT * FROM t")).toEqual([[1n, Buffer.from([2])]]);
  await Promise.all([expect(read(ENDLESS)).rejects.toThrow("closed"), readers.closeAll()]);
});

it("fails a query whose process does not start", async () => {
  await expect(start("missing.js").read("SELECT 1")).rejects.toThrow("exit code 1");
});

it("runs point reads in this thread, until the schema changes or a result is large", async () => {
  const { replica, readers } = start("sqlite-reader-worker.js");
  const entries = new Entries();
  const execute = (...all: string[]) =>
    replica.apply(all.map((sql) => entries.plain(sqlCommand(sql))));
  execute(
    "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, kind, v)",
    "CREATE UNIQUE INDEX names ON t (name)",
    "CREATE UNIQUE INDEX partial ON t (v) WHERE kind = 'k'",
    "INSERT INTO t VALUES (1, 'a', 'k', 'x'), (2, 'b', 'l', zeroblob(20000))",
  );
  const oracle = new Database(replica.file, { readonly: true });
  onTestFinished(() => void oracle.close());
  const isLocal = async (sql: string, ...params: SqlParam[]): Promise<boolean> => {
    const result = readers.acquire(() => false).read(classify(sql), params, SESSION);
    const expected = oracle.prepare(sql).raw().safeIntegers();
    expect((await result)[3]).toEqual(expected.all(params));
    expect((await result)[2]).toEqual(expected.columns().map(({ name }) => name));
    return !(result instanceof Promise);
  };
  // Two executions suffice, unless the process is descheduled and takes one of them for slow.
  const becomesLocal = async (sql: string, ...params: SqlParam[]): Promise<boolean> => {
    for (let n = 0; n < 10; n += 1) if (await isLocal(sql, ...params)) return true;
    return false;
  };
  const byId = "SELECT * FROM t WHERE id = ?";
  const byName = "SELECT * FROM t WHERE name = ? LIMIT ?";
  await Promise.all([1, 1, 1].map((id) => isLocal(byId, id)));
  expect(await becomesLocal(byId, 1)).toBe(true);
  execute("ALTER TABLE t ADD added");
  expect(await becomesLocal(byId, 1)).toBe(true);
  expect(await becomesLocal(byName, "a", 1)).toBe(true);
  expect(await becomesLocal("SELECT id FROM t WHERE v = ? AND kind = ?", "x", "k")).toBe(false);
  for (const sql of [
    "SELECT id FROM t WHERE id > 0 LIMIT 1",
    "SELECT count(*) FROM t",
    "SELECT hex(v) FROM t WHERE id = 1",
    "SELECT v || v FROM t WHERE id = 1",
    "SELECT v, v, v FROM t WHERE id = 1",
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n LIMIT 2) SELECT i FROM n",
  ])
    expect(await becomesLocal(sql), sql).toBe(false);
  execute("UPDATE t SET v = 'y' WHERE id = 1");
  expect(await isLocal(byId, 1)).toBe(true);
  execute("DROP INDEX names", "ALTER TABLE t ADD COLUMN w DEFAULT 5");
  expect(await becomesLocal(byName, "a", 1)).toBe(false);
  expect(await becomesLocal(byId, 1)).toBe(true);
  await isLocal(byId, 2);
  expect(await becomesLocal(byId, 1)).toBe(false);
});

it("batches short queries, and lets neither a failing nor an endless one hold the others", async () => {
  const { clock, readers } = start("sqlite-reader-worker.js");
  const info = classify(
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n LIMIT ?) SELECT sum(i) FROM n",
  );
  const count = async (limit: SqlParam) =>
    (await readers.acquire(() => false).read(info, [limit], SESSION))[3]?.[0]?.[0];
  const run = vi.spyOn(ReaderProcess.prototype, "run");
  onTestFinished(() => run.mockRestore());
  const limits = Array.from({ length: 20 }, (_, n) => BigInt(n + 1));
  const counts = [...limits, "x", ...limits].map((limit) => count(limit).catch(({ code }) => code));
  expect(await Promise.all(counts)).toEqual([...limits, "SQLITE_MISMATCH", ...limits]);
  expect(run.mock.calls.length).toBeLessThan(limits.length);

  const first = count(1);
  const before = count(2);
  const endless = expect(count(-1)).rejects.toThrow("closed");
  const after = count(3);
  await first;
  clock.nowMs += SQLITE_LIMITS.slowQueryMs;
  expect(await before).toBe(2n);
  const ticking = setInterval(() => {
    clock.nowMs += 10;
  }, 10);
  expect(await after.finally(() => clearInterval(ticking))).toBe(3n);
  await Promise.all([endless, readers.closeAll()]);
});
