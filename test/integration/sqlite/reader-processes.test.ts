import { expect, it, onTestFinished } from "vitest";
import { systemTimers } from "../../../pkg/runtime/node/time.js";
import { SQLITE_LIMITS } from "../../../pkg/sqlite/limits.js";
import { ReaderProcesses } from "../../../pkg/sqlite/reader-process/reader-processes.js";
import { classify } from "../../../pkg/sqlite/sql/classify.js";
import { Entries } from "../../contract/entries.js";
import { BUILT } from "../../support/sqlite/cluster.js";
import { Replica, sqlCommand } from "../../support/sqlite/replica.js";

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
    (await reader.read(classify(sql), [], { changes: 0, lastInsertRowid: 0n }))[3];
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
