import { execFileSync, spawnSync } from "node:child_process";
import * as fs from "node:fs";
import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { NORNICCTL } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { unpackReleased } from "../../harness/released-files.ts";
import { until } from "../../harness/until.ts";
import {
  OPEN,
  PRELOAD,
  PRINT,
  project,
  SERVE,
  SHELL,
  shellOf,
} from "../../support/sqlite/project.ts";

const WRITE = `${OPEN} db.exec("INSERT INTO t VALUES ('new')"); ${PRINT}`;
const REOPEN = `require("better-sqlite3")("app.db") && "ok"`;

const isGuard = (file: string) =>
  fs.statSync(file).isDirectory() &&
  fs.readFileSync(`${file}/README`, "utf8").startsWith("This is not a database");
const failsWith = (text: RegExp) => ({ exit: 1, err: expect.stringMatching(text) });

it.each([
  ["an adopted file", "old", "rows old,new\n"],
  ["an empty start", undefined, "rows new\n"],
])("GF-2 after %s, no mistake of deployment looks like success", async (_title, row, out) => {
  const app = project({ "app.cjs": WRITE, "print.cjs": OPEN + PRINT }, row);
  const original = row && fs.readFileSync(app.at("app.db"));
  const env = { NORNICDB_DATA_DIR: "node" };
  const print = (settings = env) => app.run(settings, [...PRELOAD, "print.cjs"]);
  const doctor = (settings = {}) =>
    app.run({ NORNICDB_SQLITE_FILE: undefined, ...settings }, [
      NORNICCTL,
      "doctor",
      "--data-dir",
      "node",
    ]);
  expect(await app.run(env)).toEqual({ exit: 0, out, err: "" });
  expect(fs.readFileSync(app.at("app.db/README"), "utf8")).toMatch(
    /history: "\w+"\n.*node"\n[\s\S]*sqlite leave/,
  );
  expect(
    fs.existsSync(app.at("app.db.original"))
      ? fs.readFileSync(app.at("app.db.original"))
      : undefined,
  ).toEqual(original);

  expect(spawnSync("cp", [app.at("app.db"), app.at("nightly.db")]).status).toBe(1);
  expect(await app.run(env, ["app.cjs"])).toMatchObject(failsWith(/SQLITE_CANTOPEN/));
  expect(await app.run({ NORNICDB_SQLITE_FILE: undefined })).toMatchObject(
    failsWith(/NORNICDB_SQLITE_FILE is not set/),
  );
  const mistyped = { NORNICDB_DATA_DIR: "other", NORNICDB_SQLITE_FILE: "typo.db" };
  expect(await app.run(mistyped)).toMatchObject(failsWith(/SQLITE_CANTOPEN/));
  expect(await print({ NORNICDB_DATA_DIR: "lost" })).toMatchObject(
    failsWith(/was replicated before/),
  );

  // A script without the preload deletes the file, and creates its own.
  fs.rmSync(app.at("app.db"), { recursive: true });
  expect(await app.run(env, ["app.cjs"])).toMatchObject({ exit: 0 });
  expect(await doctor()).toMatchObject({
    exit: 2,
    out: expect.stringMatching(/fail +file .*sqlite import/),
  });
  expect(await print()).toMatchObject(
    failsWith(/SQLITE_CANTOPEN[\s\S]*mv .*app.db.new|mv .*app.db.new[\s\S]*SQLITE_CANTOPEN/),
  );
  fs.renameSync(app.at("app.db"), app.at("app.db.new"));
  expect(await print()).toEqual({ exit: 0, out, err: "" });
  expect(isGuard(app.at("app.db"))).toBe(true);
});

it("GF-2 notices a restore button and a deletion while the node runs", async () => {
  const app = project({ "shell.cjs": SHELL }, "old");
  const port = await freePorts(1);
  const shell = await shellOf(app, { NORNICDB_ADMIN_ADDR: `127.0.0.1:${port}` });
  const health = async () => (await fetch(`http://127.0.0.1:${port}/health`)).text();
  fs.cpSync(app.at("app.db"), app.at("guard"), { recursive: true });
  await shell.evaluate(`db.backup("copy.db")`);
  expect(await health()).not.toContain("sqlite_file_replaced");
  for (const [change, message] of [
    [() => execFileSync("cp", [app.at("copy.db"), app.at("app.db")]), "has copied or moved it"],
    [
      () => {
        fs.rmSync(app.at("app.db"), { recursive: true });
        fs.renameSync(app.at("copy.db"), app.at("app.db"));
      },
      "has written or replaced it",
    ],
    [
      () => fs.copyFileSync(app.at("app.db.original"), app.at("app.db")),
      "has written or replaced it",
    ],
    [() => fs.rmSync(app.at("app.db")), "was deleted"],
  ] as const) {
    change();
    expect(await shell.evaluate(REOPEN)).toBe("SQLITE_CANTOPEN");
    expect(await health()).toContain(message);
  }
  const doctor = await app.run({}, [NORNICCTL, "--endpoint", `http://127.0.0.1:${port}`, "doctor"]);
  expect(doctor).toMatchObject({
    exit: 2,
    out: expect.stringMatching(/fail +sqlite_file_replaced/),
  });
  expect(await shell.evaluate("rows()")).toBe("old");
  fs.renameSync(app.at("guard"), app.at("app.db"));
  expect(await shell.evaluate(REOPEN)).toBe("ok");
  expect((await shell.stop()).err).not.toContain("is not replicated");
});

it("GF-2 accepts a container's original, has the file before the application looks, and refuses another node", async () => {
  const looks = `console.log(require("fs").existsSync("app.db")); ${WRITE}`;
  const app = project({ "app.cjs": looks }, "old");
  await app.run();
  // `[ -f app.db ] || cp template.db app.db`
  execFileSync("cp", [app.at("app.db.original"), app.at("app.db")]);
  expect(await app.run({}, [...PRELOAD, "-e", OPEN])).toMatchObject({ exit: 0, err: "" });
  expect(fs.readdirSync(app.at("app.db"))).toEqual(["README"]);
  fs.rmSync(app.at("app.db"), { recursive: true });
  fs.renameSync(app.at("app.db.original"), app.at("app.db"));
  expect(await app.run()).toEqual({ exit: 0, out: "true\nrows old,new,new\n", err: "" });
  fs.rmSync(app.at("app.db"), { recursive: true });
  expect(await app.run()).toEqual({ exit: 0, out: "true\nrows old,new,new,new\n", err: "" });
  expect(isGuard(app.at("app.db"))).toBe(true);
  const other = project({ "app.cjs": WRITE });
  await other.run();
  const mixedUp = await app.run({ NORNICDB_DATA_DIR: other.at("app.db.nornic") });
  expect(mixedUp).toMatchObject(failsWith(/belongs to the database in .*holds another one/));
});

it("guards the path on every member, and lets one with an empty disk rejoin", async () => {
  const envs = await clusterEnvironments("raft");
  const apps = envs.map((_, at) => project({ "app.cjs": SERVE }, at === 0 ? "old" : undefined));
  const running = apps.map((app, at) => app.start(envs[at]));
  for (const one of running) await one.prints("rows old");
  expect(apps.map((app) => isGuard(app.at("app.db")))).toEqual([true, true, true]);
  await running[2].stop();
  fs.rmSync(envs[2].NORNICDB_DATA_DIR, { recursive: true });
  await apps[2].start(envs[2]).prints("rows old");
});

it("GF-4 replaces the adoption marker of 0.7.0 with a guard file, and at level 15 with a directory, and keeps the changed original", async () => {
  const app = project({ "shell.cjs": SHELL });
  // The node has adopted `app.db` with the row "old", written `app.db.adopted`, and added "new".
  unpackReleased("2ebc1935", "adopted", app.at("."));
  new Database(app.at("app.db")).exec("UPDATE t SET v = 'stale'").close();
  const port = await freePorts(1);
  const shell = await shellOf(app, { NORNICDB_ADMIN_ADDR: `127.0.0.1:${port}` });
  await shell.prints("sqlite_source_differs");
  // The node compares the file first, and replaces it afterwards.
  const content = () => fs.readFileSync(app.at("app.db"), "utf8");
  await expect.poll(content).toMatch(/^This is not a database/);
  const finish = [NORNICCTL, "--endpoint", `http://127.0.0.1:${port}`, "upgrade", "finish"];
  expect(await app.run({}, finish)).toMatchObject({ exit: 0 });
  await until(
    "the guard is a directory",
    () => fs.existsSync(app.at("app.db/README")) && isGuard(app.at("app.db")),
  );
  expect(fs.existsSync(app.at("app.db.adopted"))).toBe(false);
  expect(fs.readFileSync(app.at("app.db.original"), "latin1")).toContain("stale");
  expect(await shell.evaluate(`${REOPEN} && rows()`)).toBe("old,new");
});

it("reports a path that cannot be replaced, and starts regardless", async () => {
  const app = project({
    "app.cjs": `require("better-sqlite3")("blocked/app.db").exec("CREATE TABLE t (v)")`,
    blocked: "",
  });
  const env = { NORNICDB_SQLITE_FILE: "blocked/app.db", NORNICDB_DATA_DIR: "node" };
  expect(await app.run(env)).toMatchObject({
    exit: 0,
    err: expect.stringContaining("sqlite_file_unguarded"),
  });
});

it.for([
  ["better-sqlite3", `require("better-sqlite3")`],
  ["sqlite3", `new (require("sqlite3").Database)`],
])(
  "refuses the file to %s if a loader bypasses the preload",
  requires("node-sqlite3"),
  async ([, open]) => {
    const app = project({
      "app.cjs": `${open}("other.db").close(); console.log("other"); ${open}("app.db");`,
      "hooks.mjs": `import { readFileSync } from "node:fs";
      export async function load(url, context, next) {
        const loaded = await next(url, context);
        // This package cannot find an addon if a loader supplies its source.
        if (url.endsWith("/bindings.js")) return loaded;
        return loaded.format === "commonjs" ? { ...loaded, source: readFileSync(new URL(url)) } : loaded;
      }`,
      "loader.mjs": `import { register } from "node:module"; register("./hooks.mjs", import.meta.url);`,
    });
    expect(await app.run({}, [...PRELOAD, "--import", "./loader.mjs", "app.cjs"])).toMatchObject({
      ...failsWith(/loaded past the preload/),
      out: "other\n",
    });
    expect(fs.existsSync(app.at("app.db"))).toBe(false);
  },
);

it("reports each other database that is written, unless it may stay local", async () => {
  const app = project({
    "app.cjs": `const Database = require("better-sqlite3");
      require("fs").mkdirSync("cache");
      for (const name of ["budget.db", "cache/a.db", "session-1.db"])
        new Database(name).exec("PRAGMA journal_mode = WAL; CREATE TABLE t (v)");
      new Database("read.db").prepare("SELECT * FROM t").all();
      ${OPEN} db.backup("copy.db");`,
  });
  new Database(app.at("read.db")).exec("PRAGMA journal_mode = WAL; CREATE TABLE t (v)").close();
  const { exit, err } = await app.run({ NORNICDB_LOCAL_FILES: "cache,session-*.db" });
  expect([exit, err.match(/(?<=has written ).*(?=, which)/g)]).toEqual([0, ["budget.db"]]);
});

it("GF-3 a job of the application cannot save the guard file in place of the database", async () => {
  const job = `${OPEN} const fs = require("fs"), { promisify } = require("util");
    const copies = [
      () => fs.copyFileSync("app.db", "copy"),
      () => fs.cpSync(require("path").resolve("app.db"), "copy"),
      () => fs.readFileSync(require("url").pathToFileURL("app.db")),
      () => promisify(fs.copyFile)("./app.db", "copy"),
      () => fs.promises.readFile("app.db"),
      () => require("stream/consumers").text(fs.createReadStream("app.db")),
      () => fs.copyFileSync("app.db.original", "old-app.db") ?? fs.readFileSync("old-app.db"),
    ];
    Promise.all(copies.map((copy) => Promise.resolve().then(copy).then(() => "ok", ({ code }) => code)))
      .then((results) => console.log(results.join()));`;
  const app = project({ "app.cjs": job }, "old");
  expect(await app.run()).toEqual({ exit: 0, out: `${"EPERM,".repeat(6)}ok\n`, err: "" });
  expect(fs.existsSync(app.at("copy"))).toBe(false);
});
