import { existsSync, readFileSync, rmSync } from "node:fs";
import { expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { NORNICCTL, ROOT } from "../../harness/nornicd.ts";
import { Machine, POLLS } from "../../harness/supervised.ts";
import { until } from "../../harness/until.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";

const STAY = `console.log("running"); setInterval(() => {}, 1000);`;
const ATTEMPT = `const fs = require("fs"), Database = require("better-sqlite3");
  const attempt = (name, work) => {
    try { work(); console.log("outcome", name, "ok"); }
    catch (error) { console.log("outcome", name, error.code); }
  };`;

async function nornicctl(machine: Machine, ...args: string[]): Promise<string> {
  const program = machine.node([NORNICCTL, ...args]);
  return `exit ${await program.exited}\n${program.lines.join("\n")}\n${program.err}`;
}

const activeOf = (machines: readonly Machine[]): Promise<Machine> =>
  until("an instance runs", async () => machines.find(isRunning), POLLS);
const isRunning = ({ current }: Machine): boolean => current.lines.includes("running");

it("a standalone run refuses nothing, and doctor prints the settings that a failover needs", async () => {
  const HOME = scratchDirectory();
  const app = `const fs = require("fs"), home = require("os").homedir();
    const write = (file) => {
      fs.mkdirSync(require("path").dirname(file), { recursive: true });
      if (!fs.existsSync(file)) fs.writeFileSync(file, "x");
    };
    for (const file of ["public/uploads/2027/a.png", ".next/cache/page.html", "debug.log",
      home + "/.flows/flows.json", home + "/.flows/node_modules/a/index.js", home + "/.cache/a"]) write(file);
    require("child_process").execSync("test -e key || (echo secret > key; mkdir _users; echo > _users/LOCK)");
    ${STAY}`;
  const settings = { HOME, NORNICDB_SQLITE_FILE: undefined, NORNICDB_LOCAL_FILES: "*.log" };
  const machine = new Machine(settings, { "app.cjs": app, "public/index.html": "" });
  await machine.run(["node", "app.cjs"]).prints("running");
  await machine.current.prints("[files_unlisted]");
  const lists = { NORNICDB_FILES: [`${HOME}/.flows`, "_users", "key", "public/uploads"] };
  const expectSettings = async () => {
    const doctor = await nornicctl(machine, "doctor");
    expect(doctor).toMatch(/^exit 2\n.*fail +files_unlisted/s);
    const [, files, local] = /set NORNICDB_FILES=(\S+) NORNICDB_LOCAL_FILES=(\S+) on/.exec(doctor);
    expect([files.split(",").sort(), local]).toEqual([lists.NORNICDB_FILES, "'*.log,.next/cache'"]);
  };
  await expectSettings();
  await machine.current.signal("SIGTERM");
  await expectSettings();
  // No file is written again.
  await machine.run(["node", "app.cjs"]).prints("running");
  expect(await nornicctl(machine, "status")).toMatch(/^exit 0\n.*public\/uploads/s);

  await machine.current.signal("SIGTERM");
  const NORNICDB_FILES = lists.NORNICDB_FILES.join();
  Object.assign(settings, { NORNICDB_FILES, NORNICDB_LOCAL_FILES: "*.log,.next" });
  await machine.run(["node", "app.cjs"]).prints("running");
  expect(await nornicctl(machine, "doctor")).not.toContain("files_unlisted");
  expect((await nornicctl(machine, "files", "list")).match(/^\S+(?= +file)/gm)?.sort()).toEqual([
    ...[`${HOME}/.flows/flows.json`, `${HOME}/.flows/node_modules/a/index.js`],
    ...["_users/LOCK", "key", "public/uploads/2027/a.png"],
  ]);
});

it("WR-1 WR-3 a cluster refuses unlisted writes, and a move that would lose another program's", async () => {
  const app = `${ATTEMPT}
    const db = new Database("app.db").exec("CREATE TABLE IF NOT EXISTS t (v)");
    attempt("file", () => fs.writeFileSync("key", "x"));
    attempt("database", () => new Database("App.db"));
    attempt("copy", () => db.exec("VACUUM INTO 'copy.db'"));
    attempt("local", () => fs.writeFileSync("debug.log", "x"));
    attempt("temporary", () => fs.rmSync(fs.mkdtempSync(require("os").tmpdir() + "/a"), { recursive: true }));
    require("child_process").execSync("echo secret > key"); ${STAY}`;
  const environments = await clusterEnvironments("raft", { NORNICDB_LOCAL_FILES: "*.log" });
  const machines = environments.map((env) => new Machine(env, { "app.cjs": app }));
  for (const machine of machines) machine.run(["node", "app.cjs"]);
  const active = await activeOf(machines);
  const others = machines.filter((one) => one !== active);
  expect(active.current.printed("outcome")).toEqual([
    ...["file EROFS", "database SQLITE_CANTOPEN", "copy SQLITE_CANTOPEN"],
    ...["local ok", "temporary ok"],
  ]);
  expect(await nornicctl(others[0], "step-down")).toMatch(/stays leader: .* written key, which/);
  expect(active.current.err).not.toContain("application_moving");
  expect(await nornicctl(others[0], "doctor")).toMatch(
    /^exit 2\n.*may not write App\.db, copy\.db, key.*NORNICDB_FILES=App\.db,copy\.db,key /s,
  );

  const script = others[0].once(["node", "-e", `fs.writeFileSync("report", "x")`]);
  expect([await script.exited, readFileSync(others[0].at("report"), "utf8")]).toEqual([0, "x"]);
  rmSync(active.at("key"));
  expect(await nornicctl(active, "doctor")).toMatch(/fail +files_differ .* report is missing on/);
  expect(await nornicctl(active, "step-down")).toMatch(/^exit 0/);
  await activeOf(others);
});

it("WR-1 without run, a member of a cluster is refused another database, and a file", async () => {
  const [env] = await clusterEnvironments("raft", { NORNICDB_LOCAL_FILES: "cache.db,logs" });
  const app = `${ATTEMPT}
    const { writeFileSync } = fs;
    const server = require("net").createServer().listen(0, "127.0.0.1", () => {
      attempt("file", () => writeFileSync("upload", "x"));
      attempt("local", () => fs.mkdirSync("logs/today", { recursive: true }));
      for (const file of ["App.db", "cache.db"]) attempt(file, () => new Database(file));
      server.close();
    });`;
  const machine = new Machine(env, { "app.cjs": app });
  const program = machine.node(["--require", `${ROOT}/dist/lib/register.cjs`, "app.cjs"]);
  await program.exited;
  expect(program.printed("outcome")).toEqual([
    ...["file EROFS", "local ok"],
    ...["App.db SQLITE_CANTOPEN", "cache.db ok"],
  ]);
  expect(["App.db", "upload"].filter((name) => existsSync(machine.at(name)))).toEqual([]);
});

it.each([
  ["with run", true],
  ["without run", false],
])("WR-1 a node that restores itself is refused an unlisted file, %s", async (_, hasRun) => {
  const app = `${ATTEMPT}
    const db = new Database("app.db").exec("CREATE TABLE t (v)");
    attempt("file", () => fs.writeFileSync("upload", "x"));
    db.backup("copy.db").catch((error) => console.log("outcome copy", error.code))
      .then(() => console.log("done")); setInterval(() => {}, 1000);`;
  const settings = {
    NORNICDB_BACKUP_URL: `file://${scratchDirectory()}`,
    NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true",
  };
  const machine = new Machine(settings, { "app.cjs": app });
  const program = hasRun
    ? machine.run(["node", "app.cjs"])
    : machine.node(["--require", `${ROOT}/dist/lib/register.cjs`, "app.cjs"]);
  await program.prints("done");
  expect(program.printed("outcome")).toEqual(["file EROFS", "copy SQLITE_CANTOPEN"]);
});
