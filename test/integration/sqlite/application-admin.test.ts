/** The probes and `nornicctl`, for an application under the preload. */

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import { Client } from "../../../cmd/nornicctl/client.ts";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { NORNICCTL, ROOT } from "../../harness/nornicd.ts";
import { linkedProject } from "../../harness/runbooks/project.ts";
import { until } from "../../harness/until.ts";
import { run } from "../../support/nornicctl.ts";

/** Evaluates each line of its input. */
const APPLICATION = `
const db = require("better-sqlite3")("app.db");
db.exec("CREATE TABLE IF NOT EXISTS t (v)");
const listen = () => require("node:net").createServer().listen(process.env.PORT, "127.0.0.1");
const hang = () => {
  while (!require("node:fs").existsSync("resume")) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
};
require("node:readline").createInterface({ input: process.stdin }).on("line", (line) => {
  try { eval(line); console.log("done"); } catch (error) { console.log(error.code); }
});
console.log("open");`;

function project() {
  const cwd = linkedProject();
  const driver = "node_modules/better-sqlite3";
  fs.symlinkSync(path.join(ROOT, driver), path.join(cwd, driver));
  fs.writeFileSync(path.join(cwd, "app.cjs"), APPLICATION);
  return cwd;
}

function start(settings = {}, cwd = project()) {
  const env = { NORNICDB_SQLITE_FILE: path.join(cwd, "app.db"), ...settings };
  const child = spawn(process.execPath, ["--import", "nornic-replication/register", "app.cjs"], {
    cwd,
    env: { ...process.env, PORT: undefined, ...env },
  });
  const lines: string[] = [];
  let log = "";
  child.stdout.on("data", (data) => lines.push(...`${data}`.trim().split("\n")));
  child.stderr.on("data", (data) => (log += data));
  const exited = once(child, "close");
  const stop = (signal: NodeJS.Signals) => child.kill(signal) && exited;
  onTestFinished(async ({ task }) => {
    await stop("SIGKILL");
    if (task.result?.state === "fail") console.log(log);
  });
  const next = () => until("the application responds", async () => lines.shift(), 1_200);
  const send = (line: string) => void child.stdin.write(`${line}\n`);
  const ctl = (...args: string[]) => run(args, env);
  return {
    cwd,
    env,
    ctl,
    stop,
    next,
    send,
    json: async (...args: string[]) => JSON.parse((await ctl(...args, "--json")).out),
    evaluate(line: string) {
      send(line);
      return next();
    },
    async failingProbes() {
      const failing = [];
      for (const probe of ["/livez", "/readyz", "/read-only", "/serving"]) {
        const response = await new Client({}, env).send(probe, {});
        await response.text();
        if (!response.ok) failing.push(probe);
      }
      return failing.join(" ");
    },
  };
}

it("the probes, wait and doctor follow the application's port, event loop and node", async () => {
  const app = start({ PORT: `${(await freePorts(1))[0]}` });
  expect(await app.next()).toBe("open");
  expect(await app.failingProbes()).toBe("/readyz /serving");
  expect(await app.ctl("wait", "--timeout", "1s")).toMatchObject({
    exit: 2,
    out: expect.stringContaining("PORT"),
  });
  await app.evaluate("listen()");
  expect(await app.ctl("wait")).toMatchObject({ exit: 0 });
  expect(await app.failingProbes()).toBe("");

  app.send("hang()");
  await expect.poll(app.failingProbes).toBe("/livez /readyz /read-only /serving");
  expect(await app.ctl("doctor")).toMatchObject({
    exit: 2,
    out: expect.stringContaining("application_blocked"),
  });
  fs.writeFileSync(path.join(app.cwd, "resume"), "");
  await app.next();
  await expect.poll(app.failingProbes).toBe("");

  expect(await app.evaluate(`db.exec("INSERT INTO t VALUES ('kept')")`)).toBe("done");
  fs.rmSync(path.join(app.cwd, "app.db.nornic/sqlite/main.db-wal"));
  expect(await app.evaluate(`db.exec("INSERT INTO t VALUES ('unknown')")`)).toBe("SQLITE_IOERR");
  await expect.poll(app.failingProbes).toContain("/livez");
  const { plan } = await app.json("doctor");
  expect(plan).toEqual({
    problem: expect.stringContaining("main.db-wal was removed"),
    next: expect.stringContaining("restart"),
  });
  await app.stop("SIGKILL");
  expect((await app.json("doctor")).plan).toBeNull();
  const restarted = start({}, app.cwd);
  await restarted.next();
  expect((await restarted.ctl("sql", "SELECT v FROM t")).out).toContain("kept");
});

it("nornicctl needs no listener, and finds the data directory of a running or stopped node", async () => {
  // Longer than the address of a socket.
  const cwd = project();
  const dataDir = path.join(cwd, "d".repeat(120), "a, b");
  const app = start({ NORNICDB_DATA_DIR: dataDir }, cwd);
  await app.next();
  const endpoint = `unix:${dataDir}/local/node.sock`;
  for (const [args, env] of [
    [[], app.env],
    [[], { NORNICDB_DATA_DIR: dataDir }],
    [["--data-dir", dataDir], { NORNICDB_ENDPOINT: "127.0.0.1:1" }],
    [["--endpoint", endpoint], {}],
  ] as const) {
    const { exit, out } = await run(["status", "--json", ...args], env);
    expect({ exit, ...JSON.parse(out) }).toMatchObject({ exit: 0, endpoint });
  }
  expect((await app.json("history")).events).not.toEqual([]);
  const at = (name: string) => path.join(cwd, name);
  expect((await app.ctl("sql", "BEGIN; INSERT INTO t VALUES ('typed'); COMMIT")).exit).toBe(0);
  // This subcommand starts threads, which need the built program.
  execFileSync(process.execPath, [NORNICCTL, "sqlite", "export", at("copy.db")], { env: app.env });
  for (const args of [
    ["export", at("dump.sql")],
    ["sqlite", "import", at("copy.db"), "--yes"],
    ["snapshot", "save", at("saved")],
    ["report", at("report.json")],
    ["transactions", "list"],
    ["verify"],
    ["explain"],
    ["doctor"],
  ]) {
    const { exit, out, err } = await app.ctl(...args);
    expect(exit, `${args.join(" ")}\n${out}${err}`).toBe(0);
  }
  const plain = new Database(":memory:").exec(fs.readFileSync(at("dump.sql"), "utf8"));
  expect(plain.prepare("SELECT v FROM t").pluck().all()).toEqual(["typed"]);
  expect(await app.evaluate(`console.log(db.prepare("SELECT v FROM t").get().v)`)).toBe("typed");
  expect((await app.ctl("status", "--data-dir", dataDir, "--endpoint", endpoint)).exit).toBe(64);

  await app.stop("SIGTERM");
  expect(await app.ctl("status")).toMatchObject({
    exit: 3,
    err: expect.stringContaining(endpoint),
  });
  for (const args of [["status"], ["sqlite", "import", at("copy.db"), "--yes"]]) {
    const { err } = await run([...args, "--data-dir", at("mistyped")], {
      NORNICDB_ENDPOINT: endpoint,
    });
    expect(err).toContain("mistyped");
  }
  const waiting = app.ctl("wait");
  void start(app.env, cwd);
  expect(await waiting).toMatchObject({ exit: 0 });
});

it("an address keeps its meaning and its authentication", async () => {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const app = start({ NORNICDB_ADMIN_ADDR: address, NORNICDB_AUTH: "ops:a long password" });
  await app.next();
  expect(await app.ctl("member", "list")).toMatchObject({ exit: 0 });
  const remote = { ...app.env, NORNICDB_ENDPOINT: address };
  expect((await run(["member", "list"], remote)).err).toContain("UNAUTHENTICATED");
  const body = JSON.stringify({ requests: [] });
  expect((await fetch(`http://${address}/v3/pipeline`, { method: "POST", body })).status).toBe(404);
  // No node has run on these directories, or it has no socket, as for nornicd.
  for (const env of [{ NORNICDB_DATA_DIR: app.cwd }, { NORNICDB_SQLITE_FILE: `${app.cwd}/other` }])
    expect(await new Client({}, env).endpoints()).toEqual(["http://127.0.0.1:7474"]);
});

it("a removed member and one without a majority leave the proxy, and a waiting application is not blocked", async () => {
  const [app, ...others] = (await clusterEnvironments("raft")).map((env) => start(env));
  for (const one of [app, ...others]) expect(await one.next()).toBe("open");
  for (const one of [app, ...others]) expect(await one.ctl("wait")).toMatchObject({ exit: 0 });
  expect(await app.ctl("member", "remove", "c")).toMatchObject({ exit: 0 });
  await expect.poll(others[1].failingProbes).toBe("/readyz /read-only /serving");
  expect(await app.ctl("step-down")).toMatchObject({ exit: 0 });
  await expect.poll(app.failingProbes).toBe("");

  await Promise.all(others.map((one) => one.stop("SIGKILL")));
  await expect.poll(app.failingProbes).toBe("/readyz /read-only /serving");
  // The read waits for a leader for longer than a blocked event loop is tolerated.
  let result: string | undefined;
  const reading = app.evaluate(`db.prepare("SELECT * FROM t").all()`).then((one) => (result = one));
  await until("the read fails", async () => {
    expect(await app.failingProbes()).toBe("/readyz /read-only /serving");
    await sleep(250);
    return result;
  });
  expect(await reading).toMatch(/^SQLITE_/);
});
