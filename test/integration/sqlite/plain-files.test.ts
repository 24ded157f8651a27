/** The files that `nornicctl sqlite` reads and leaves behind. */

import * as fs from "node:fs";
import { gzipSync } from "node:zlib";
import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { NORNICCTL } from "../../harness/nornicd.ts";
import { run } from "../../support/nornicctl.ts";
import { OPEN, PRINT, project, SHELL, shellOf } from "../../support/sqlite/project.ts";

const WRITE = `${OPEN} db.exec("INSERT INTO t VALUES ('new')"); ${PRINT}`;

function select(file: string, sql = "SELECT v FROM t"): string {
  const db = new Database(file, { fileMustExist: true });
  try {
    return db.prepare(sql).pluck().all().join();
  } finally {
    db.close();
  }
}

it.each([
  ["beside the file", "app.db.nornic", ["app.db.nornic"]],
  ["around the file", ".", ["local", "replication", "sqlite"]],
  ["with uploads", "node", ["node/local", "node/replication", "node/sqlite"]],
])("leave names only the node's own files, with the data directory %s", async (_, dir, named) => {
  const app = project({ "app.cjs": WRITE }, "old");
  fs.mkdirSync(app.at("node/uploads"), { recursive: true });
  const env = { NORNICDB_SQLITE_FILE: app.at("app.db"), NORNICDB_DATA_DIR: app.at(dir) };
  await app.run(env);
  const { next, obsolete } = JSON.parse(
    (await app.run(env, [NORNICCTL, "--json", "sqlite", "leave"])).out,
  );
  expect(obsolete.filter((path) => !path.includes("LOCK"))).toEqual(named.map(app.at));
  for (const path of obsolete) {
    expect(next).toContain(path);
    fs.rmSync(path, { recursive: true });
  }
  expect([select(app.at("app.db")), fs.existsSync(app.at("node/uploads"))]).toEqual([
    "old,new",
    true,
  ]);
});

it.each([
  ["a private file in WAL mode", 0o600, "wal", "none"],
  ["a group's file", 0o660, "delete", "the original"],
  ["a file under the guard file of 0.8.0", 0o640, "wal", "the record"],
  ["a database that started empty", 0o600, "delete", "the file"],
])("leave gives %s its attributes", async (_, mode, journal, missing) => {
  const app = project({ "app.cjs": WRITE }, missing === "the file" ? undefined : "old");
  const file = app.at("app.db");
  if (missing !== "the file") {
    select(file, `PRAGMA journal_mode = ${journal}`);
    fs.chmodSync(file, mode);
  }
  await app.run();
  expect(fs.statSync(`${file}/README`).mode & 0o777).toBe(mode);
  if (missing === "the original") fs.rmSync(`${file}.original`);
  if (missing === "the record") {
    const text = fs.readFileSync(`${file}/README`, "utf8");
    fs.rmSync(file, { recursive: true });
    fs.writeFileSync(file, text.replace(/^(permissions|journal mode): .*\n/gm, ""));
    fs.chmodSync(file, 0o644);
  }
  expect(await app.run({}, [NORNICCTL, "sqlite", "leave"])).toMatchObject({ exit: 0 });
  expect(fs.readdirSync(app.at(".")).filter((name) => /leaving|db-|guard/.test(name))).toEqual([]);
  expect([fs.statSync(file).mode & 0o777, select(file, "PRAGMA journal_mode")]).toEqual([
    mode,
    journal,
  ]);
});

it("import explains a file that is no complete database, and lists the one that it replaces", async () => {
  const app = project({ "shell.cjs": SHELL }, "old");
  const shell = await shellOf(app);
  const ctl = (...args: string[]) => run(args, { NORNICDB_SQLITE_FILE: app.at("app.db") });
  const load = (name: string, ...flags: string[]) =>
    ctl("sqlite", "import", app.at(name), "--yes", ...flags);
  const dump = "BEGIN TRANSACTION;\nCREATE TABLE t (v);\nCOMMIT;\n";
  fs.writeFileSync(app.at("dump.sql"), dump);
  fs.writeFileSync(app.at("dump.gz"), gzipSync(dump));
  const live = new Database(app.at("live.db")).exec(
    "PRAGMA journal_mode = WAL; CREATE TABLE t (v)",
  );
  fs.copyFileSync(app.at("live.db"), app.at("without-wal.db"));
  live.close();
  for (const [name, advice] of Object.entries({
    "dump.sql": /not a SQLite database[\s\S]*sqlite3 new.db < DUMP/,
    "dump.gz": /is compressed[\s\S]*gunzip/,
    "app.db": /is a guard[\s\S]*sqlite export/,
    "without-wal.db": /-wal file that was not copied/,
  })) {
    expect(await load(name)).toMatchObject({ exit: 1, err: expect.stringMatching(advice) });
  }
  const refused = await load("live.db", "--if-unchanged-since", "0");
  expect(refused.err).toMatch(/was written at[\s\S]*import again/);
  expect(await shell.evaluate("rows()")).toBe("old");

  new Database(app.at("empty.db")).exec("VACUUM").close();
  const { out } = await load("empty.db");
  expect(out).toMatch(/warning .* has no tables/);
  const [, previous, name] = /previous +(.*(before-import-\d+)\.db)/.exec(out);
  expect((await ctl("set-aside", "list")).out).toMatch(/before-import-\d+ +replaced by an import/);
  expect(select(previous)).toBe("old");
  expect(await ctl("set-aside", "discard", name)).toMatchObject({ exit: 0 });
  expect(fs.existsSync(previous)).toBe(false);
});

it("IM-2 a restart of the application refuses no import, but its transaction does", async () => {
  const app = project({ "shell.cjs": SHELL }, "old");
  const first = await shellOf(app);
  const exported = await app.run({}, [NORNICCTL, "--json", "sqlite", "export", "copy.db"]);
  await first.stop();
  const shell = await shellOf(app);
  const load = async (since: number) => {
    const args = ["sqlite", "import", app.at("copy.db"), "--yes", "--if-unchanged-since"];
    return run(["--json", ...args, `${since}`], { NORNICDB_SQLITE_FILE: app.at("app.db") });
  };
  const { position } = JSON.parse(exported.out);
  const imported = await load(position);
  expect(imported).toMatchObject({ exit: 0 });
  expect(await load(position)).toMatchObject({ exit: 1 });
  await shell.exec("BEGIN; INSERT INTO t VALUES ('new'); DELETE FROM t WHERE 0; COMMIT");
  expect(await load(JSON.parse(imported.out).position)).toMatchObject({ exit: 1 });
  expect(await shell.evaluate("rows()")).toBe("old,new");
});
