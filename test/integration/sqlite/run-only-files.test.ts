import { existsSync, readFileSync, renameSync, rmSync } from "node:fs";
import { pathToFileURL } from "node:url";
import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { LAUNCHER, NORNICCTL } from "../../harness/nornicd.ts";
import { Machine, POLLS } from "../../harness/supervised.ts";
import { until } from "../../harness/until.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";

const UNNAMED = { NORNICDB_SQLITE_FILE: undefined };
const ONLY_FILES = { ...UNNAMED, NORNICDB_FILES: "data" };
/** Adds its argument to the database, and prints all rows. */
const FILES = {
  "app.cjs": `require("fs").mkdirSync("data", { recursive: true });
    const db = require("better-sqlite3")("data/app.db");
    db.exec("CREATE TABLE IF NOT EXISTS t (v)");
    db.prepare("INSERT INTO t VALUES (?)").run(process.argv[2]);
    console.log("rows", db.prepare("SELECT v FROM t").pluck().all().join());
    if (process.argv[3]) require("http").createServer().listen(0, "127.0.0.1");`,
};
const add = (value: string) => ["node", "app.cjs", value];
const serve = (value: string) => [...add(value), "stay"];

async function nornicctl(machine: Machine, ...args: string[]) {
  const program = machine.node([NORNICCTL, ...args]);
  return { exit: await program.exited, text: `${program.lines.join("\n")}\n${program.err}` };
}

function activeOf(machines: readonly Machine[]): Promise<Machine> {
  const hasRun = ({ current }: Machine) => current.printed("rows").length > 0;
  return until("the application runs", async () => machines.find(hasRun), POLLS);
}

it("runs without any setting, and refuses SQL that no application would see", async () => {
  const machine = new Machine(UNNAMED, FILES);
  await machine.run(serve("a")).prints("rows a");
  expect(existsSync(machine.at(".nornic/sqlite"))).toBe(true);
  expect((await nornicctl(machine, "status")).text).toContain("serves on");
  for (const command of [
    "sql|CREATE TABLE u (v)",
    "sqlite|import|data/app.db|--yes",
    "sqlite|export|copy.db",
  ])
    expect(await nornicctl(machine, ...command.split("|"))).toEqual({
      exit: 1,
      text: expect.stringContaining("replicates only listed files"),
    });
  const job = machine.once(add("b"));
  expect([await job.exited, job.lines]).toEqual([0, ["rows a,b"]]);
  expect(machine.current.err + job.err).not.toMatch(/replicates nothing|Nothing is replicated/);
});

it("keeps the default data directory outside a listed working directory", async () => {
  const machine = new Machine({ ...UNNAMED, NORNICDB_FILES: "." });
  onTestFinished(() => rmSync(`${machine.directory}.nornic`, { recursive: true, force: true }));
  rmSync(machine.at("node_modules"), { recursive: true });
  expect(await machine.run(["true"]).exited).toBe(0);
  expect([`${machine.directory}.nornic`, machine.at(".nornic")].map(existsSync)).toEqual([
    true,
    false,
  ]);
});

it("takes the first files from any member, and rolls out with files alone", async () => {
  const environments = await clusterEnvironments("raft", ONLY_FILES);
  const machines = environments.map((env) => new Machine(env, FILES));
  await machines[2].node(add("old").slice(1)).exited;
  for (const machine of machines) machine.run(serve("new"));
  const active = await activeOf(machines);
  expect(active.current.printed("rows")).toEqual(["old,new"]);
  const idle = machines.find((one) => one !== active);
  const job = idle.once(["true"]);
  expect([await job.exited, job.err]).toEqual([
    0,
    expect.stringContaining(`runs on ${idOf(active)}`),
  ]);
  const rollout = await nornicctl(active, "rollout", idOf(idle), "--stable", "1s");
  expect(rollout.exit, rollout.text).toBe(0);
  await idle.current.prints("rows old,new,new");
  expect(await nornicctl(idle, "doctor")).toMatchObject({ exit: 0 });

  // A release that ships a listed file.
  await active.current.signal("SIGTERM");
  active.write("data/page", "new");
  await active.run(serve("new")).prints("[file_set_aside]");
  const replaced = await nornicctl(idle, "rollout", idOf(active), "--stable", "1s");
  expect(replaced).toEqual({
    exit: 2,
    text: expect.stringContaining("the log has replaced files"),
  });
});

const idOf = ({ settings }: Machine): string => settings.NORNICDB_CLUSTER_NODE_ID;

it("restores a listed database after the loss of the disk, and to an earlier time", async () => {
  const settings = {
    ...ONLY_FILES,
    NORNICDB_BACKUP_URL: pathToFileURL(scratchDirectory()).href,
    NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true",
  };
  const lost = new Machine(settings, FILES);
  expect(await lost.run(add("a")).exited, lost.current.err).toBe(0);
  const time = new Date().toISOString();
  expect(await lost.run(add("b")).exited).toBe(0);

  const machine = new Machine(settings, FILES);
  await machine.run(serve("c")).prints("rows a,b,c");
  const restore = await nornicctl(machine, "restore", "--at", time, "--files", "earlier");
  expect(restore.exit, restore.text).toBe(0);
  expect(restore.text).not.toContain("omitted");
  const earlier = new Database(machine.at("earlier/data/app.db"));
  expect(earlier.prepare("SELECT v FROM t").pluck().all()).toEqual(["a"]);
  earlier.close();
  // The instance has the database open, and would acknowledge writes to the replaced file.
  const runs = machine.current.printed("rows").length;
  expect((await nornicctl(machine, "files", "import", "earlier")).exit).toBe(0);
  const restarted = async () => machine.current.printed("rows")[runs];
  expect(await until("the application has restarted", restarted, POLLS)).toBe("a,c");
  const named = await nornicctl(machine, "restore", "--at", time, "--sqlite-file", "copy.db");
  expect(named.text).toContain("has no named database");
});

it("a member that lists nothing is reported, and refused as a successor", async () => {
  const environments = await clusterEnvironments("raft", { NORNICDB_FILES: "data" });
  const machines = environments.map((env) => new Machine({ ...env }, FILES));
  for (const machine of machines) machine.run(serve("a"));
  const active = await activeOf(machines);
  const idle = machines.find((one) => one !== active);
  await idle.current.signal("SIGTERM");
  Object.assign(idle.settings, { NORNICDB_FILES: undefined });
  await idle.run(serve("b")).prints("[application_standby]");
  const omits = expect.stringContaining("does not list data");
  expect(await nornicctl(active, "doctor")).toEqual({ exit: 2, text: omits });
  const rollout = await nornicctl(active, "rollout", idOf(idle), "--stable", "1s");
  expect([rollout.exit > 0, rollout.text, idle.current.lines]).toEqual([true, omits, []]);
});

it("a shorter list serves only if it has served before, or the rest is local", async () => {
  const machine = new Machine({ ...UNNAMED }, { "a/file": "", "b/kept/file": "", "b/file": "" });
  const start = async (listed: string, local?: string) => {
    Object.assign(machine.settings, { NORNICDB_FILES: listed, NORNICDB_LOCAL_FILES: local });
    const run = machine.run(["echo", "ran"]);
    await until("it decides", async () => run.lines.length > 0 || run.err.includes("not list"));
    await (run.lines.length > 0 ? run.exited : run.signal("SIGTERM"));
    return run.lines[0] ?? /does not list (\S+),/.exec(run.err)[1];
  };
  expect(await start("a")).toBe("ran");
  expect(await start("./a/,b")).toBe("ran");
  expect(await start("b")).toBe("a");
  expect(await start("a,b/kept")).toBe("b/file");
  expect(await start("a")).toBe("ran");
  expect(await start("b", "a")).toBe("ran");
  expect(await start("b/kept", "b/file")).toBe("ran");
});

it("refuses a list that holds the command's script, unless the script is local", async () => {
  const machine = new Machine(
    { ...UNNAMED, NORNICDB_FILES: "src" },
    {
      "src/app.js": `require("child_process").execSync("node src/plugin.js")`,
      "src/plugin.js": "",
      "package.json": `{ "scripts": { "start": "true && A=1 node src/app.js" } }`,
    },
  );
  const remedy = "NORNICDB_LOCAL_FILES=src/app.js";
  for (const command of [
    "node|-r|fs|src/app",
    "src/app.js",
    "npm|start",
    "sh|-c|exec node src/app.js",
  ]) {
    expect(await machine.run(command.split("|")).exited).toBe(78);
    expect(machine.current.err).toContain(remedy);
  }
  await machine.run(["npm", "exec", "-c", "cd src && node app.js"]).prints(remedy);
  await machine.current.signal("SIGTERM");
  Object.assign(machine.settings, { NORNICDB_LOCAL_FILES: "src/app.js" });
  expect(await machine.run(["node", "src/app.js"]).exited).toBe(0);
});

it.each(["current", "outdated"])(
  "a named database becomes a listed one, whose copy is %s",
  async (copy) => {
    const named = { NORNICDB_SQLITE_FILE: "data/app.db", NORNICDB_FILES: "data" };
    const machine = new Machine({ ...named }, FILES);
    expect(await machine.run(add("a")).exited).toBe(0);
    const guard = readFileSync(machine.at("data/app.db/README"), "utf8");
    Object.assign(machine.settings, UNNAMED);
    expect(await machine.run(add("b")).exited).toBe(78);
    const [, dataDir] = /nornicctl sqlite leave --data-dir (\S+)/.exec(machine.current.err);
    Object.assign(machine.settings, { NORNICDB_DATA_DIR: dataDir });
    if (copy === "outdated") {
      rmSync(machine.at("data/app.db"), { recursive: true });
      await machine.run(add("b")).prints("the log has a named database");
      await machine.current.signal("SIGTERM");
    }
    expect((await nornicctl(machine, "sqlite", "leave", "--data-dir", dataDir)).exit).toBe(0);
    if (copy === "outdated") {
      machine.write("older.db", "");
      renameSync(machine.at("older.db"), machine.at("data/app.db"));
    }
    expect([await machine.run(add("b")).exited, machine.current.lines]).toEqual([0, ["rows a,b"]]);

    // A member that still names it would serve the old rows.
    if (copy === "outdated") return;
    machine.write("data/app.db", guard);
    Object.assign(machine.settings, named);
    await machine.run(add("c")).prints("with data that the named database lacks");
    expect(machine.current.lines).toEqual([]);
  },
);

it("the launcher keeps its nodes outside a listed directory", async () => {
  const machine = new Machine(ONLY_FILES, FILES);
  const flags =
    `--run --mode standalone --cluster-port ${await freePorts(1)} --http-port 0 --port 0 --`.split(
      " ",
    );
  const launcher = machine.node([LAUNCHER, "cluster", ...flags, ...serve("a")]);
  try {
    await launcher.prints("| rows a");
    expect(await machine.node([LAUNCHER, "cluster", "status"]).exited).toBe(0);
    expect([".nornic-single", "data"].map((name) => existsSync(machine.at(name)))).toEqual([
      true,
      false,
    ]);
  } finally {
    await launcher.signal("SIGTERM");
  }
});
