import { readdirSync } from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import type { Transaction } from "../../../pkg/api/sqlite.ts";
import { NORNICCTL } from "../../harness/nornicd.ts";
import { releasedJson, unpackReleased } from "../../harness/released-files.ts";
import { runNode } from "../../harness/run-program.ts";
import { scratchDirectory, sqlite } from "../../support/sqlite/cluster.ts";

const program = {
  version: 2,
  migrations: ["CREATE TABLE t (v)"],
  transactions: { add: (tx: Transaction) => void tx.execute("INSERT INTO t VALUES (2)") },
};

function commandsFor(backup: string) {
  const url = pathToFileURL(backup).href;
  const file = path.join(scratchDirectory(), "restored.db");
  const restore = (...flags: string[]) =>
    runNode([NORNICCTL, "restore", "--from", url, "--sqlite-file", file, ...flags]);
  const verify = () => runNode([NORNICCTL, "backup", "verify", "--from", url]);
  return { file, restore, verify };
}

function contentOf(file: string): unknown[] {
  const connection = new Database(file);
  onTestFinished(() => void connection.close());
  return connection
    .prepare("SELECT name FROM sqlite_schema UNION ALL SELECT v FROM t")
    .pluck()
    .all();
}

it("restores a plain SQLite file without the application, and overwrites none", async () => {
  const backup = scratchDirectory();
  const env = {
    NORNICDB_DATA_DIR: scratchDirectory(),
    NORNICDB_BACKUP_URL: pathToFileURL(backup).href,
  };
  const db = await sqlite.openSqlite({ ...program, env });
  await db.execute("INSERT INTO t VALUES (1)");
  await db.transaction("add");
  await db.execute("INSERT INTO t VALUES (3)");
  await db.close();
  const { file, restore, verify } = commandsFor(backup);
  expect((await verify()).out).toMatch(/replayed +yes\nvalid +yes/);
  expect(await restore()).toMatchObject({ code: 0, err: "" });
  expect((await restore()).err).toContain(`${file} exists`);
  expect(contentOf(file)).toEqual(["t", 1, 2, 3]);
});

it("restores a file from a backup of 0.4.0 only up to a function call", async () => {
  // The backup has the writes of the previous test. `index` is that of the first one.
  const backup = unpackReleased("37652fb", "function-backup", scratchDirectory());
  const { index } = releasedJson<{ index: number }>("37652fb", "function-backup");
  const { file, restore, verify } = commandsFor(backup);
  expect((await verify()).out).toMatch(/replayed +no: .* transaction function add/);
  expect((await restore()).err).toContain("calls the transaction function add");
  expect(readdirSync(path.dirname(file))).toEqual([]);
  expect(await restore("--position", `${index}`)).toMatchObject({ code: 0, err: "" });
  expect(contentOf(file)).toEqual(["t", 1]);
});
