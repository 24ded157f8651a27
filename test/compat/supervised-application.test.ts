/** An application under `run`, with the data and the members of a release. */

import { createHash } from "node:crypto";
import { cpSync, lstatSync, readdirSync, readFileSync, readlinkSync, rmSync } from "node:fs";
import path from "node:path";
import Database from "better-sqlite3";
import { describe, expect, it } from "vitest";
import { LINK_VERSION } from "../../pkg/sqlite/drivers/link/frames.ts";
import { clusterEnvironments } from "../harness/embedded-cluster.ts";
import { LAUNCHER, NORNICCTL } from "../harness/nornicd.ts";
import { requires } from "../harness/prerequisites.ts";
import { buildReleased } from "../harness/released.ts";
import { PREVIOUS_RELEASE, releasedJson, unpackReleased } from "../harness/released-files.ts";
import { checkLedger, Machine, nextWriter } from "../harness/supervised.ts";
import { scratchDirectory } from "../support/sqlite/cluster.ts";

const PREVIOUS_LINK_VERSION = 5;
const QUERIES = [
  "SELECT * FROM notes ORDER BY id",
  "SELECT sql FROM sqlite_schema WHERE name = 'notes'",
];
const READER = `const db = require("better-sqlite3")("app.db");
  console.log(JSON.stringify(${JSON.stringify(QUERIES)}.map((sql) => db.prepare(sql).all())));`;

async function nornicctl(machine: Machine, ...args: string[]): Promise<string> {
  const program = machine.node([NORNICCTL, ...args]);
  expect(await program.exited, program.err).toBe(0);
  return program.lines.join("\n");
}

describe("the data of `run` of d287e9c5 opens intact", () => {
  const release = "d287e9c5";
  const expected = releasedJson(release, "run");

  async function expectExport(machine: Machine): Promise<void> {
    await nornicctl(machine, "sqlite", "export", "copy.db");
    const copy = new Database(machine.at("copy.db"));
    const rows = QUERIES.map((sql) => copy.prepare(sql).all());
    copy.close();
    expect(rows).toEqual(expected);
  }

  async function expectUnderRun(machine: Machine): Promise<void> {
    const run = machine.run(["node", "-e", READER]);
    expect(await run.exited, run.err).toBe(0);
    expect(run.lines.map((line) => JSON.parse(line))).toEqual([expected]);
  }

  it("in a killed member's directory, at another path than its guard file names", async () => {
    const machine = new Machine();
    unpackReleased(release, "run", machine.directory);
    // The export must not depend on a start of this version.
    const unstarted = new Machine();
    for (const name of ["app.db", "app.db.original", "app.db.nornic"])
      cpSync(machine.at(name), unstarted.at(name), { recursive: true });
    await expectUnderRun(machine);
    await expectExport(unstarted);
  });

  it("and its files are replicated after the upgrade", async () => {
    const machine = new Machine({ NORNICDB_FILES: "key" }, { key: "secret" });
    unpackReleased(release, "run", machine.directory);
    const run = machine.run(["node", "-e", `${READER} setInterval(() => {}, 1000)`]);
    await run.prints("notes");
    const script = machine.once(["node", "-e", `fs.appendFileSync("key", ", rotated")`]);
    expect(await script.exited, script.err).toBe(0);
    expect(await nornicctl(machine, "files", "list")).toMatch(/^key +file +15 bytes/m);
    expect(run.lines).toHaveLength(1);
  });

  it("and its database becomes a listed one", async () => {
    const named = { NORNICDB_DATA_DIR: "app.db.nornic" };
    const machine = new Machine(named);
    unpackReleased(release, "run", machine.directory);
    await nornicctl(machine, "sqlite", "leave");
    Object.assign(named, { NORNICDB_SQLITE_FILE: undefined, NORNICDB_FILES: "app.db" });
    const run = machine.run(["node", "-e", READER]);
    expect(await run.exited, run.err).toBe(0);
    expect(run.lines.map((line) => JSON.parse(line))).toEqual([expected]);
  });

  it("after a restore that replays an import, a schema edit and local times", async () => {
    const machine = new Machine();
    const backup = unpackReleased(release, "run-backup", scratchDirectory());
    await nornicctl(machine, "restore", "--from", `file://${backup}`);
    await expectUnderRun(machine);
    await expectExport(machine);
  });
});

function describeFile(file: string): string {
  const stat = lstatSync(file);
  if (stat.isDirectory()) return "directory";
  if (stat.isSymbolicLink()) return readlinkSync(file);
  return `${(stat.mode & 0o777).toString(8)} ${createHash("sha1").update(readFileSync(file)).digest("hex")}`;
}

/** Without the lock file, and without the databases, which are compared by their rows. */
function describeFiles(directory: string): string[][] {
  return readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((name) => name !== ".nornic-lock" && !/\.db(-|$)/.test(name))
    .sort()
    .map((name) => [name, describeFile(path.join(directory, name))]);
}

/** An instance appends to a file that the release has logged, and the next one gets it from the log. */
async function expectWrite(machine: Machine, file: string): Promise<void> {
  const expected = Buffer.concat([readFileSync(machine.at(file)), Buffer.from("more")]);
  const writer = machine.run(["node", "-e", `fs.appendFileSync(${JSON.stringify(file)}, "more")`]);
  expect(await writer.exited, writer.err).toBe(0);
  rmSync(machine.at(file));
  const next = machine.run(["node", "-e", "0"]);
  expect(await next.exited, next.err).toBe(0);
  expect(readFileSync(machine.at(file)).equals(expected)).toBe(true);
}

describe("the application's files of f225e28f are intact", () => {
  const release = "f225e28f";
  const settings = { NORNICDB_FILES: "files" };
  const reader = `const rows = (file, table) =>
      require("better-sqlite3")(file).prepare("SELECT * FROM " + table).all();
    console.log(JSON.stringify({ uploads: rows("app.db", "uploads"), queue: rows("files/queue.db", "jobs") }));`;

  async function expectFiles(machine: Machine): Promise<void> {
    const run = machine.run(["node", "-e", reader]);
    expect(await run.exited, run.err).toBe(0);
    const files = describeFiles(machine.at("files"));
    expect({ ...JSON.parse(run.lines[0]), files }).toEqual(releasedJson(release, "files"));
  }

  it.each(["with", "without"])("in a killed member's directory, %s its copy", async (copy) => {
    const machine = new Machine(settings);
    unpackReleased(release, "files", machine.directory);
    if (copy === "without") rmSync(machine.at("files"), { recursive: true });
    await expectFiles(machine);
    if (copy === "with") await expectWrite(machine, "files/key");
  });

  it("after a restore", async () => {
    const machine = new Machine(settings);
    const backup = unpackReleased(release, "files-backup", scratchDirectory());
    await nornicctl(machine, "restore", "--from", `file://${backup}`);
    await expectFiles(machine);
  });
});

describe("the cuts of 9f5e26487 are intact", () => {
  const release = "9f5e26487";
  const settings = { NORNICDB_FILES: "data", NORNICDB_SQLITE_FILE: undefined };
  const reader = `const check = (file) => {
      const db = require("better-sqlite3")(file);
      const table = db.prepare("SELECT name FROM sqlite_schema").pluck().get();
      const rows = db.prepare("SELECT * FROM " + table).all();
      const hash = require("crypto").createHash("sha1").update(JSON.stringify(rows)).digest("hex");
      return [db.pragma("integrity_check", { simple: true }), rows.length, hash];
    };
    console.log(JSON.stringify({ wal: check("data/wal.db"), journal: check("data/journal.db") }));`;

  async function expectCuts(machine: Machine): Promise<void> {
    const run = machine.run(["node", "-e", reader]);
    expect(await run.exited, run.err).toBe(0);
    const files = describeFiles(machine.at("data"));
    expect({ ...JSON.parse(run.lines[0]), files }).toEqual(releasedJson(release, "cuts"));
  }

  it.each(["with", "without"])("in a killed member's directory, %s its copy", async (copy) => {
    const machine = new Machine(settings);
    unpackReleased(release, "cuts", machine.directory);
    if (copy === "without") rmSync(machine.at("data"), { recursive: true });
    await expectCuts(machine);
    if (copy === "with") await expectWrite(machine, "data/2027/ü/large.bin");
  });

  it("after a restore", async () => {
    const machine = new Machine(settings);
    const backup = unpackReleased(release, "cuts-backup", scratchDirectory());
    await nornicctl(machine, "restore", "--from", `file://${backup}`);
    await expectCuts(machine);
  });
});

it(`UP-1 the application moves between members on ${PREVIOUS_RELEASE} and on this version, without loss`, {
  ...requires("history"),
  timeout: 240_000,
}, async () => {
  const released = path.join(await buildReleased(), "../../nornic-replication/main.js");
  const machines = (await clusterEnvironments("raft")).map((env) => new Machine(env));
  const start = (machine: Machine, program: string) =>
    machine.runs.push(machine.node([program, "run", "--", "node", "ledger.cjs"]));
  const replace = async (machine: Machine, program: string) => {
    expect(await machine.current.signal("SIGTERM"), machine.current.err).toBe(0);
    start(machine, program);
    await machine.current.prints("[application_standby]");
    await nornicctl(machine, "wait");
  };

  for (const machine of machines) start(machine, released);
  const leader = await nextWriter(machines);
  const followers = machines.filter((machine) => machine !== leader);
  for (const machine of [...followers, leader]) await replace(machine, LAUNCHER);

  const upgraded = await nextWriter(machines);

  // The followers are downgraded, so the application moves back to the release.
  for (const machine of machines) if (machine !== upgraded) await replace(machine, released);
  await replace(upgraded, LAUNCHER);
  await nextWriter(machines);
  await checkLedger(machines, upgraded);
});

it(`a node serves large values to its drivers, and to those of ${PREVIOUS_RELEASE} unless it refuses them by name`, {
  ...requires("history"),
}, async () => {
  const script = `const db = require("better-sqlite3")("app.db");
    const values = [require("crypto").randomBytes(200_000), '\\n"\\u00f6'.repeat(50_000)];
    db.exec("CREATE TABLE IF NOT EXISTS t (b, s); DELETE FROM t");
    const insert = db.prepare("INSERT INTO t VALUES (?, ?) RETURNING b, s").raw();
    const write = () => assert.deepStrictEqual(insert.get(values), values);
    // The first calls take the socket, and later ones the pipes.
    for (let round = 0; round < 8; round += 1) {
      write();
      db.transaction(() => [write(), write()])();
    }
    assert.deepStrictEqual(db.prepare("SELECT * FROM t").raw().all(), Array(24).fill(values));
    console.log("intact");`;
  const machine = new Machine();
  await machine.run(["node", "-e", `${script} setInterval(() => {}, 1000)`]).prints("intact");
  const preload = path.join(await buildReleased(), "../../../lib/register.js");
  const released = machine.node(["--import", preload, "-e", script]);
  const isServed = LINK_VERSION === PREVIOUS_LINK_VERSION;
  expect((await released.exited) === 0, released.err).toBe(isServed);
  if (isServed) expect(released.lines).toEqual(["intact"]);
  else expect(released.err).toContain("is of another release of nornic-replication");
});
