import { existsSync } from "node:fs";
import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { command, outcomeOf, Replica, sqlCommand } from "../../../test/support/sqlite/replica.ts";
import { selectColumn, withConnection } from "../file/connection.ts";
import { readMetadata } from "../file/metadata.ts";
import { beforeImport } from "./import.ts";

function chunksOf(value: string): Buffer[] {
  const image = new Database(":memory:")
    .exec(`CREATE TABLE t AS SELECT '${value}' AS v`)
    .serialize();
  return [image.subarray(0, 5_000), image.subarray(5_000)];
}

function replicaAt(level = 12) {
  const replica = new Replica();
  onTestFinished(() => replica.destroy());
  const log = new Entries();
  replica.apply([{ ...log.bytes(`{"level":${level}}`), kind: "level" }]);
  const run = (one) => outcomeOf(replica.apply([log.plain(one)])[0]);
  run(command(["migrate", 1, "CREATE TABLE t (v); INSERT INTO t VALUES ('old')"]));
  const stage = (id: string, chunks: Buffer[]) =>
    chunks.map((chunk, at) => run(command(["stage", id, at], chunk)));
  const rows = (file = replica.file, sql = "SELECT v FROM t") => {
    const connection = new Database(file, { readonly: true });
    onTestFinished(() => void connection.close());
    return selectColumn(connection, sql).join();
  };
  return { replica, log, run, stage, rows, position: () => replica.writer.status().position.index };
}

it.each([0, 1, 2, 3, 4])("IM-1 a crash before step %i leaves the old or the new database", (at) => {
  const { replica, run, rows } = replicaAt();
  const [first, second] = chunksOf("new");
  const steps = [
    command(["stage", "a", 0], first),
    sqlCommand("INSERT INTO t VALUES ('meanwhile')"),
    command(["stage", "a", 1], second),
    command(["import", "a", 2, null]),
    command(["import", "a", 2, null]),
  ];
  const seen = steps.map((step, number) => {
    if (number === at) replica.crash();
    return [run(step), rows()];
  });
  expect(seen.map(([, content]) => content)).toEqual([
    "old",
    "old,meanwhile",
    "old,meanwhile",
    "new",
    "new",
  ]);
  expect(seen.slice(3).map(([result]) => result)).toEqual([6, 6]);
  expect(rows(beforeImport(replica.file, 6))).toBe("old,meanwhile");
  expect(rows(replica.file, "SELECT count(*) FROM _nornic_migrations")).toBe("1");
  expect(rows(replica.file, "SELECT count(*) FROM _nornic_chunks")).toBe("0");
  expect(withConnection(replica.file, readMetadata).adopted).toBe(null);
});

it.each(["idle", "in a transaction"])(
  "IM-1 keeps the previous database as one complete file beside a reader that is %s",
  (state) => {
    const { replica, run, stage, rows, position } = replicaAt();
    const reader = new Database(replica.file, { readonly: true });
    onTestFinished(() => void reader.close());
    if (state !== "idle") reader.exec("BEGIN");
    expect(selectColumn(reader, "SELECT v FROM t")).toEqual(["old"]);
    run(sqlCommand("INSERT INTO t VALUES ('later')"));
    stage("a", chunksOf("new"));
    run(command(["import", "a", 2, null]));
    const kept = beforeImport(replica.file, position());
    expect([existsSync(`${kept}-wal`), rows(kept), rows()]).toEqual([false, "old,later", "new"]);
    if (state !== "idle") expect(selectColumn(reader, "SELECT v FROM t")).toEqual(["old"]);
  },
);

it("IM-2 refuses after a write since the export, but not after the steps of an import", () => {
  const { run, stage, rows, position } = replicaAt();
  const exported = position();
  stage("cancelled", chunksOf("x"));
  run(command(["unstage", "cancelled"]));
  stage("a", chunksOf("new"));
  expect(run(command(["import", "a", 2, exported]))).toBe(position());
  for (const writesFirst of [true, false]) {
    const since = position();
    const write = () => run(sqlCommand("UPDATE t SET v = 'written'"));
    if (writesFirst) write();
    stage(`b${writesFirst}`, chunksOf("lost"));
    if (!writesFirst) write();
    expect(run(command(["import", `b${writesFirst}`, 2, since]))).toMatch(
      /was written at position/,
    );
  }
  expect(run(command(["import", "bfalse", 2, 1_000]))).toMatch(/has no position 1000/);
  expect(rows()).toBe("written");
});

it("changes nothing if the chunks are incomplete, overtaken or no database", () => {
  const { replica, run, stage, rows, position } = replicaAt();
  const [first, second] = chunksOf("new");
  expect([...stage("a", [first]), ...stage("a", [first])]).toEqual([1, 1]);
  expect(run(command(["import", "a", 2, null]))).toMatch(/nothing was imported/);
  stage("b", [Buffer.alloc(4_096, "text")]);
  expect(run(command(["stage", "a", 1], second))).toMatch(/another import has begun/);
  expect(run(command(["import", "b", 1, null]))).toMatch(/is not a database/);
  expect([rows(), existsSync(beforeImport(replica.file, position()))]).toEqual(["old", false]);
});

it("is no command below its format level", () => {
  expect(replicaAt(11).stage("a", chunksOf("new"))[0]).toMatch(/not one of openSqlite/);
});
