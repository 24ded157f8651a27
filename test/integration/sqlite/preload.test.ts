import * as fs from "node:fs";
import path from "node:path";
import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { clusterEnvironments, type EmbeddedMode } from "../../harness/embedded-cluster.ts";
import { ROOT } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { repeated, repetition } from "../../support/lane-sampling.ts";
import { open, scratchDirectory } from "../../support/sqlite/cluster.ts";
import { OPEN, PRELOAD, PRINT, project, SERVE, SERVE_OPEN } from "../../support/sqlite/project.ts";

const backedUp = () => ({
  NORNICDB_BACKUP_URL: `file://${fs.mkdtempSync(path.join(scratchDirectory(), "backup"))}`,
  NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true",
});

it("adopts the file once, keeps it unchanged, and exits after the application's last write", async () => {
  const app = project(
    {
      "app.mjs": `import Database from "better-sqlite3";
      process.chdir("node_modules");
      const db = new Database("../link.db");
      new Database("../other.db").exec("CREATE TABLE IF NOT EXISTS plain (v)");
      process.on("exit", () => db.exec("INSERT INTO t VALUES ('last')"));
      ${PRINT} if (process.env.EXIT) process.exit(3);`,
    },
    "old",
  );
  fs.symlinkSync("app.db", app.at("link.db"));
  const original = fs.readFileSync(app.at("app.db"));
  const env = { EXIT: "1", NORNICDB_LOCAL_FILES: "other.db" };
  expect(await app.run(env)).toEqual({ exit: 3, out: "rows old\n", err: "" });
  expect(await app.run()).toEqual({ exit: 0, out: "rows old,last\n", err: "" });
  expect(fs.readFileSync(app.at("app.db.original"))).toEqual(original);
  expect(fs.readFileSync(app.at("other.db"), "latin1")).toContain("plain");
});

it(
  "replaces sqlite3 under --require, and keeps a new database over a later file",
  requires("node-sqlite3"),
  async () => {
    const app = project({
      "app.cjs": `const isNew = !require("fs").existsSync("app.db");
      import("sqlite3").then(({ default: { Database, OPEN_URI } }) => {
        const db = new Database("file:app%2edb?mode=rwc", OPEN_URI | 6);
        db.serialize();
        if (isNew) db.run("CREATE TABLE t (v)");
        db.run("INSERT INTO t VALUES (1)").get("SELECT count(*) n FROM t", console.log);
      });`,
    });
    const run = () => app.run({}, ["--require", PRELOAD[1], "app.cjs"]);
    for (const n of [1, 2])
      expect(await run()).toEqual({ exit: 0, out: `null { n: ${n} }\n`, err: "" });
    fs.rmSync(app.at("app.db"), { recursive: true });
    new Database(app.at("app.db")).exec("CREATE TABLE t (v)").close();
    expect((await run()).err).toContain("is not the replicated database");
  },
);

it("warns if the file is never opened, and opens no file without the setting", async () => {
  const app = project({ "app.cjs": OPEN });
  expect((await app.run({ NORNICDB_SQLITE_FILE: undefined })).err).toContain("is not set");
  expect(fs.existsSync(app.at("app.db"))).toBe(false);
  expect(await app.run({ NORNICDB_SQLITE_FILE: "typo.db" })).toMatchObject({
    exit: 0,
    err: expect.stringMatching(/not opened typo.db.*has opened .*app.db/),
  });
});

it("gives no warning in this package's own commands, which NODE_OPTIONS also reaches", async () => {
  const nornicctl = path.join(ROOT, "dist/cmd/nornicctl/main.js");
  const { exit, err } = await project({}).run({}, [...PRELOAD, nornicctl, "--version"]);
  expect({ exit, err }).toEqual({ exit: 0, err: "" });
});

it("AF-2 adopts no file that cannot become a guard file", async () => {
  const app = project({ "app.cjs": OPEN + PRINT }, "old");
  // Permissions do not restrict root, but the length of a name does.
  const name = "n".repeat(250);
  fs.renameSync(app.at("app.db"), app.at(name));
  fs.symlinkSync(name, app.at("app.db"));
  expect(await app.run({ NORNICDB_SQLITE_FILE: name, NORNICDB_DATA_DIR: "d" })).toMatchObject({
    exit: 1,
    err: expect.stringMatching(/was not adopted.*guard.*writable/),
  });
  fs.rmSync(app.at("app.db"));
  expect(await app.run()).toEqual({ exit: 0, out: "rows \n", err: "" });
});

it("lets a transaction return a promise only if the application's own driver does", async () => {
  const app = project({
    "app.cjs": `${OPEN} for (const one of [db, require("./better-sqlite3/lib")("app.db")]) {
      try { one.transaction(async () => one.exec("INSERT INTO t VALUES (1)"))(); }
      catch (error) { console.log(error.name); }
    } ${PRINT}`,
  });
  // Like the older versions of the package, this copy does not examine the result.
  fs.mkdirSync(app.at("better-sqlite3/lib"), { recursive: true });
  fs.writeFileSync(
    app.at("better-sqlite3/lib/index.js"),
    `module.exports = class extends require("better-sqlite3") { transaction(body) { return body; } };`,
  );
  expect(await app.run()).toEqual({ exit: 0, out: "TypeError\nrows 1\n", err: "" });
});

it.each([
  ["no handler", "", "SIGTERM"],
  [
    "a handler that writes",
    `process.on("SIGTERM", () => setTimeout(() => process.exit(db.prepare("INSERT INTO t VALUES (1), (2)").run().changes), 50));`,
    2,
  ],
  [
    "a handler that removes every listener of the process",
    `process.on("SIGTERM", () => process.removeAllListeners().exit(4));`,
    4,
  ],
  [
    "a handler that raises it again if it is the only one",
    `process.on("SIGTERM", function own() {
    if (process.listenerCount("SIGTERM") > 1) process.exit(9);
    process.off("SIGTERM", own).kill(process.pid);
  });`,
    "SIGTERM",
  ],
])("stops the node cleanly at SIGTERM with %s", async (_title, handler, exit) => {
  const app = project({ "app.cjs": SERVE + handler }).start({ NORNICDB_LOG_LEVEL: "info" });
  await app.prints("rows");
  expect(await app.stop()).toMatchObject({
    exit,
    err: expect.stringMatching(/"event":"stopping"/),
  });
});

it.each(["SIGINT", "SIGHUP", "SIGUSR2"] as const)(
  "completes the backup before %s ends the process",
  async (signal) => {
    const env = { ...backedUp(), NORNICDB_BACKUP_INTERVAL: "60s" };
    const files = {
      "app.cjs": `${OPEN} if (process.env.V) db.exec("INSERT INTO t VALUES (1)"); ${SERVE_OPEN}`,
    };
    const first = project(files).start({ ...env, V: "1" });
    await first.prints("rows 1");
    expect(await first.stop(signal)).toMatchObject({ exit: signal });
    await project(files).start(env).prints("rows 1");
  },
);

it.each([
  ["no handler", ""],
  ["a handler that exits with 0", `process.on("SIGTERM", () => process.exit(0));`],
  [
    "a handler that adds an exit listener",
    `process.on("SIGTERM", () => process.on("exit", () => {}).exit(0));`,
  ],
])("fails the exit if the backup lacks writes at SIGTERM with %s", async (_title, handler) => {
  const env = { ...backedUp(), NORNICDB_BACKUP_INTERVAL: "60s" };
  const breakBackup = `const fs = require("fs"), at = new URL(process.env.NORNICDB_BACKUP_URL);
    fs.renameSync(at, at.pathname + "-away"); fs.writeFileSync(at, "");`;
  const program = `${OPEN} ${handler} ${breakBackup} db.exec("INSERT INTO t VALUES (1)"); ${SERVE_OPEN}`;
  const app = project({ "app.cjs": program }).start(env);
  await app.prints("rows 1");
  const { exit, err } = await app.stop();
  expect(exit).toBe(1);
  expect(err).toMatch(/^nornic-replication: The stop failed: .*backup/m);
  expect(err).not.toMatch(/^\s+at /m);
});

it("keeps the data beside the file, so that it survives the release's directory", async () => {
  const volume = scratchDirectory();
  const env = { NORNICDB_SQLITE_FILE: path.join(volume, "app.db") };
  const program = `${OPEN} db.exec("INSERT INTO t VALUES (1)"); ${PRINT}`;
  const release = () => {
    const app = project({ "app.cjs": program });
    fs.symlinkSync(env.NORNICDB_SQLITE_FILE, app.at("app.db"));
    return app;
  };
  expect(await release().run(env)).toEqual({ exit: 0, out: "rows 1\n", err: "" });
  // This one names the link, and has a directory `data` for its own use.
  const second = release();
  fs.mkdirSync(second.at("data"));
  expect(await second.run()).toEqual({ exit: 0, out: "rows 1,1\n", err: "" });
  expect(fs.readdirSync(second.at("data"))).toEqual([]);
});

it("keeps the data with the file, unless ./data has it already", async () => {
  const program = `require("better-sqlite3")(process.env.NORNICDB_SQLITE_FILE).exec("CREATE TABLE IF NOT EXISTS t (v)")`;
  for (const [file, dataDir, other] of [
    ["app.db", "app.db.nornic", "data"],
    ["data/app.db", "data", "data/app.db.nornic"],
  ] as const) {
    const app = project({ "app.cjs": program });
    fs.mkdirSync(app.at("data"));
    const run = () => app.run({ NORNICDB_SQLITE_FILE: file });
    expect(await run()).toMatchObject({ exit: 0, err: "" });
    expect(fs.existsSync(app.at(`${other}/sqlite`))).toBe(false);
    fs.cpSync(app.at(`${dataDir}/sqlite`), app.at(`${other}/sqlite`), { recursive: true });
    expect(await run()).toMatchObject({ exit: 1, err: expect.stringMatching(/both .* hold a/) });
  }
});

it("starts no database in a linked ./data without the setting, but opens one there", async () => {
  const app = project({ "app.cjs": `require("better-sqlite3")("app.db").exec("SELECT 1")` });
  fs.mkdirSync(app.at("volume"));
  fs.symlinkSync("volume", app.at("data"));
  const err = expect.stringMatching(/NORNICDB_DATA_DIR: is not set, and a deployment that keeps/);
  expect(await app.run()).toMatchObject({ exit: 1, err });
  expect(fs.readdirSync(app.at("volume"))).toEqual([]);
  expect(await app.run({ NORNICDB_DATA_DIR: "data" })).toMatchObject({ exit: 0, err: "" });
  expect(await app.run()).toMatchObject({ exit: 0, err });
});

it.each([
  ["an option", ["--require", "./agent.cjs"], ""],
  ["NODE_OPTIONS", ["--max-old-space-size=300"], "--import ./agent.cjs"],
])("runs another preload from %s only once", async (_title, flags, NODE_OPTIONS) => {
  const agent = `require("fs").writeFileSync("ran", "", { flag: "wx" });`;
  const app = project({ "app.cjs": OPEN + PRINT, "agent.cjs": agent });
  expect(await app.run({ NODE_OPTIONS }, [...flags, ...PRELOAD, "app.cjs"])).toEqual({
    exit: 0,
    out: "rows \n",
    err: "",
  });
});

it.for(repeated<EmbeddedMode[]>(["raft"], ["raft", "ha_standby"]))(
  "AF-1 refuses differing files in %s, and then adopts the remaining one",
  async (mode) => {
    const [a, b, c] = await clusterEnvironments(mode);
    const [first, last] = ["first", "last"].map((row) => project({ "app.cjs": SERVE }, row));
    // A member without the drivers reports that it has no file.
    const member = c && open({ env: c });
    for (const result of await Promise.all([first.run(a), last.run(b)]))
      expect(result).toMatchObject({
        exit: 1,
        err: expect.stringMatching(/the files of .* differ/),
      });
    fs.rmSync(first.at("app.db"));
    for (const app of [first.start(a), last.start(b)]) await app.prints("rows last");
    await member;
  },
);

it("AF-1 does not start empty while a member is missing", repetition(), async () => {
  const [a, b, c] = await clusterEnvironments("raft");
  const start = (env: object, row?: string) => project({ "app.cjs": SERVE }, row).start(env);
  const apps = [start(a), start(b)];
  await apps[0].prints("this node is not in a cluster yet");
  const holder = project({ "app.cjs": SERVE }, "late");
  apps.push(holder.start(c));
  for (const app of apps) await app.prints("rows late");
  // The guard file does not stop a member that has lost only its own disk.
  await apps[2].stop();
  fs.rmSync(c.NORNICDB_DATA_DIR, { recursive: true });
  await holder.start(c).prints("rows late");
});

it("AF-1 a primary does not start empty while its standby is missing", repetition(), async () => {
  const settings = { NORNICDB_CLUSTER_HA_SYNC_MODE: "async" };
  const [a, b] = await clusterEnvironments("ha_standby", settings);
  const primary = project({ "app.cjs": SERVE }).start(a);
  await primary.prints("The application waits");
  const standby = project({ "app.cjs": SERVE }, "late").start(b);
  for (const app of [primary, standby]) await app.prints("rows late");
});

for (const [mode, ...ids] of [
  ["raft", "n1", "n2", "n3"],
  ["ha_standby", "n1", "n2"],
  ["multi_region", "eu1", "us1"],
])
  it(
    `runs under the launcher in ${mode}, whose nodes share the file`,
    repetition(mode !== "raft"),
    async () => {
      const cluster = await freePorts(mode === "multi_region" ? 2 : 3);
      const flags = `--mode ${mode} --cluster-port ${cluster} --http-port 0 --port 0`.split(" ");
      const args = [
        path.join(ROOT, "dist/cmd/nornic-replication/main.js"),
        "cluster",
        ...flags,
        "app.cjs",
      ];
      const app = project({ "app.cjs": SERVE }, "old");
      const original = fs.readFileSync(app.at("app.db"));
      const launcher = app.start({}, args);
      await launcher.prints("this is a trial");
      for (const id of ids) await launcher.prints(`${id} | rows old`);
      await launcher.prints("the cluster is ready");
      expect(await launcher.stop()).toMatchObject({
        exit: 0,
        out: expect.not.stringMatching(/not opened|\[sqlite_(source|file)/),
      });
      expect(fs.readFileSync(app.at("app.db"))).toEqual(original);
      expect(fs.readdirSync(app.at(".")).filter((name) => name.startsWith("app.db."))).toEqual([]);
    },
  );

it("serves Knex, TypeORM and Sequelize as their guide configures them", async () => {
  const app = project(
    {
      "app.cjs": `(async () => {
      const knex = require("knex")({ client: "better-sqlite3", connection: { filename: "app.db" }, useNullAsDefault: true });
      await knex.transaction((tx) => tx("t").insert({ v: "knex" }));
      await knex.destroy();
      const source = new (require("typeorm").DataSource)({ type: "better-sqlite3", database: "app.db", driver: require("nornic-replication/better-sqlite3") });
      await (await source.initialize()).transaction((tx) => tx.query("INSERT INTO t VALUES ('typeorm')"));
      const sequelize = new (require("sequelize"))({ dialect: "sqlite", storage: "app.db", dialectModule: require("nornic-replication/sqlite3"), logging: false });
      await sequelize.transaction((transaction) => sequelize.query("INSERT INTO t VALUES ('sequelize')", { transaction }));
      ${OPEN} ${PRINT}
    })();`,
    },
    "old",
  );
  expect(await app.run()).toEqual({ exit: 0, out: "rows old,knex,typeorm,sequelize\n", err: "" });
});
