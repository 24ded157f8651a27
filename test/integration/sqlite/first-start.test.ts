/** The starts that would create or adopt an application's database. */

import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { LAUNCHER, NORNICCTL } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { until } from "../../harness/until.ts";
import { OPEN, PRINT, project, SERVE } from "../../support/sqlite/project.ts";

const FILES = {
  "print.cjs": OPEN + PRINT,
  "write.cjs": `${OPEN} db.exec("INSERT INTO t VALUES ('sold')"); ${PRINT}`,
  "serve.cjs": `${SERVE} console.log("serves");`,
  "header.cjs": `const db = require("better-sqlite3")("app.db");
    console.log(["user_version", "application_id"].map((name) => db.pragma(name, { simple: true })).join());
    db.exec("CREATE TABLE IF NOT EXISTS t (v)");`,
};
const REFUSAL =
  /holds a database.*RESTORE_IF_EMPTY=true.*nornicctl restore.*another NORNICDB_BACKUP_URL/;
const RESTORES = { NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true" };

type Project = ReturnType<typeof project>;

const under = (script: string) => [LAUNCHER, "run", "--", process.execPath, script];
const ctl = (app: Project, env: object, ...args: string[]) => app.run(env, [NORNICCTL, ...args]);
const failsWith = (text: RegExp) => ({ out: "", exit: 1, err: expect.stringMatching(text) });

/** The settings of a backup that holds the row `sold`, and whose node is gone. */
async function lostDatabase() {
  const app = project(FILES);
  fs.mkdirSync(app.at("volume"));
  const env = { NORNICDB_BACKUP_URL: `file://${app.at("volume/backup")}` };
  expect(await app.run(env, under("write.cjs"))).toMatchObject({ exit: 0, out: "rows sold\n" });
  return { env, volume: app.at("volume") };
}

it("BK-31 a node creates and adopts nothing while its backup holds a database, and each way on works", async () => {
  const { env } = await lostDatabase();
  const [empty, stale] = [project(FILES), project(FILES, "stale")];
  expect(await empty.run(env, under("print.cjs"))).toMatchObject(failsWith(REFUSAL));
  expect(await stale.run(env)).toMatchObject(failsWith(REFUSAL));
  const elsewhere = { NORNICDB_BACKUP_URL: `file://${stale.at("backup")}` };
  expect(await stale.run(elsewhere)).toMatchObject({ exit: 0, out: "rows stale\n" });
  const restored = await empty.run({ ...env, ...RESTORES }, under("print.cjs"));
  expect(restored).toMatchObject({ exit: 0, out: "rows sold\n" });
});

it("BK-31 a node that has a log but no database asks the backup too", async () => {
  const { env } = await lostDatabase();
  const app = project(FILES);
  fs.writeFileSync(app.at("app.db.adopted"), "");
  expect(await app.run()).toMatchObject(failsWith(/was replicated before/));
  fs.rmSync(app.at("app.db.adopted"));
  expect(await app.run(env)).toMatchObject(
    failsWith(/holds a database.*run nornicctl restore --force\. .*another NORNICDB_BACKUP_URL/),
  );
  expect(await ctl(app, env, "restore", "--force")).toMatchObject({ exit: 0 });
  expect(await app.run(env)).toMatchObject({ exit: 0, out: "rows sold\n" });
});

it("BK-31 a node waits for an unreachable backup, says why, and can be stopped meanwhile", async () => {
  const { env, volume } = await lostDatabase();
  fs.renameSync(volume, `${volume}.unmounted`);
  const apps = [project(FILES), project(FILES), project(FILES)];
  const [stopped, refusing, restoring] = apps.map((app, at) =>
    app.start({ ...env, ...(at === 2 && RESTORES) }, under("print.cjs")),
  );
  for (const one of [stopped, refusing, restoring]) await one.prints(`${volume} does not exist`);
  expect((await ctl(apps[0], env, "wait", "--timeout", "1s")).out).toContain(
    `${volume} does not exist`,
  );
  expect(await stopped.stop()).toMatchObject({ exit: 0, out: "" });
  fs.renameSync(`${volume}.unmounted`, volume);
  expect(await refusing.exited).toMatchObject(failsWith(REFUSAL));
  expect(await restoring.exited).toMatchObject({ exit: 0, out: "rows sold\n" });
});

it.each([
  ["raft", "restores it at start"],
  ["ha_standby", "is restored by hand"],
] as const)("BK-31 an emptied %s cluster refuses its backup's place, and %s", async (mode) => {
  const { env } = await lostDatabase();
  const envs = await clusterEnvironments(mode, {
    ...env,
    ...(mode === "raft" && { NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "once" }),
  });
  const apps = envs.map(() => project(FILES));
  const startAll = (more = {}) =>
    apps.map((app, at) => app.start({ ...envs[at], ...more }, under("serve.cjs")));
  const [founder, ...others] = startAll();
  expect(await founder.exited).toMatchObject(failsWith(REFUSAL));
  for (const other of others) expect(await other.stop()).toMatchObject({ out: "" });
  if (mode === "ha_standby") {
    expect(await ctl(apps[0], envs[0], "restore", "--force")).toMatchObject({ exit: 0 });
    expect(await ctl(apps[1], envs[1], "rejoin", "--yes")).toMatchObject({ exit: 0 });
  }
  const running = startAll(mode === "raft" ? RESTORES : {});
  const output = () => running.map(({ output }) => output.out).join("");
  await until("the application serves", async () => output().includes("serves"), 1_200);
  expect(output()).toBe("rows sold\nserves\n");
});

it("BK-31 an emptied member rejoins although the backup is unreachable, and leaves with the original's attributes", async () => {
  const apps = [project(FILES), project(FILES, "old"), project(FILES)];
  new Database(apps[1].at("app.db")).exec("PRAGMA journal_mode = WAL").close();
  fs.chmodSync(apps[1].at("app.db"), 0o640);
  const envs = await clusterEnvironments("raft");
  const serve = ["--import", "nornic-replication/register", "serve.cjs"];
  const running = apps.map((app, at) => app.start(envs[at], serve));
  for (const one of running) await one.prints("rows old");
  await running[0].stop();
  for (const path of [envs[0].NORNICDB_DATA_DIR, apps[0].at("app.db")])
    fs.rmSync(path, { recursive: true });
  const unreachable = { NORNICDB_BACKUP_URL: `file://${apps[0].at("volume/backup")}` };
  const emptied = apps[0].start({ ...envs[0], ...unreachable }, serve);
  await emptied.prints("rows old");
  await emptied.stop();
  expect(await ctl(apps[0], envs[0], "sqlite", "leave")).toMatchObject({ exit: 0 });
  const plain = new Database(apps[0].at("app.db"));
  expect(plain.pragma("journal_mode", { simple: true })).toBe("wal");
  plain.close();
  expect(fs.statSync(apps[0].at("app.db")).mode & 0o777).toBe(0o640);
});

it("doctor names the step of every member of a cluster that the backup refuses", async () => {
  const { env } = await lostDatabase();
  const envs = await clusterEnvironments("ha_standby");
  const apps = envs.map(() => project(FILES));
  const serve = ["--import", "nornic-replication/register", "serve.cjs"];
  const startAll = async (more: object, rows: string) => {
    const running = apps.map((app, at) => app.start({ ...envs[at], ...more }, serve));
    for (const one of running) await one.prints(`rows ${rows}\n`);
    return () => Promise.all(running.map((one) => one.stop("SIGKILL")));
  };
  await (await startAll({}, ""))();
  const stop = await startAll(env, "");
  const doctor = () => ctl(apps[0], { ...envs[0], ...env }, "doctor", "--keep", "backup", "--yes");
  await until("doctor has the plan", async () =>
    /stop all members; here, run .*; on b, run nornicctl rejoin --yes/.test((await doctor()).out),
  );
  await stop();
  expect((await doctor()).out).toMatch(/rejoin --yes there: b must not keep serving/);
  expect(await ctl(apps[1], envs[1], "rejoin", "--yes")).toMatchObject({ exit: 0 });
  await startAll(env, "sold");
});

it.for(["old", undefined])(
  "AF-2 refuses a single mounted file (content: %s)",
  requires("namespaces"),
  (row) => {
    const app = project({ ...FILES, "app.db": "" }, row);
    const script = `mount --bind app.db app.db && exec "$0" "$@"`;
    const result = spawnSync(
      "unshare",
      ["--mount", "sh", "-c", script, process.execPath, ...under("write.cjs")],
      {
        cwd: app.at("."),
        env: { ...process.env, NORNICDB_SQLITE_FILE: "app.db" },
        encoding: "utf8",
      },
    );
    expect(result).toMatchObject({
      status: 78,
      stdout: "",
      stderr: expect.stringMatching(/mount point\): mount the directory that holds it/),
    });
  },
);

it("adopts the header of a file without tables, and takes a changed header for another file", async () => {
  const app = project(FILES);
  const header = ["--import", "nornic-replication/register", "header.cjs"];
  const change = (sql: string) => new Database(app.at("app.db")).exec(sql).close();
  change("PRAGMA user_version = 7; PRAGMA application_id = -5");
  expect(await app.run({}, header)).toEqual({ exit: 0, out: "7,-5\n", err: "" });
  const putBack = () => {
    fs.rmSync(app.at("app.db"), { recursive: true });
    fs.copyFileSync(app.at("app.db.original"), app.at("app.db"));
  };
  putBack();
  expect(await app.run({}, header)).toMatchObject({ exit: 0, out: "7,-5\n" });
  putBack();
  change("PRAGMA user_version = 8");
  expect(await app.run({}, header)).toMatchObject(failsWith(/is not the replicated database/));
  expect((await ctl(app, {}, "doctor")).out).toMatch(/fail +file /);
});

it("run reports the guard file, a missing backup, and a file that the command has created past the preload", async () => {
  const app = project({
    ...FILES,
    "migrate.cjs": `require("better-sqlite3")("app.db").exec("CREATE TABLE t AS SELECT 'migrated' AS v")`,
  });
  const command = `NODE_OPTIONS= "$0" migrate.cjs && exec "$0" serve.cjs`;
  const member = app.start({}, [LAUNCHER, "run", "--", "sh", "-c", command, process.execPath]);
  await member.prints("rows migrated");
  await member.prints("sqlite_file_guarded");
  expect(member.output.err).toMatch(/sqlite_file_created.*every later start fails.*sqlite export/);
  expect(member.output.err).toMatch(/now a guard.*app\.db\.original.*NORNICDB_BACKUP_URL/);
  for (const name of ["status", "doctor"]) {
    const { out } = await ctl(app, {}, name);
    expect(out).toContain("no backup is configured");
    expect(out).toContain("the command has written it without the preload");
  }
  expect(await app.run({ NORNICDB_LOCK_TIMEOUT: "0s" }, under("print.cjs"))).toMatchObject(
    failsWith(/is locked by.*its own NORNICDB_DATA_DIR/),
  );
});
