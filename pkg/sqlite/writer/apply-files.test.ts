import { createHash } from "node:crypto";
import { copyFileSync, readFileSync } from "node:fs";
import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { command, outcomeOf, Replica, sqlCommand } from "../../../test/support/sqlite/replica.ts";
import { withConnection } from "../file/connection.ts";
import { LoggedFiles } from "../file/file-tables.ts";
import { dropInternalTables, readMetadata } from "../file/metadata.ts";
import { sumOf } from "../format/file-digest.ts";
import { classify } from "../sql/classify.ts";

const hashOf = (text: string) => createHash("sha256").update(text).digest("base64url");

function put(path: string, text: string | null, base = 0, source = "a") {
  const size = text?.length ?? 0;
  const content = text && { kind: "file", mode: 0o600, mtimeMs: 1, size, data: hashOf(text) };
  const chunks = text ? [[hashOf(text), size]] : [];
  const changes = [{ root: "data", path, base, content }];
  return command(["files", { source, chunks, changes }], text ? Buffer.from(text) : undefined);
}

function replicaAt(level = 13) {
  const replica = new Replica();
  onTestFinished(() => replica.destroy());
  const log = new Entries();
  replica.apply([log.level(level)]);
  const run = (...commands) =>
    replica
      .apply(commands.map((one) => log.plain(one)))
      .map((result) => (result.ok ? JSON.parse(result.value)[1] : outcomeOf(result)))
      .at(-1);
  run(sqlCommand("CREATE TABLE t (v UNIQUE)"));
  const read = (use) => withConnection(replica.file, (one) => use(new LoggedFiles(one), one));
  const textOf = (path: string) =>
    read((files) => files.chunk(files.get({ root: "data", path })?.content?.data)?.toString());
  return { replica, run, read, textOf };
}

it("a change takes effect only over its base, and can be repeated", () => {
  const { run, read, textOf } = replicaAt();
  expect([run(put("a", "one")), run(put("a", "one"))]).toEqual([[3], [3]]);
  expect([run(put("a", "one", 0, "b")), run(put("a", "two"))]).toEqual([[0], [0]]);
  run(put("b", "one"), put("a", null, 3));
  expect([textOf("a"), textOf("b")]).toEqual([undefined, "one"]);
  expect(read((files) => files.totals())).toMatchObject({ count: 1, bytes: 3, deletions: 1 });
  run(command(["files", { source: "a", chunks: [], changes: [], sweeps: true }]));
  expect(read((files) => ["one", "two"].map((text) => files.hasChunk(hashOf(text))))).toEqual([
    true,
    false,
  ]);
});

it("files need format level 13", () => {
  expect(replicaAt(12).run(put("a", "one"))).toMatch(/not one of openSqlite/);
});

it("FS-7 the patches of one batch survive OR ROLLBACK after them", () => {
  const { run, read } = replicaAt(14);
  const at = { root: "data", path: "a" };
  const file = { kind: "file", mode: 0o600, mtimeMs: 1, size: 2, data: "" };
  const patch = (number: number, base: number, text: string) => {
    const digest = sumOf(Buffer.from(["x\0", "xy"][number]), 0).toString(16);
    const content = { ...file, digest };
    const changes = [{ ...at, base, content, patch: { chunks: [], ranges: [[number, 1]] } }];
    const cut = { number, part: 0, isLast: true };
    return command(["files", { source: "a", chunks: [], changes, cut }], Buffer.from(text));
  };
  const conflict = sqlCommand("INSERT OR ROLLBACK INTO t VALUES (1), (1)");
  expect(run(patch(0, 0, "x"), patch(1, 3, "y"), conflict)).toMatch(/UNIQUE/);
  expect(read((files) => files.readChunk(files.get(at).content, 0).toString())).toBe("xy");
});

it("FS-7 files are no write of the database, and survive OR ROLLBACK in their batch", () => {
  const { run, read, textOf } = replicaAt();
  run(sqlCommand("INSERT INTO t (rowid, v) VALUES (7, 1)"));
  run(put("a", "one"));
  expect(read((_, connection) => readMetadata(connection).commandIndex)).toBe(3);
  expect(run(sqlCommand("SELECT last_insert_rowid(), changes()"))[0][3]).toEqual([[7, 1]]);
  run(put("b", "two"), sqlCommand("INSERT OR ROLLBACK INTO t VALUES (1)"));
  expect(textOf("b")).toBe("two");
});

it("FS-7 an import keeps the files, which do not count against its position", () => {
  const { run, textOf } = replicaAt();
  const image = new Database(":memory:").exec("CREATE TABLE imported (v)").serialize();
  run(put("a", "one"), command(["stage", "i", 0], image), put("b", "two"));
  expect(run(command(["import", "i", 1, 2]))).toBe(6);
  run(put("c", "three"));
  expect(["a", "b", "c"].map(textOf)).toEqual(["one", "two", "three"]);
});

it.each([undefined, [[0, 1024]]])(
  "verification compares the files, in slices %j",
  async (slices) => {
    const [{ replica, run }, other] = [replicaAt(), replicaAt()];
    for (const apply of [run, other.run]) apply(put("a", "one"));
    expect(await replica.checksums(slices)).toBe(await other.replica.checksums(slices));
    withConnection(replica.file, (one) => one.exec("UPDATE _nornic_file_data SET bytes = x'00'"));
    expect(await replica.checksums(slices)).not.toBe(await other.replica.checksums(slices));
  },
);

it("FS-8 a plain copy has no byte of a current or a deleted file", () => {
  const { replica, run } = replicaAt();
  run(
    put("deleted", "old secret".repeat(2_000)),
    put("key", "new secret"),
    put("deleted", null, 3),
  );
  const copy = `${replica.file}.copy`;
  replica.restart(() => copyFileSync(replica.file, copy));
  withConnection(copy, dropInternalTables);
  expect(readFileSync(copy, "latin1")).not.toMatch(/secret|_nornic_file/);
});

it.each([
  "SELECT * FROM _nornic_file_data",
  "SELECT * FROM main.'_NORNIC_FILES'",
  "SELECT 1 WHERE (1, 1, 1) IN '_nornic_file_chunks'",
  "CREATE VIEW v AS SELECT * FROM t, '_nornic_file_data'",
  "CREATE VIRTUAL TABLE v USING fts5(bytes, content='_nornic_file_data')",
  "DELETE FROM '_nornic_files'",
])("FS-8 refuses %s", (sql) => {
  expect(() => classify(sql)).toThrow(/prefix _nornic_ is reserved/);
});

it("FS-8 the name of such a table is ordinary text", () => {
  expect(classify("INSERT INTO t VALUES ('_nornic_files')").writeError).toBeUndefined();
});
