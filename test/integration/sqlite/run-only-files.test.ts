import { existsSync, rmSync } from "node:fs";
import { pathToFileURL } from "node:url";
import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.js";
import { NORNICCTL } from "../../harness/nornicd.js";
import { Machine, POLLS } from "../../harness/supervised.js";
import { until } from "../../harness/until.js";
import { scratchDirectory } from "../../support/sqlite/cluster.js";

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
  const earlier = new Database(machine.at("earlier/data/app.db"));
  expect(earlier.prepare("SELECT v FROM t").pluck().all()).toEqual(["a"]);
  earlier.close();
});
