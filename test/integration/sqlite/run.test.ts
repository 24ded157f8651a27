import { existsSync, readFileSync, rmSync } from "node:fs";
import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { LAUNCHER, NORNICCTL } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import {
  checkLedger,
  isRunning,
  LEDGER,
  Machine,
  nextWriter,
  POLLS,
} from "../../harness/supervised.ts";
import { until } from "../../harness/until.ts";

const OPEN = `const db = require("better-sqlite3")("app.db");`;

it("RN-2 RN-5 restarts a crashed command, serves --once beside it, and lets it write while it stops", async () => {
  const machine = new Machine();
  // The shell neither forwards a signal nor waits for its child after one.
  const run = machine.run(["sh", "-c", "node ledger.cjs; exit $?"]);
  await nextWriter([machine]);
  process.kill(machine.instance.pid, "SIGUSR2");
  await run.prints("exited with code 1, and restarts in 0.5 s");
  await run.prints("acknowledged 2/");
  const script = `${OPEN} db.exec("CREATE TABLE seeded (v)"); process.exit(7)`;
  expect(await machine.once(["node", "-e", script]).exited).toBe(7);
  expect(await run.signal("SIGTERM")).toBe(0);
  expect(run.lines.at(-1)).toMatch(/^acknowledged 2\/\d+-farewell/);

  const stopped = machine.once(["node", "-e", `${OPEN} db.exec("DROP TABLE seeded")`]);
  expect(await stopped.exited).toBe(3);
  expect(stopped.err).toContain("no node runs in");
  await machine.run(LEDGER).prints("acknowledged 3/");
  expect(await machine.query("SELECT count(*) FROM seeded")).toEqual(["0"]);
  await checkLedger([machine], machine);
});

it("RN-5 ends with a command that succeeds, and gives an installer the file that it expects", async () => {
  const machine = new Machine(
    {},
    {
      "app.cjs": `const fs = require("fs");
      const isNew = !fs.existsSync("app.db");
      if (isNew) fs.copyFileSync("template.db", "app.db");
      ${OPEN} db.exec("INSERT INTO t VALUES ('start')");
      console.log(isNew, db.prepare("SELECT v FROM t").pluck().all().join());`,
    },
  );
  new Database(machine.at("template.db")).exec("CREATE TABLE t AS SELECT 'template' v").close();
  expect(await machine.run(["node", "app.cjs"]).exited).toBe(0);
  expect(machine.current.lines).toEqual(["true template,start"]);
  // As on a member that has the data, and has never run the application.
  rmSync(machine.at("app.db"), { recursive: true });
  expect(await machine.run(["node", "app.cjs"]).exited).toBe(0);
  expect(machine.current.lines).toEqual(["false template,start,start"]);
});

it("RN-6 restarts the instance after an import, whose content its cache lacks", async () => {
  const port = await freePorts(1);
  const cached = `${OPEN} db.exec("CREATE TABLE IF NOT EXISTS t AS SELECT 'old' v");
    console.log("cached", db.prepare("SELECT v FROM t").pluck().get()); setInterval(() => {}, 1000);`;
  const machine = new Machine({ NORNICDB_ADMIN_ADDR: `127.0.0.1:${port}` }, { "app.cjs": cached });
  const run = machine.run(["node", "app.cjs"]);
  await run.prints("cached old");
  new Database(machine.at("new.db")).exec("CREATE TABLE t AS SELECT 'new' v").close();
  const args = ["--endpoint", `127.0.0.1:${port}`, "sqlite", "import", "new.db", "--yes"];
  expect(await machine.node([NORNICCTL, ...args]).exited).toBe(0);
  await run.prints("cached new");
  expect(run.err).not.toContain("application_failed");
});

it("serves only while the command listens on PORT, forwards signals, and reports a hang and a failure", async () => {
  const [port, admin] = await freePorts(2);
  const machine = new Machine(
    { PORT: `${port}`, NORNICDB_ADMIN_ADDR: `127.0.0.1:${admin}` },
    {
      "app.cjs": `if (require("fs").existsSync("broken")) process.exit(3);
      process.on("SIGHUP", () => require("net").createServer().listen(process.env.PORT, "127.0.0.1"));
      process.on("SIGWINCH", () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0));
      console.log("waiting"); setInterval(() => {}, 1000);`,
    },
  );
  const get = (route: string) => fetch(`http://127.0.0.1:${admin}${route}`);
  const codes = async () => {
    const health = await (await get("/health")).json();
    expect(health.replication, JSON.stringify(health)).toBeDefined();
    return health.replication.problems.map(({ code }) => code);
  };
  const run = machine.run(["node", "app.cjs"]);
  await run.prints("waiting");
  expect((await get("/serving")).status).toBe(503);
  expect(await codes()).toContain("application_starting");
  run.child.kill("SIGHUP");
  await until("the member serves", async () => (await get("/serving")).ok);
  run.child.kill("SIGWINCH");
  await expect.poll(codes).toContain("application_blocked");
  expect([(await get("/serving")).status, (await get("/livez")).status]).toEqual([503, 503]);
  machine.write("broken", "");
  run.child.kill("SIGUSR2");
  await run.prints("exited with code 3");
  expect((await get("/serving")).status).toBe(503);
  expect((await get("/livez")).status).toBe(200);
  expect(await codes()).toContain("application_failed");
});

it.for(["SIGKILL", "SIGTERM"] as const)("leaves no process after %s", async (signal) => {
  const machine = new Machine();
  const script = `trap "" TERM; sleep 600 & echo "pid $!"; echo "pid $$"; echo ready; wait`;
  const run = machine.run(["sh", "-c", script], ["--stop-timeout", "100ms"]);
  await run.prints("ready");
  const pids = run.printed("pid").map(Number);
  expect(pids.map(isRunning)).toEqual([true, true]);
  expect(await run.signal(signal)).toBe(signal === "SIGTERM" ? 0 : signal);
  await until("the processes have ended", async () => !pids.some(isRunning));
});

it("leaves no process if it is killed as its command starts", async () => {
  const stall = `const processes = require("node:child_process"), { spawn } = processes;
    processes.spawn = (program, ...rest) => {
      const child = spawn(program, ...rest);
      if (program === "sh") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
      return child;
    };
    require("node:module").syncBuiltinESMExports();`;
  const script = `sleep 60 & echo "pid $!"; echo "pid $$"; echo ready; wait`;
  const machine = new Machine({}, { "stall.cjs": stall });
  const run = machine.node(["-r", "./stall.cjs", LAUNCHER, "run", "--", "sh", "-c", script]);
  await run.prints("ready");
  const pids = run.printed("pid").map(Number);
  expect(pids.map(isRunning)).toEqual([true, true]);
  run.child.kill("SIGKILL");
  await until("the processes have ended", async () => !pids.some(isRunning));
});

it("works as process 1, which reaps no orphan", requires("namespaces"), async () => {
  const machine = new Machine({}, {}, ["unshare", "--pid", "--mount-proc", "--kill-child"]);
  const run = machine.run(["sh", "-c", "node ledger.cjs; exit $?"], ["--stop-timeout", "1h"]);
  await nextWriter([machine]);
  const { pid } = run.child;
  process.kill(Number(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8")), "SIGTERM");
  expect(await run.exited).toBe(0);
  expect(run.lines.at(-1)).toMatch(/^acknowledged .*farewell/);
});

it("returns the status of --once as a shell does", async () => {
  const machine = new Machine();
  await machine.run(["sh", "-c", "echo ready; sleep 600"]).prints("ready");
  const missing = machine.once(["./missing"]);
  const signalled = machine.once(["sh", "-c", "echo ready; sleep 600"]);
  await signalled.prints("ready");
  expect([await missing.exited, await signalled.signal("SIGTERM")]).toEqual([127, 143]);
  expect(missing.err).toContain("could not be started");
});

it("refuses invalid arguments, a cluster that replicates nothing and a pair that can have two primaries", async () => {
  const [pair] = await clusterEnvironments("ha_standby", {
    NORNICDB_CLUSTER_HA_PARTITION_POLICY: "availability",
  });
  const machine = new Machine();
  for (const [args, settings, code, text] of [
    ["node --watch app.js", {}, 64, "put -- before the command"],
    ["", {}, 64, "Missing command"],
    ["--instances 2 -- true", {}, 64, "expected one or all"],
    ["--once --instances all -- true", {}, 64, "--once runs"],
    ["--stop-timeout 5 -- true", {}, 64, "such as 30s"],
    ["--hang-timeout 0s -- true", {}, 64, "or off"],
    ["--health-path /up -- true", { PORT: undefined }, 64, "set the variable PORT"],
    ["--health-path up -- true", { PORT: "8080" }, 64, "such as /healthz"],
    ["--once --hang-timeout 1m -- true", {}, 64, "--once does not watch"],
    ["-- true", { ...pair, NORNICDB_SQLITE_FILE: undefined }, 78, "NORNICDB_FILES"],
    [
      "-- true",
      { NORNICDB_SQLITE_FILE: undefined, NORNICDB_HRANA_ADDR: "127.0.0.1:0" },
      78,
      "serves only",
    ],
    ["-- true", pair, 78, "--instances all"],
  ] as const) {
    const run = machine.node([LAUNCHER, "run", ...args.split(" ").filter(Boolean)], settings);
    expect([await run.exited, run.err], args).toEqual([code, expect.stringContaining(text)]);
  }
});

it("runs no command without a database, says why, and stops while it waits for one", async () => {
  const corrupt = new Machine({}, { "app.db": "not a database".repeat(100) });
  expect(await corrupt.run(["echo", "ran"]).exited).toBe(78);
  expect(corrupt.current.err).toMatch(/app\.db.*not a/);

  const [env] = await clusterEnvironments("raft");
  const alone = new Machine({ ...env, NORNICDB_LOG_LEVEL: "info" });
  const waiting = alone.run(["echo", "ran"]);
  await waiting.prints('"event":');
  expect(await alone.run(["echo", "ran"]).exited).toBe(1);
  expect(alone.current.err).toContain("locked");
  expect(await waiting.signal("SIGTERM")).toBe(0);
  expect([corrupt, alone].flatMap(({ runs }) => runs.flatMap(({ lines }) => lines))).toEqual([]);
});

it("runs one instance under the launcher, and another after a kill", async () => {
  const machine = new Machine({ NORNICDB_LOCAL_FILES: "upload" });
  const flags = `--run --cluster-port ${await freePorts(3)} --http-port 0 --port 0`.split(" ");
  machine.write(
    "app.cjs",
    `require("http").createServer().listen(process.env.PORT);
    require("fs").writeFileSync(__dirname + "/upload", "", { flag: "wx" }); console.log("up")`,
  );
  const launcher = machine.node([LAUNCHER, "cluster", ...flags, "app.cjs"]);
  try {
    // The application never opens its file, and the cluster forms nevertheless.
    await launcher.prints("the cluster is ready");
    await launcher.prints(" | up");
    const starts = () => launcher.lines.filter((line) => line.endsWith(" | up"));
    const before = starts();
    const [active] = before.at(-1).split(" ");
    expect(await machine.node([LAUNCHER, "cluster", "kill", active]).exited).toBe(0);
    await until("another instance starts", async () => starts().length > before.length, POLLS);
    expect(starts().at(-1)).not.toContain(active);
    // Each member has its own directory, so the successor has created the file again.
    expect(existsSync(machine.at("upload"))).toBe(false);
    expect(existsSync(machine.at(`data/cluster/${active}.app/upload`))).toBe(true);
    expect(launcher.lines.filter((line) => line.includes("[application_standby]"))).not.toEqual([]);
  } finally {
    await launcher.signal("SIGTERM");
  }
  expect(await launcher.exited).toBe(0);
});
