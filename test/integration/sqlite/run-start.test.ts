/** `run` starts what plain Node.js starts. */

import { cpSync, readdirSync, realpathSync } from "node:fs";
import path from "node:path";
import { expect, it } from "vitest";
import { LAUNCHER, NORNICCTL, ROOT } from "../../harness/nornicd.ts";
import { Machine } from "../../harness/supervised.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";

const count = (driver = "better-sqlite3") => `{
  const db = require("${driver}")("app.db");
  db.exec("CREATE TABLE IF NOT EXISTS t (v); INSERT INTO t VALUES (1)");
  console.log("rows", db.prepare("SELECT count(*) FROM t").pluck().get());
}`;

/** A member whose database has one row, and a function that runs a command beside it. */
async function member(files = {}) {
  const machine = new Machine(
    {},
    { ...files, "app.cjs": `${count()} setInterval(() => {}, 1000)` },
  );
  await machine.run(["node", "app.cjs"]).prints("rows 1");
  const once = async (args: string[], settings = {}) => {
    const program = machine.node([LAUNCHER, "run", "--once", "--", "node", ...args], settings);
    return { exit: await program.exited, out: program.lines.join("\n"), err: program.err };
  };
  return { machine, once };
}

it("serves an entry point that a require hook compiles, a worker from a string, and other preloads", async () => {
  const { once } = await member({
    "hook.cjs": `require.extensions[".ts"] = (module, file) =>
      module._compile(require("fs").readFileSync(file, "utf8").replace("enum E {}", ""), file);`,
    "app.ts": `enum E {} ${count()}`,
    "worker.cjs": `new (require("worker_threads").Worker)(${JSON.stringify(count())}, { eval: true });`,
    "seed.cjs": `if (!require.main && !process.argv.includes("--once")) ${count()}`,
    "loader.mjs": `if (!/native code/.test(process.dlopen)) throw new Error("preloaded");`,
    "a b/.pnp.cjs": `if (require("worker_threads").isMainThread)
      console.log("resolver first:", !process.env.NORNIC_START_DIR)`,
  });
  const served = (out: string) => ({ exit: 0, out, err: "" });
  expect(await once(["-r", "./hook.cjs", "app.ts"])).toEqual(served("rows 2"));
  expect(await once(["worker.cjs"])).toEqual(served("rows 3"));
  const NODE_OPTIONS = `--require "./a b/.pnp.cjs" --require ./seed.cjs`;
  expect(await once(["-e", "0"], { NODE_OPTIONS })).toEqual(
    served("resolver first: true\nresolver first: true\nrows 4"),
  );
  const loader = ["--no-warnings", "--loader", "./loader.mjs", "worker.cjs"];
  expect(await once(loader)).toEqual(served("rows 5"));

  const old = ["--no-require-module", "-e"];
  expect(await once([...old, "console.log('started')"])).toEqual(served("started"));
  expect((await once([...old, count()])).err).toContain("cannot replace the SQLite driver");
});

it("recognizes a driver by the name of its package, and names a fork that it cannot replace", async () => {
  const { machine, once } = await member();
  const source = realpathSync(path.join(ROOT, "node_modules/better-sqlite3"));
  const filter = (file: string) => !/^(deps|src)|obj|\.a$/.test(path.relative(source, file));
  const install = (directory: string, name: string) => {
    cpSync(source, machine.at(`node_modules/${directory}`), { recursive: true, filter });
    machine.write(`node_modules/${directory}/package.json`, JSON.stringify({ name, main: "lib" }));
  };
  const settings = { NODE_PATH: path.join(ROOT, "node_modules") };
  install("better-sqlite3-90e2652d1716b047", "better-sqlite3");
  install("alias", "@scope/better-sqlite3");
  install("fork", "better-sqlite3-multiple-ciphers");
  const open = (driver: string) => once(["-e", count(driver)], settings);
  expect(await open("better-sqlite3-90e2652d1716b047")).toMatchObject({ exit: 0, out: "rows 2" });
  expect(await open("alias")).toMatchObject({ exit: 0, out: "rows 3" });
  expect((await open("fork")).err).toMatch(/better-sqlite3-multiple-ciphers is not supported/);
});

it("starts a command on an older Node.js, but gives it no SQLite driver", async () => {
  const { machine } = await member({
    "older.cjs": `Object.defineProperty(process.versions, "node", { value: "24.19.0" });`,
  });
  const older = async (code: string) => {
    const shell = 'NODE_OPTIONS="-r ./older.cjs $NODE_OPTIONS" exec node -e "$0"';
    const program = machine.node([LAUNCHER, "run", "--once", "--", "sh", "-c", shell, code]);
    return { exit: await program.exited, out: program.lines.join("\n"), err: program.err };
  };
  expect(await older("console.log('started')")).toMatchObject({ exit: 0, out: "started" });
  expect(await older(count())).toMatchObject({
    exit: 1,
    err: expect.stringContaining("needs Node.js 26.1 or later"),
  });
});

/** Imitates a volume on which `call` fails for the sockets whose path matches. */
const refusing = (call: "listen" | "chmod", paths = /nornic.local/) => `
  const fs = require("fs"), { Server } = require("net");
  const failure = (code, file) => Object.assign(new Error(code + " " + file), { code });
  const { listen } = Server.prototype, { chmodSync } = fs;
  if (${call === "listen"}) Server.prototype.listen = function (options, ...rest) {
    if (!${paths}.test(options.path)) return listen.call(this, options, ...rest);
    process.nextTick(() => this.emit("error", failure("ENOTSUP", options.path)));
  };
  else fs.chmodSync = (file, mode) => {
    if (fs.lstatSync(file).isSocket() && ${paths}.test(file)) throw failure("EINVAL", file);
    chmodSync(file, mode);
  };
  require("module").syncBuiltinESMExports();`;
/** better-sqlite3 13 chooses its binary by the platform, at its first open. */
const asPlatform = (name: string) => `require("better-sqlite3")(":memory:").close();
  Object.defineProperty(process, "platform", { value: "${name}" });`;
const RUN = ["-r", "./volume.cjs", LAUNCHER, "run", "--", "node", "app.cjs"];

it.for([
  ["refuses chmod on a socket", refusing("chmod"), "app.db.nornic", 0],
  ["holds no sockets", refusing("listen"), "app.db.nornic", 1],
  ["has a long path on macOS", asPlatform("darwin"), "long-".repeat(25), 1],
] as const)("starts if the data directory %s", async ([, volume, dataDir, relocated]) => {
  const TMPDIR = scratchDirectory();
  const sockets = () => readdirSync(TMPDIR).filter((name) => name.startsWith("nornic-socket"));
  const machine = new Machine(
    { TMPDIR, NORNICDB_DATA_DIR: dataDir },
    { "volume.cjs": volume, "app.cjs": `${count()} setInterval(() => {}, 1000)` },
  );
  const killed = machine.node(RUN);
  await killed.prints("rows 1");
  await killed.signal("SIGKILL");
  const run = machine.node(RUN);
  await run.prints("rows 2");
  expect(sockets()).toHaveLength(relocated);
  const status = machine.node([NORNICCTL, "status"]);
  expect(await status.exited, status.err).toBe(0);
  expect(await run.signal("SIGTERM")).toBe(0);
  expect(sockets()).toEqual([]);
});

it("names the remedy if no directory holds a socket, and refuses Windows", async () => {
  for (const [volume, exit, text] of [
    [refusing("listen", /./), 1, "set NORNICDB_DATA_DIR or TMPDIR"],
    [asPlatform("win32"), 78, "run is not supported on Windows"],
  ] as const) {
    const run = new Machine({}, { "volume.cjs": volume }).node(RUN);
    expect([await run.exited, run.err]).toEqual([exit, expect.stringContaining(text)]);
  }
});
