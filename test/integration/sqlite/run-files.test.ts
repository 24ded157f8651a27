import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, statSync } from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { NORNICCTL, ROOT } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { LEDGER, Machine, nextWriter, POLLS } from "../../harness/supervised.ts";
import { until, untilSucceeds } from "../../harness/until.ts";
import { checkUploads, UPLOADS } from "../../harness/uploads.ts";
import { repetition } from "../../support/lane-sampling.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";
import { corruptIndex } from "../../support/sqlite/corrupt.ts";

const IDLE = `const db = require("better-sqlite3")("app.db"), fs = require("fs");
  db.exec("CREATE TABLE IF NOT EXISTS t (v)");`;
const STAY = `console.log("running"); setInterval(() => {}, 1000);`;

async function nornicctl(machine: Machine, ...args: string[]) {
  const program = machine.node([NORNICCTL, ...args]);
  return { exit: await program.exited, text: `${program.lines.join("\n")}\n${program.err}` };
}

const textOf = (machine: Machine, name: string) => readFileSync(machine.at(name), "utf8");

async function failOver(mode: "raft" | "ha_standby", settings = {}) {
  const environments = await clusterEnvironments(mode, { ...UPLOADS.settings, ...settings });
  const machines = environments.map((env) => new Machine(env, UPLOADS.files));
  for (const machine of machines) machine.run(LEDGER);
  const stopped = await nextWriter(machines);
  await stopped.current.prints("acknowledged 1/1-21");
  expect(await stopped.current.signal("SIGTERM")).toBe(0);
  await stopped.run(LEDGER).prints("[application_standby]");
  const active = await nextWriter(machines);
  // No commit has followed it.
  expect(textOf(active, "uploads/farewell")).toBe("1");
  expect(statSync(active.at("key")).mode & 0o777).toBe(0o600);
  expect(active.current.printed("failed")).toEqual([]);
  return { machines, active };
}

it("FS-4 FS-7 the key and every row's file survive a planned stop and a kill", async () => {
  const { machines, active } = await failOver("raft");
  await active.current.prints("acknowledged 2/2-5");
  await active.current.signal("SIGKILL");
  await checkUploads(machines, await nextWriter(machines));
});

it("FS-4 the files move with the primary of a pair", repetition(), async () => {
  const { machines, active } = await failOver("ha_standby", {
    NORNICDB_CLUSTER_HA_SYNC_MODE: "sync",
  });
  await checkUploads(machines, active);
});

it("FS-1 FS-14 asks which copy is right at the first start, and lets an operator publish a follower's change", async () => {
  const environments = await clusterEnvironments("raft", { NORNICDB_FILES: "data,uploads" });
  const files = [
    { "data/key": "stray", "data/journal": "x" },
    { "uploads/a": "x", "data/.gitkeep": "" },
    { "data/key": "right" },
  ];
  const machines = environments.map(
    (env, at) => new Machine(env, { "app.cjs": IDLE + STAY, ...files[at] }),
  );
  for (const machine of machines) machine.run(["node", "app.cjs"]);
  const differ = "the copies of data on a, c differ in data/journal, data/key";
  const isAsking = ({ current }: Machine) => current.err.includes(differ);
  const leader = await until("the leader asks", async () => machines.find(isAsking), POLLS);
  const follower = machines.find((one) => one !== leader);
  const doctor = await nornicctl(follower, "doctor");
  expect(doctor).toEqual({ exit: 2, text: expect.stringContaining(differ) });
  expect((await nornicctl(follower, "files", "choose", "b")).text).toContain("copy of a or c");
  expect(machines.flatMap(({ current }) => current.lines)).toEqual([]);
  expect((await nornicctl(follower, "files", "choose", "c")).exit).toBe(0);
  const isActive = ({ current }: Machine) => current.lines.includes("running");
  const active = await until("the application runs", async () => machines.find(isActive), POLLS);
  expect(["data/key", "uploads/a"].map((name) => textOf(active, name))).toEqual(["right", "x"]);
  expect(existsSync(active.at("data/journal"))).toBe(false);

  const idle = machines.findLast((one) => one !== active);
  const edit = idle.once(["node", "-e", `fs.appendFileSync("data/key", ", rotated")`]);
  expect(await edit.exited).toBe(1);
  expect(edit.err).toContain("nornicctl files publish");
  expect((await nornicctl(active, "doctor")).text).toContain("files_set_aside");
  const listed = JSON.parse((await nornicctl(idle, "files", "list", "--set-aside", "--json")).text);
  const { set, file } = listed.files.findLast(({ path }) => path === "data/key");
  expect(readFileSync(file, "utf8")).toBe("right, rotated");
  expect((await nornicctl(idle, "files", "publish", set)).text).toContain("published data/key");
  await until("the leader has it", async () => textOf(active, "data/key") === "right, rotated");
  expect((await nornicctl(active, "status")).text).toMatch(/files +2, 15 bytes; lag/);
  expect((await nornicctl(idle, "verify")).exit).toBe(0);
});

it("FS-14 a primary that starts first waits for the standby's copy", async () => {
  const settings = { NORNICDB_FILES: "data", NORNICDB_SQLITE_FILE: undefined };
  const [primary, standby] = (await clusterEnvironments("ha_standby", settings)).map(
    (env, at) => new Machine(env, { "data/db": ["trial", "real"][at] }),
  );
  const command = ["sh", "-c", "echo content: $(cat data/db); exec sleep 600"];
  await primary.run(command).prints("nornic-replication: [");
  standby.run(command);
  await primary.current.prints("the copies of data on a, b differ in data/db");
  expect((await nornicctl(primary, "files", "choose", "b")).exit).toBe(0);
  await primary.current.prints("content: ");
  expect(primary.current.lines).toEqual(["content: real"]);
});

it("FS-13 a leader that meets a corrupt chunk hands over, and is repaired without an operator", async () => {
  const application = `const db = require("better-sqlite3")("data/own.db");
    db.exec("PRAGMA journal_mode = WAL");
    process.on("SIGUSR2", () => db.exec("INSERT INTO t VALUES ('later')"));
    console.log("first", db.prepare("SELECT v FROM t").pluck().get(), process.pid); ${STAY}`;
  const settings = { NORNICDB_FILES: "data", NORNICDB_SQLITE_FILE: undefined };
  const environments = await clusterEnvironments("raft", settings);
  const machines = environments.map((env) => new Machine(env, { "app.cjs": application }));
  for (const machine of machines) {
    mkdirSync(machine.at("data"));
    new Database(machine.at("data/own.db"))
      .exec("PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT 'needle' AS v")
      .close();
    machine.run(["node", "app.cjs"]);
  }
  const runningOn = (among: Machine[]) =>
    until(
      "an instance runs",
      async () => among.find((one) => one.current.printed("first")[0]),
      POLLS,
    );
  const leader = await runningOn(machines);
  const replica = path.resolve(
    leader.directory,
    leader.settings.NORNICDB_DATA_DIR,
    "sqlite/main.db",
  );
  await untilSucceeds("the chunk is checkpointed", async () =>
    corruptIndex(replica, "_nornic_file_data", "needle"),
  );
  process.kill(Number(leader.current.printed("first")[0].split(" ")[1]), "SIGUSR2");
  await leader.current.prints("replica_repaired");
  const successor = await runningOn(machines.filter((one) => one !== leader));
  expect(successor.current.printed("first")[0]).toMatch(/^needle /);
});

it("restores the files after the loss of the disk, and to an earlier position", async () => {
  const settings = {
    NORNICDB_FILES: "data",
    NORNICDB_BACKUP_URL: pathToFileURL(scratchDirectory()).href,
    NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true",
  };
  const store = (text: string) => [
    "node",
    "-e",
    `${IDLE} fs.mkdirSync("data", { recursive: true });
      fs.writeFileSync("data/key", "${text}"); db.exec("INSERT INTO t VALUES ('${text}')")`,
  ];
  const lost = new Machine(settings);
  for (const text of ["first", "second"]) expect(await lost.run(store(text)).exited).toBe(0);

  const machine = new Machine(settings);
  const read = `${IDLE} console.log("key", fs.readFileSync("data/key", "utf8")); ${STAY}`;
  await machine.run(["node", "-e", read]).prints("key second");
  const log = await nornicctl(machine, "backup", "log");
  const [position] = log.text.match(/^\d+(?=.*VALUES \('first'\))/m);
  const restore = await nornicctl(machine, "restore", "--position", position, "--files", "earlier");
  expect([restore.exit, textOf(machine, "earlier/data/key")], restore.text).toEqual([0, "first"]);
  expect(restore.text).toMatch(/^omitted +the named database; --sqlite-file/m);
  expect((await nornicctl(machine, "files", "import", "earlier")).text).toContain(
    "published data/key",
  );
  await until("the disk has it", async () => textOf(machine, "data/key") === "first");
  expect((await nornicctl(machine, "doctor")).text).toMatch(/files enter an unencrypted backup/);

  await nornicctl(machine, "sqlite", "export", "copy.db");
  expect(readFileSync(machine.at("copy.db"), "latin1")).not.toContain("_nornic_file");
  expect((await nornicctl(machine, "sqlite", "import", "copy.db", "--yes")).exit).toBe(0);
  await machine.current.prints("key first");
  expect((await nornicctl(machine, "sql", "SELECT * FROM _nornic_file_data")).text).toContain(
    "reserved",
  );
});

it("FS-4 a commit in the finish listener of a stream waits for its file", async () => {
  const machine = new Machine({ NORNICDB_FILES: "data" }, { "data/key": "" });
  const upload = `${IDLE} fs.createWriteStream("data/upload").end("whole", () => {
    db.exec("INSERT INTO t VALUES ('upload')");
    for (const pid of [process.ppid, process.pid]) process.kill(pid, "SIGKILL");
  })`;
  await machine.run(["node", "-e", upload]).exited;
  rmSync(machine.at("data"), { recursive: true });
  const read = `${IDLE} console.log("row", db.prepare("SELECT v FROM t").pluck().get())`;
  const program = machine.run(["node", "-e", read]);
  expect([await program.exited, program.printed("row")]).toEqual([0, ["upload"]]);
  expect(textOf(machine, "data/upload")).toBe("whole");
});

it("a stop waits for a large file that takes longer than the writes of an instance", async () => {
  const machine = new Machine({ NORNICDB_FILES: "large" });
  const script = `${IDLE} process.on("SIGTERM", () => {
    fs.writeFileSync("large", require("crypto").randomBytes(150e6)); process.exit(); }); ${STAY}`;
  await machine.run(["node", "-e", script]).prints("running");
  expect(await machine.current.signal("SIGTERM")).toBe(0);
  rmSync(machine.at("large"));
  expect(await machine.run(["node", "-e", IDLE]).exited).toBe(0);
  expect(statSync(machine.at("large")).size).toBe(150e6);
});

it("offers a setting that a shell reads as the files' names, and prints no control character", async () => {
  const listable = ["$(touch x).pdf", "User Uploads/a", "it's", "\u202efdp.exe"];
  const names = JSON.stringify([...listable, "Smith, Ann.pdf", "\x1b[2Jb"]);
  const app = `${IDLE} fs.mkdirSync("User Uploads", { recursive: true });
    for (const name of ${names}) if (!fs.existsSync(name)) fs.writeFileSync(name, "x"); ${STAY}`;
  const settings = {};
  const machine = new Machine(settings, { "app.cjs": app });
  await machine.run(["node", "app.cjs"]).prints("running");
  const { text } = await nornicctl(machine, "doctor");
  expect(text).toMatch(/no list can name .*'Smith, Ann.pdf'/);
  await machine.current.prints("[files_unlisted]");
  expect(text + machine.current.err).not.toMatch(/(?!\n)[\p{Cc}\p{Cf}]/u);
  const [, setting] = /set (NORNICDB_FILES=.*?) on every member/.exec(text) ?? [];
  const input = `${setting}; printf %s "$NORNICDB_FILES"`;
  const list = execFileSync("sh", { input, cwd: machine.at("."), encoding: "utf8" });
  expect(existsSync(machine.at("x"))).toBe(false);

  await machine.current.signal("SIGTERM");
  Object.assign(settings, { NORNICDB_FILES: list });
  await machine.run(["node", "app.cjs"]).prints("running");
  const listed = (await nornicctl(machine, "files", "list")).text.match(/^.*?(?= +file )/gm);
  expect(listed?.map((name) => name.replace(/^\.\//, "")).sort()).toEqual(
    listable.map((name) => name.replace("\u202e", "\\u{202e}")).sort(),
  );
});

it("a member that cannot write a file starts no instance, and says why", async () => {
  const machine = new Machine({ NORNICDB_FILES: "volume/key" }, { "volume/key": "k" });
  expect(await machine.run(["node", "-e", IDLE]).exited).toBe(0);
  rmSync(machine.at("volume"), { recursive: true });
  machine.write("volume", "not a directory");
  const run = machine.run(["node", "-e", IDLE + STAY]);
  await run.prints("volume/key cannot be written");
  expect(run.lines).toEqual([]);
  rmSync(machine.at("volume"));
  await run.prints("running");
  expect(textOf(machine, "volume/key")).toBe("k");
});

it(
  "a read-only mount below a listed path is local, and deletes nothing from the log",
  requires("namespaces"),
  async () => {
    const settings = { NORNICDB_FILES: "data", NORNICDB_SQLITE_FILE: undefined };
    const files = {
      "data/settings": "first",
      "data/config/old": "x",
      "map/secret": "s",
      next: "second",
    };
    const machine = new Machine(settings, files);
    const read = ["cat", "data/settings"];
    expect(await machine.run(read).exited).toBe(0);
    const mounts = "mount --bind -o ro next data/settings && mount --bind -o ro map data/config";
    Object.assign(machine, {
      wrapper: ["unshare", "-m", "sh", "-c", `${mounts} && exec "$@"`, "sh"],
    });
    await machine.run(["sh", "-c", "cat data/settings; echo; exec sleep 600"]).prints("second");
    expect(machine.current.err).toContain("data/config is a read-only mount");
    const { text } = await nornicctl(machine, "files", "list");
    expect(text.match(/^data\S+/gm).sort()).toEqual(["data/config/old", "data/settings"]);
  },
);

it("refuses the setting where several members would write the files", async () => {
  const machine = new Machine({ NORNICDB_FILES: "data" });
  const all = machine.run(["node", "-e", IDLE], ["--instances", "all"]);
  expect(await all.exited).toBe(78);
  expect(all.err).toContain("NORNICDB_FILES cannot be used with --instances all");
  const preloaded = machine.node(["--require", `${ROOT}/dist/lib/register.cjs`, "-e", IDLE]);
  expect(await preloaded.exited).toBe(1);
  expect(preloaded.err).toContain("NORNICDB_FILES cannot be used with the preload alone");
  expect(existsSync(machine.at("app.db"))).toBe(false);
});
