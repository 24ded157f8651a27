import * as fs from "node:fs";
import { expect, it } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { requires } from "../../harness/prerequisites.ts";
import { until } from "../../harness/until.ts";
import { open } from "../../support/sqlite/cluster.ts";
import { OPEN, PRELOAD, PRINT, project, SHELL, shellOf } from "../../support/sqlite/project.ts";

it("serves a child process and a worker thread, also in a directory with a long path", async () => {
  const app = project({
    "launcher.cjs": `require("child_process").fork("app.cjs");`,
    "app.cjs": `${OPEN} const second = require.resolve("./second.cjs");
      require("child_process").execFileSync(process.execPath, [...process.execArgv, second], { cwd: "node_modules" });
      ${PRINT}
      new (require("worker_threads").Worker)(second).on("exit", () => { ${PRINT} });`,
    "second.cjs": `const db = require("better-sqlite3")(__dirname + "/app.db");
      db.transaction(() => db.prepare("INSERT INTO t SELECT count(*) FROM t").run())();
      db.prepare("INSERT INTO t VALUES (?)").run(db.prepare("SELECT ? AS v").get(Buffer.from("b")).v);`,
  });
  const dataDir = `${"long-".repeat(30)}data`;
  expect(await app.run({ NORNICDB_DATA_DIR: dataDir })).toEqual({
    exit: 0,
    err: "",
    out: "rows 0,b\nrows 0,b,2,b\n",
  });
  expect(fs.readdirSync(app.at(`${dataDir}/local`))).not.toContain("node.sock");
  expect(fs.statSync(app.at(`${dataDir}/local`)).mode & 0o777).toBe(0o700);
});

it("starts the node in the main thread if only a worker opens the file", async () => {
  const app = project({
    "app.cjs": `new (require("worker_threads").Worker)(require.resolve("./worker.cjs"));`,
    "worker.cjs": `${OPEN} db.exec("INSERT INTO t VALUES (1)"); ${PRINT}`,
  });
  expect(await app.run()).toEqual({ exit: 0, err: "", out: "rows 1\n" });
});

it("DL-1 frees the lock of a client that dies, and moves the node when its process dies", async () => {
  const app = project({ "shell.cjs": SHELL });
  const host = await shellOf(app);
  const [dying, client] = await Promise.all([shellOf(app), shellOf(app)]);
  await host.exec("PRAGMA busy_timeout = 1500");
  expect(await dying.exec("BEGIN; INSERT INTO t VALUES ('dead')")).toBe("ok");
  await dying.stop("SIGKILL");
  expect(await host.exec("INSERT INTO t VALUES ('a')")).toBe("ok");
  expect(await client.evaluate("rows()")).toBe("a");

  await client.exec("PRAGMA foreign_keys = OFF; INSERT INTO t (rowid, v) VALUES (7, 'b')");
  await client.exec("BEGIN; SAVEPOINT inner; INSERT INTO t (rowid, v) VALUES (7 + 1, 'lost')");
  await host.stop("SIGKILL");
  expect(await client.exec("INSERT INTO t VALUES ('lost too')")).toBe("SQLITE_ABORT_ROLLBACK");
  expect(await client.exec("ROLLBACK TO inner")).toBe("ok");
  expect(await client.exec("COMMIT")).toBe("SQLITE_ABORT_ROLLBACK");
  expect(await client.exec("INSERT INTO t VALUES ('c')")).toBe("ok");
  expect(await client.evaluate(`[rows(), db.pragma("foreign_keys", { simple: true })]`)).toBe(
    "a,b,c,0",
  );
  const other = await app.run(
    { NORNICDB_SQLITE_FILE: "o.db", NORNICDB_DATA_DIR: "app.db.nornic" },
    [...PRELOAD, "--eval", `require("better-sqlite3")("o.db")`],
  );
  expect(other.err).toMatch(/replicates .*app.db, not .*o.db/);
});

it("DL-1 resolves the writes and commits that were in flight when the node's process died", async () => {
  const app = project({
    "shell.cjs": SHELL,
    "writer.cjs": `${OPEN} const insert = db.prepare("INSERT INTO t VALUES (?)");
      const ways = [(v) => insert.run(v), db.transaction((v) => insert.run(v))];
      const acknowledged = [];
      console.log("writing");
      for (let n = 0, after = 0; after < 20; n += 1) {
        try {
          ways[process.env.WAY](process.env.WAY + ":" + n);
          acknowledged.push(process.env.WAY + ":" + n);
        } catch (error) { if (error.code !== "SQLITE_ABORT_ROLLBACK") throw error; }
        if (n === 20) console.log("warm");
        if (require("fs").existsSync("killed")) after += 1;
      }
      console.log("acknowledged", acknowledged.join());`,
  });
  const host = await shellOf(app);
  const writers = ["0", "1"].map((WAY) => app.start({ WAY }, [...PRELOAD, "writer.cjs"]));
  for (const writer of writers) await writer.prints("warm");
  await host.stop("SIGKILL");
  fs.writeFileSync(app.at("killed"), "");
  const results = await Promise.all(writers.map(({ exited }) => exited));
  expect(results).toMatchObject([{ exit: 0 }, { exit: 0 }]);
  const acknowledged = results.flatMap(({ out }) => /acknowledged (.*)/.exec(out)?.[1].split(","));
  const rows = await (await shellOf(app)).evaluate("rows()");
  expect(rows?.split(",").sort()).toEqual(acknowledged.sort());
});

it("AF-3 a suspended client neither delays the replacement of the file nor reads the old one", async () => {
  const app = project({
    "shell.cjs": SHELL.replace(OPEN, `const db = require("better-sqlite3")("app.db");`),
  });
  const host = await shellOf(app);
  const client = await shellOf(app, { NORNICDB_CLUSTER_READ_CONSISTENCY: "ONE" });
  const tables = `db.prepare("SELECT count(*) FROM sqlite_schema").pluck().get()`;
  expect(await client.evaluate(tables)).toBe("0");
  client.signal("SIGSTOP");
  // AF-3: the template is adopted at this open, which replaces the replica.
  fs.copyFileSync(project({}, "template").at("app.db"), app.at("app.db"));
  expect(await host.evaluate(`require("better-sqlite3")("app.db") && rows()`)).toBe("template");
  client.signal("SIGCONT");
  expect(await client.evaluate("rows()")).toBe("template");
});

it(
  "forms a cluster of idle services, and serves sqlite3 through a follower's socket",
  requires("node-sqlite3"),
  async () => {
    const [a, b, c] = await clusterEnvironments("raft");
    const port = await freePorts(1);
    const app = project({
      "app.cjs": `const knex = require("knex")({ client: "better-sqlite3", connection: { filename: "app.db" }, useNullAsDefault: true });
      require("http").createServer().listen(${port}, "127.0.0.1");`,
      "job.cjs": `const db = new (require("sqlite3").Database)("app.db");
      db.serialize();
      db.run("INSERT INTO t VALUES ('job')").all("SELECT v FROM t", (error, rows) => console.log(error, rows));`,
    });
    const idle = app.start(b);
    // The cluster forms only when all its initial members run, so the idle one has a node.
    const [other, third] = await Promise.all([open({ env: a }), open({ env: c })]);
    await until("a leader", () => other.replicator.leaderId() !== null);
    await third.ready();
    if (!other.replicator.isLeader()) await other.replicator.transferLeadership({ target: "a" });
    await other.execute("CREATE TABLE t AS SELECT 'leader' AS v");
    // The job needs no setting of the cluster.
    const job = await app.run({ NORNICDB_DATA_DIR: b.NORNICDB_DATA_DIR }, [...PRELOAD, "job.cjs"]);
    expect(job).toEqual({ exit: 0, err: "", out: "null [ { v: 'leader' }, { v: 'job' } ]\n" });
    await until("the file exists", () => fs.existsSync(app.at("app.db")));
    expect((await idle.stop()).err).not.toContain("replicates nothing");
  },
);

it("reports why the node of an idle service has not started", async () => {
  const port = await freePorts(1);
  const app = project({ "app.cjs": `require("net").createServer().listen(${port}, "127.0.0.1");` });
  await app.start({ NORNICDB_ADMIN_ADDR: `127.0.0.1:${port}` }).prints("This process has no node");
});

it.each([
  ["listens", `require("net").createServer().listen(0, "127.0.0.1", () => process.exit())`],
  [
    "writes the file",
    `setTimeout(() => require("fs").writeFileSync("app.db", Buffer.alloc(4096)), 20)`,
  ],
])("warns in a process without a driver that has a child and %s", async (_title, program) => {
  const app = project({ "app.cjs": `require("child_process").spawn("true"); ${program}` });
  expect((await app.run()).err).toContain("replicates nothing");
});
